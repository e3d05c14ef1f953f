package coordinator

import (
	"slices"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// trim lets a stream begin at a version.
func (r *rig) trim(stream string, first event.Version) {
	r.Helper()
	record := deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{
		{Stream: event.StreamKey{ID: stream}, Version: first},
	}}
	a := &event.Append{Transaction: record.Transaction(1)}
	a.Transaction.ID = event.NewTransactionID(r.env.Rand)
	a.Transaction.Events[0].ID = a.Transaction.ID
	r.tell(replica.ID(0), event.AppendRequest, a)
	if a.Err != nil {
		r.Fatal(a.Err)
	}
}

// TestTrimmed_CountsAsMissedOnce: wherever an event is when it is trimmed, no list shows it or its reason afterwards,
// no consumer gets it, and each later leader counts it as missed.
func TestTrimmed_CountsAsMissedOnce(t *testing.T) {
	places := []string{"unread", "ready", "leased", "delayed", "parked"}
	for i, where := range slices.Repeat(places, 2) {
		r := newRigOf(t, segment.Format7)
		var first event.Dealt
		if where != "unread" {
			first = r.ask(dealing(1)).Answer.Dealt[0]
		}
		fail := about(wire.OpFail, first)
		fail.Time, fail.Reason, fail.Park = idleMax, "personal data", where == "parked"
		switch where {
		case "ready":
			r.ask(about(wire.OpReturn, first))
		case "delayed":
			r.ask(fail)
		}
		r.trim("s", 1)
		switch where {
		case "leased":
			r.ask(about(wire.OpPass, first))
		case "parked":
			r.ask(fail)
			parked := r.ask(wire.GroupAsk{Op: wire.OpParked, Count: 1}).Answer.Dealt
			if len(parked) != 1 || parked[0].Reason != "" {
				t.Errorf("parked are %+v, want the event without its reason", parked)
			}
			r.ask(wire.GroupAsk{Op: wire.OpReplay})
		}
		if i >= len(places) && r.state().Missed != 1 { // the state must not depend on an earlier list
			t.Errorf("%s: the event does not count as missed at once", where)
		}
		for range 2 {
			pending := r.ask(wire.GroupAsk{Op: wire.OpPending, Count: 1}).Answer.Dealt
			if s := r.state(); s.Missed != 1 || s.Lag != 2 || s.Parked != 0 || len(pending) > 0 {
				t.Errorf("%s: the state is %+v, and pending are %+v", where, s, pending)
			}
			r.deal(1, 2)
			r.pass(2 * saveEvery)
			r.startCoordinator(ID(0))
		}
	}
}

func TestTrimmed_IsNotAnnounced(t *testing.T) {
	r := newDelayedRig(t, "t")
	r.appendTo("t1")
	before := r.state().Due
	r.trim("t1", 1)
	if due := r.state().Due; before == 0 || due != 0 {
		t.Errorf("the event is due in %d ms before the trim, and in %d ms after it", before, due)
	}
}
