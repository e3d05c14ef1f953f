package coordinator

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/logpoint"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// trim lets a stream begin at a version.
func (r *rig) trim(stream string, first event.Version) {
	r.Helper()
	r.record(deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{
		{Stream: event.StreamKey{ID: stream}, Version: first},
	}})
}

func (r *rig) record(record deletion.Record) {
	r.Helper()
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
		r := newRig(t)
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

// TestErasedStream_IsNotMissed: an erasure is deliberate, so only the later event that a plain trim takes is missed.
func TestErasedStream_IsNotMissed(t *testing.T) {
	for _, where := range []string{"unread", "ready", "leased", "stored", "delayed", "holding", "replayed"} {
		r := newRig(t)
		missed := uint64(1)
		if where == "holding" {
			r.startUpgraded(0)
			missed = 0 // the group has not read the events behind the hold
		}
		var first event.Dealt
		if where != "unread" {
			first = r.ask(dealing(1)).Answer.Dealt[0]
		}
		fail := about(wire.OpFail, first)
		fail.Time, fail.Park = idleMax, where == "holding" || where == "replayed"
		switch where {
		case "ready":
			r.ask(about(wire.OpReturn, first))
		case "stored", "delayed", "holding", "replayed":
			r.ask(fail)
			r.pass(2 * saveEvery)
		}
		r.record(deletion.Record{Kind: deletion.TrimErase, Firsts: []deletion.First{
			{Stream: event.StreamKey{ID: "s"}, Version: 2},
		}})
		r.trim("s", 3)
		switch where {
		case "leased":
			r.ask(about(wire.OpPass, first))
		case "stored":
			r.startCoordinator(ID(0))
		case "replayed":
			r.ask(wire.GroupAsk{Op: wire.OpReplay})
		}
		for range 2 {
			r.state()
			r.pass(2 * saveEvery)
			if s := r.state(); s.Missed != missed || s.Lag != 0 {
				t.Errorf("%s: the state is %+v", where, s)
			}
			r.startCoordinator(ID(0))
		}
	}
}

func TestTrimmed_IsNotAnnounced(t *testing.T) {
	r := newDelayedRig(t, "t")
	r.appendTo("t1")
	r.gateway.editTime = func(*replica.Time) {} // so that unread events are counted
	before := r.state().Due
	r.trim("t1", 1)
	if due := r.state().Due; before == 0 || due != 0 {
		t.Errorf("the event is due in %d ms before the trim, and in %d ms after it", before, due)
	}
	if s := r.state(); s.Lag != 0 {
		t.Errorf("once the trim is known, the state is %+v", s)
	}
}

// TestExpired_CountsOnlyEventsOfTheGroup: the events of other streams before an expired one are not missed.
func TestExpired_CountsOnlyEventsOfTheGroup(t *testing.T) {
	r := newRig(t)
	c := &Catalog{Create: &event.Group{
		Name: "new", Filter: event.Filter{Prefix: "t"}, Timeout: idleMax, Tries: 1, Start: []event.Place{{}},
	}}
	r.tell(ID(0), CatalogRequest, c)
	r.group, _ = Find(c.Groups, "new")
	through := deletion.MarkOf(r.appendTo("t1"))
	r.record(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "t", Through: through}})
	r.appendTo("t2")
	r.deal(4)
	if s := r.state(); s.Missed != 1 {
		t.Errorf("the state is %+v", s)
	}
}

// TestState_WithoutDeletions: the node has lost its replica since the last survey.
func TestState_WithoutDeletions(t *testing.T) {
	r := newRig(t)
	r.intercept = func(m actor.Tell) bool {
		if s, ok := m.Ev.Body.(*replica.Survey); ok {
			s.Deletions = nil
		}
		return false
	}
	if s := r.state(); s.Lag != 3 {
		t.Errorf("the state is %+v", s)
	}
}

// TestState_WaitsForCommittedEntries: the state waits for entries that the leader has not applied yet, but only for
// readWaitMax. Without such entries it sends no lookup.
func TestState_WaitsForCommittedEntries(t *testing.T) {
	for _, end := range []string{"nothing to apply", "applied", "time"} {
		r := newRig(t)
		r.state()
		committed := logpoint.Point{Term: 1, Leader: 1, Index: r.log.Applied() + 1}
		release := r.hold(func(m actor.Tell) bool {
			if s, ok := m.Ev.Body.(*replica.Survey); ok && end != "nothing to apply" {
				s.Unapplied = committed
			}
			l, ok := m.Ev.Body.(*replica.Lookup)
			isWait := ok && l.Kind == replica.ReadIndex
			if isWait && l.ReadIndex().Point != committed {
				t.Errorf("the lookup brings %+v, want %+v", l.ReadIndex(), committed)
			}
			return isWait
		})
		req := r.ask(wire.GroupAsk{Op: wire.OpState})
		want := uint64(3)
		switch end {
		case "applied":
			r.appendTo("s")
			release()
			want++
		case "time":
			if req.answered {
				t.Error("the state does not wait")
			}
			r.pass(readWaitMax)
		}
		if !req.answered || req.Answer.State.Lag != want {
			t.Errorf("%s: the answer is %+v, want a lag of %d", end, req.Answer, want)
		}
	}
}
