package deletion

import (
	"slices"
	"sync/atomic"

	"sierradb/core/event"
)

// Current is the newest state of a bucket, for those who read its frames. The bucket's replica sets it before it
// answers a deletion. The zero Current knows of none.
type Current struct{ state atomic.Pointer[State] }

// Set makes a snapshot the newest state.
func (c *Current) Set(s *State) { c.state.Store(s) }

// Any says whether anything is deleted.
func (c *Current) Any() bool {
	s := c.state.Load()
	return s != nil && s.Any()
}

// Fate says what became of an event whose frame is at a place.
func (c *Current) Fate(ev *event.Event, at event.Place) event.Fate {
	if s := c.state.Load(); s != nil {
		return s.Fate(ev, at)
	}
	return event.Kept
}

// Grows says whether a record would make the state take more memory.
func (c *Current) Grows(r *Record) bool {
	s := c.state.Load()
	if r.Kind == Erase {
		return s == nil || !s.IsErased(r.Event)
	}
	return slices.ContainsFunc(r.Firsts, func(f First) bool {
		return f.Version > 0 && (s == nil || s.First(f.Partition, f.Stream) == 0)
	})
}
