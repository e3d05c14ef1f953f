package coordinator

import (
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/progress"
	"sierradb/node/group"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// The progress has a place that the log lacks, and open events of the other history. This log has another event with
// the sequence of the first, and none with that of the second.
func TestRewind_OpenEventOfAnotherHistory(t *testing.T) {
	const firstEvents = 2 // the entry behind the first one of the term
	for i, fork := range []uint64{firstEvents, 0, firstEvents, 0, firstEvents} {
		format := segment.Format6 + segment.StoreFormat(i/2%2)
		r := newForkedRig(t, format, fork)
		foreign := group.Progress{
			Head: event.Place{Segment: 1, Offset: 1 << 15, CRC: 1},
			Open: []group.Open{{Tries: 2}, {Ref: event.Ref{Sequence: 7}}},
		}
		if i == 4 { // the group can be loaded as it is
			foreign.Open = foreign.Open[:1]
		}
		id := event.NewTransactionID(r.env.Rand)
		own := r.actors[ID(0)].(*Coordinator).ownStream(group.ProgressStream(r.group))
		payload := foreign.Encode()
		if format == segment.Format7 {
			batch := progress.Batch{Entries: []progress.Entry{{Group: r.group.ID, Progress: payload}}}
			own.Stream, payload = progress.Key, batch.Encode()
		}
		save := &event.Append{Transaction: event.Transaction{
			ID: id, Key: own.Stream.Key, Partition: own.Partition,
			Events: []event.NewEvent{{ID: id, Stream: own.Stream.ID, Name: "progress", Payload: payload}},
		}}
		r.tell(replica.ID(0), event.AppendRequest, save)
		if save.Err != nil {
			t.Fatal(save.Err)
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
