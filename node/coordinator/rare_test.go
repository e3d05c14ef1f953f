package coordinator

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/node/feed"
)

// The simulator relies on each rare path to do what sim/coverage says.

// TestRarePaths_Batches: one of three groups is busy.
func TestRarePaths_Batches(t *testing.T) {
	f := func(site string, wantEntriesMax, wantGroups int) {
		t.Helper()
		r, groups := newBatchRig(t, 3)
		r.pass(2 * saveEvery)
		r.env.Hooks = rarePath{site: site}
		batches := r.noteBatches()
		r.keepBusy(4, groups[0])
		entriesMax := 0
		stored := make(map[uint32]bool)
		for _, b := range *batches {
			entriesMax = max(entriesMax, len(b.Entries))
			for _, e := range b.Entries {
				stored[e.Group] = true
			}
		}
		if entriesMax != wantEntriesMax || len(stored) != wantGroups {
			t.Errorf("%q: the batches have up to %d entries, of %d groups", site, entriesMax, len(stored))
		}
	}
	f("", 1, 1)
	f("dealer/small-batches", 1, 3)
	f("dealer/repeat-early", 3, 3)
}

func TestRarePaths_SmallFetch(t *testing.T) {
	r := newRig(t)
	r.env.Hooks = rarePath{site: "dealer/small-fetch"}
	r.intercept = func(m actor.Tell) bool {
		if f, ok := m.Ev.Body.(*feed.Fetch); ok && len(f.Events) > 1 {
			t.Errorf("a fetch has %d events", len(f.Events))
		}
		return false
	}
	r.deal(0, 1, 2)
}
