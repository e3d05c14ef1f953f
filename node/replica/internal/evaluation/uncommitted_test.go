package evaluation

import (
	"maps"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
)

func TestUncommitted_DropUpTo(t *testing.T) {
	// Each string is an entry, from 1 on, and each of its letters an event in the stream of that name.
	entries := []string{"a", "a", "bab", "c", "cd", "a", "e"}
	for _, mostStreams := range []int{0, 1000} { // a map that has been large is not cleared at once
		for step := 1; step <= len(entries); step++ {
			u := uncommitted{mostStreams: mostStreams}
			u.init()
			for i, streams := range entries {
				addUncommitted(&u, uint64(i+1), streams)
			}
			streams, ids := maps.Clone(u.streams), maps.Clone(u.ids)
			for applied := uint64(0); applied < uint64(len(entries)); {
				applied += uint64(step)
				u.dropUpTo(applied)
				maps.DeleteFunc(streams, func(_ streamRef, v uncommittedVersion) bool { return v.index <= applied })
				maps.DeleteFunc(ids, func(_ idRef, index uint64) bool { return index <= applied })
				if !maps.Equal(u.streams, streams) || !maps.Equal(u.ids, ids) || len(u.events.all()) != len(ids) {
					t.Fatalf("after entry %d, in steps of %d: %d events, %v and %v are left, want %v and %v",
						applied, step, len(u.events.all()), u.streams, u.ids, streams, ids)
				}
			}
		}
	}
}

// addUncommitted notes an entry as a leader does, with one event for each letter of streams.
func addUncommitted(u *uncommitted, index uint64, streams string) {
	var a event.Append
	for _, letter := range streams {
		ev := event.NewEvent{ID: uuid.New(), GivenID: true, Stream: string(letter)}
		a.Transaction.Events = append(a.Transaction.Events, ev)
		ref := streamRef{stream: event.StreamKey{ID: ev.Stream}}
		old, had := u.streams[ref]
		u.advance(versionChange{ref, old, had}, old.next+1, index)
		u.ids[idRef{id: ev.ID}] = index
	}
	u.events.add(&a, index)
	u.keepBatch()
}
