package deletion

import (
	"slices"

	"sierradb/core/event"
	"sierradb/vfs"
)

// A Set is all deletions of an open bucket. Its [State] has only the newest trims and erasures, and the others are in
// tables on the disk, so that their number does not count against the memory. A stream begins at the highest version
// that any of these parts has, and an event is erased if any part says so. Hence the parts may overlap, in any order.
//
// A lookup returns an error if a table can't be read. That error never means that the event is kept.
type Set struct {
	*State
	sealed *State // trims and erasures that wait for their table; nil if there are none
	list   *tableList
}

// NewSet returns the set of a state and some tables, which ascend by Through.
func NewSet(state *State, tables ...*Table) *Set {
	return &Set{State: state, list: &tableList{tables: tables}}
}

// Snapshot returns a copy that any goroutine may read while s goes on, as long as its tables are open.
func (s *Set) Snapshot() *Set { return &Set{s.State.Snapshot(), s.sealed, s.list} }

// Tables returns the tables. Nobody may change the slice.
func (s *Set) Tables() []*Table { return s.list.tables }

// Any says whether anything is deleted.
func (s *Set) Any() bool { return s.State.Any() || s.sealed != nil || len(s.list.tables) > 0 }

// Bytes estimates the memory that trimmed streams and erased events take.
func (s *Set) Bytes() int64 {
	if s.sealed != nil {
		return s.State.Bytes() + s.sealed.Bytes()
	}
	return s.State.Bytes()
}

// First returns the version below which a stream was trimmed by itself. Later events may have expired. With an error it
// may be too low.
func (s *Set) First(p event.PartitionID, stream event.StreamKey) (event.Version, error) {
	return s.TryFirst(nil, p, stream)
}

// TryFirst is First with the reads of an attempt.
func (s *Set) TryFirst(a *vfs.Attempt, p event.PartitionID, stream event.StreamKey) (event.Version, error) {
	b, err := s.list.bounds(a, p, stream, 0)
	first := b.first
	if s.sealed != nil {
		first = max(first, s.sealed.First(p, stream))
	}
	return max(first, s.State.First(p, stream)), err
}

// IsErased says whether an event was erased.
func (s *Set) IsErased(n Numbered) (bool, error) {
	if s.State.IsErased(n) || s.sealed != nil && s.sealed.IsErased(n) {
		return true, nil
	}
	return s.list.isErased(nil, n, 0)
}

// Fate says what became of an event whose frame is at a place.
func (s *Set) Fate(ev *event.Event, at event.Place) (event.Fate, error) {
	return s.tryFate(nil, ev, at)
}

func (s *Set) tryFate(a *vfs.Attempt, ev *event.Event, at event.Place) (event.Fate, error) {
	fate := s.State.Fate(ev, at)
	if s.sealed != nil {
		fate = max(fate, s.sealed.Fate(ev, at))
	}
	isOwn := event.IsOwn(ev.Partition, s.partitions)
	// Nothing deletes a record, and the rebuild of a corrupt table has to read the records.
	if len(s.list.tables) == 0 || isOwn && IsRecord(ev) {
		return fate, nil
	}
	fate = max(fate, ev.Fate)
	if fate == event.Trimmed {
		return fate, nil
	}
	b, err := s.list.bounds(a, ev.Partition, event.StreamKey{Key: ev.Key, ID: ev.Stream}, MarkOf(at))
	if err != nil {
		return fate, err
	} else if ev.Version < b.first {
		return event.Trimmed, nil
	}
	if isOwn && IsReason(ev.Stream) {
		if subject, ok := DecodeSubject(ev.Metadata); ok {
			if isDeleted, err := subject.IsDeletedIn(s.Fate); err != nil {
				return fate, err
			} else if isDeleted {
				return event.Trimmed, nil
			}
		}
	}
	if fate == event.Erased {
		return fate, nil
	}
	isErased, err := s.list.isErased(a, Numbered{ev.Partition, ev.Sequence}, MarkOf(at))
	if isErased {
		fate = event.Erased
	}
	return fate, err
}

// IsSealed says whether some trims and erasures wait for their table.
func (s *Set) IsSealed() bool { return s.sealed != nil }

// Seal sets the trims and erasures of the state aside for a table, unless others still wait for theirs.
func (s *Set) Seal() {
	if s.sealed != nil {
		return
	}
	state, sealed := s.State, NewState(s.partitions)
	state.firsts, sealed.firsts = sealed.firsts, state.firsts
	state.erased, sealed.erased = sealed.erased, state.erased
	state.idBytes, sealed.idBytes = 0, state.idBytes
	s.sealed = sealed
}

// Use puts the table that a merge has written in the place of its inputs.
func (s *Set) Use(m *Merge) {
	s.sealed = nil
	s.list = &tableList{tables: m.Tables()}
}

// Drop takes a table out of the set. All of its records must have been applied again.
func (s *Set) Drop(t *Table) {
	s.list = &tableList{tables: slices.DeleteFunc(slices.Clone(s.list.tables), func(o *Table) bool { return o == t })}
}
