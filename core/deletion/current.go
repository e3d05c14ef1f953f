package deletion

import (
	"slices"
	"sync/atomic"

	"sierradb/core/event"
	"sierradb/vfs"
)

// Current is the newest deletions of a bucket, for those who read its frames. The bucket's replica sets them before it
// answers a deletion, and before it closes a table. The zero Current knows of none.
type Current struct {
	set     atomic.Pointer[Set]
	changes atomic.Uint64

	// HasTimeline is set before the first timeline that corrects a time.
	HasTimeline atomic.Bool
}

// Set makes a snapshot the newest deletions.
func (c *Current) Set(s *Set) {
	if s != nil && len(s.timeline) > 0 {
		c.HasTimeline.Store(true)
	}
	c.set.Store(s)
	c.changes.Add(1)
}

// Changes counts the calls of Set. While the count stays the same, so does the fate of each event.
func (c *Current) Changes() uint64 { return c.changes.Load() }

// Any says whether anything is deleted.
func (c *Current) Any() bool {
	s := c.set.Load()
	return s != nil && s.Any()
}

// Timeline returns the newest commit times.
func (c *Current) Timeline() Timeline {
	if s := c.set.Load(); s != nil {
		return s.timeline
	}
	return nil
}

// CommitTime is [Timeline.CommitTime] of the newest timeline.
func (c *Current) CommitTime(at event.Place, stored int64) int64 {
	return c.Timeline().CommitTime(at, stored)
}

// Fate says what became of an event whose frame is at a place.
func (c *Current) Fate(ev *event.Event, at event.Place) (event.Fate, error) {
	return c.TryFate(nil, ev, at)
}

// TryFate is Fate with the reads of an attempt.
func (c *Current) TryFate(a *vfs.Attempt, ev *event.Event, at event.Place) (event.Fate, error) {
	return askNewest(c, func(s *Set) (event.Fate, error) { return s.tryFate(a, ev, at) })
}

// TryIsErased is [Set.TryIsErased].
func (c *Current) TryIsErased(a *vfs.Attempt, ev *event.Event, at event.Place) (bool, error) {
	return askNewest(c, func(s *Set) (bool, error) { return s.TryIsErased(a, ev, at) })
}

// ErasedBelow is [Set.ErasedBelow].
func (c *Current) ErasedBelow(p event.PartitionID, stream event.StreamKey) (event.Version, error) {
	return askNewest(c, func(s *Set) (event.Version, error) { return s.ErasedBelow(p, stream) })
}

// askNewest returns the answer of the newest deletions, or the zero value if there are none.
func askNewest[T any](c *Current, ask func(*Set) (T, error)) (answer T, err error) {
	for s := c.set.Load(); s != nil; {
		answer, err = ask(s)
		if err == nil {
			break
		}
		newest := c.set.Load()
		if newest.list == s.list { // else a merge may have closed a table meanwhile
			break
		}
		s = newest
	}
	return answer, err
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
