package coordinator

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/internal/base/progress"
	"sierradb/node/wire"
)

// The progress has a place that the log lacks, and open events of the other history. This log has another event with
// the sequence of the first, and none with that of the second.
func TestRewind_OpenEventOfAnotherHistory(t *testing.T) {
	const firstEvents = 2 // the entry behind the first one of the term
	for i, fork := range []uint64{firstEvents, 0, firstEvents, 0, firstEvents} {
		r := newForkedRig(t, fork)
		foreign := group.Progress{
			Head: event.Place{Segment: 1, Offset: 1 << 15, CRC: 1},
			Open: []group.Open{{Tries: 2}, {Ref: event.Ref{Sequence: 7}}},
		}
		if i == 4 { // the group can be loaded as it is
			foreign.Open = foreign.Open[:1]
		}
		if isInBatch := i/2%2 == 1; isInBatch {
			r.storeBatch(progress.Batch{Entries: []progress.Entry{{Group: r.group.ID, Progress: foreign.Encode()}}})
		} else {
			r.storeOwn(group.ProgressStream(r.group), foreign.Encode())
		}
		r.startCoordinator(ID(0))
		r.ask(wire.GroupAsk{Op: wire.OpState}) // loads the group
		r.pass(timeout / 2)
		switch got := r.ask(dealing(1)).Answer; {
		case fork == 0 && got.Err == nil:
			t.Errorf("no difference explains the progress, and the group deals %+v", got.Dealt)
		case fork > 0 && (got.Err != nil || len(got.Dealt) != 1 || got.Dealt[0].Sequence != 0 || got.Dealt[0].Tries != 1):
			t.Errorf("the group deals %+v, want the first event: %v", got.Dealt, got.Err)
		}
		r.checkAccounts()
	}
}

// TestRewind_GoesBackNoFurtherThanNecessary: the group gets the events after the fork, but none from before its start.
// It is rewound once, however long the disk takes.
func TestRewind_GoesBackNoFurtherThanNecessary(t *testing.T) {
	twin := newRig(t)
	twin.appendTo("s")
	twin.appendTo("s")
	fork := twin.log.LastIndex() + 1 // the entry that gets the sequence 5
	f := func(startsAfter event.Sequence, want ...event.Sequence) {
		t.Helper()
		r := newForkedRig(t, fork)
		var start event.Place
		for sequence := event.Sequence(3); sequence <= 6; sequence++ {
			if place := r.appendTo("s"); sequence == startsAfter {
				start = place
			}
		}
		c := &Catalog{Create: &event.Group{Name: "new", Timeout: idleMax, Tries: 1, Start: []event.Place{start}}}
		r.tell(ID(0), CatalogRequest, c)
		r.group, _ = Find(c.Groups, "new")
		foreign := group.Progress{Head: event.Place{Segment: 1, Offset: 1 << 15, CRC: 1}}
		r.storeBatch(progress.Batch{Entries: []progress.Entry{{Group: r.group.ID, Progress: foreign.Encode()}}})
		reports := observe[Rewound](r)
		release := r.hold(func(m actor.Tell) bool { return appendedName(m) != "" })
		r.state()
		r.pass(3 * retryAfter)
		release()
		r.deal(want...)
		if len(reports.all) != 1 {
			t.Errorf("the reports are %v", reports.all)
		}
	}
	f(3, 5, 6)
	f(5, 6)
}
