package deletion

import (
	"slices"
	"sync/atomic"

	"sierradb/core/event"
	"sierradb/vfs"
)

// Current is the newest deletions of a bucket, for those who read its frames. The bucket's replica sets them before it
// answers a deletion, and before it closes a table. The zero Current knows of none.
type Current struct{ set atomic.Pointer[Set] }

// Set makes a snapshot the newest deletions.
func (c *Current) Set(s *Set) { c.set.Store(s) }

// Any says whether anything is deleted.
func (c *Current) Any() bool {
	s := c.set.Load()
	return s != nil && s.Any()
}

// Fate says what became of an event whose frame is at a place.
func (c *Current) Fate(ev *event.Event, at event.Place) (event.Fate, error) {
	return c.TryFate(nil, ev, at)
}

// TryFate is Fate with the reads of an attempt.
func (c *Current) TryFate(a *vfs.Attempt, ev *event.Event, at event.Place) (event.Fate, error) {
	for s := c.set.Load(); s != nil; {
		fate, err := s.tryFate(a, ev, at)
		if err == nil {
			return fate, nil
		}
		newest := c.set.Load()
		if newest.list == s.list { // else a merge may have closed a table meanwhile
			return fate, err
		}
		s = newest
	}
	return event.Kept, nil
}

// Grows says whether a record would make the deletions take more memory.
func (c *Current) Grows(r *Record) bool {
	s := c.set.Load()
	if r.Kind == Erase {
		return s == nil || !s.State.IsErased(r.Event)
	}
	return slices.ContainsFunc(r.Firsts, func(f First) bool {
		return f.Version > 0 && (s == nil || s.State.First(f.Partition, f.Stream) == 0)
	})
}
