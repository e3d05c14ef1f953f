package coordinator

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// aheadFacts collects how far commit times were reported to be ahead.
type aheadFacts struct {
	actor.NoHooks
	millis []int64
}

func (f *aheadFacts) Observe(observed any) {
	if ahead, ok := observed.(*fact.CommitsAheadOfClock); ok {
		f.millis = append(f.millis, ahead.Millis)
	}
}

// The clock of a single server is two hours ahead for a second, and is then corrected. An event that is appended under
// the right clock comes late, so the operator must be told.
func TestAfter_ClockIsCorrected(t *testing.T) {
	r := newDelayedRig(t, "t")
	var err error
	r.gateway.Replica, err = replica.New(r.log, replica.Options{ // with the default of keep.clock_jump_ms
		Buckets: 1, Partitions: 1, QueueBytes: 1 << 20, Timeout: timeout, KeepEvery: actor.Second,
		ClockJump: 24 * hourMillis * actor.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	r.start(replica.ID(0), &r.gateway)
	r.startCoordinator(ID(0))
	facts := new(aheadFacts)
	r.env.Hooks = facts
	r.appendTo("t1")
	r.pass(after + actor.Second)
	r.ask(about(wire.OpAck, r.deal(3)[0]))

	r.env.Wall += 2 * hourMillis
	r.appendTo("other")
	r.pass(actor.Second)
	r.env.Wall -= 2 * hourMillis
	r.pass(30 * actor.Second)

	r.appendTo("t2")
	r.pass(after + actor.Second)
	if len(facts.millis) != 1 || facts.millis[0] < hourMillis {
		t.Fatalf("due_ms is %d, and the reports are %v, want one of two hours", r.state().Due, facts.millis)
	}

	r.env.Wall += 2 * hourMillis
	r.pass(actor.Second)
	if dealt := r.ask(dealing(10)).Answer.Dealt; len(dealt) != 1 || len(facts.millis) != 2 || facts.millis[1] != 0 {
		t.Errorf("two hours later, %d events are due, and the reports are %v", len(dealt), facts.millis)
	}
}

// TestAfter_NotWhileCommitTimesAreHeld: the delay of the rig's events counts from a transaction that is behind a hold
// record, and the coordinator's last survey is older than that record. The events are neither delivered nor passed.
func TestAfter_NotWhileCommitTimesAreHeld(t *testing.T) {
	f := func(prefix string, want ...event.Sequence) {
		t.Helper()
		r := newRig(t)
		if err := r.createDelayed(prefix); err != nil {
			t.Fatal(err)
		}
		r.pass(tickEvery)
		var timeline deletion.Timeline
		r.gateway.editTime = func(t *replica.Time) {
			t.Earliest += hourMillis
			t.Timeline = timeline
		}
		release := r.hold(func(m actor.Tell) bool {
			l, ok := m.Ev.Body.(*replica.Lookup)
			return ok && isRecall(l)
		})
		r.deal()
		timeline = timeline.With(deletion.Hold, 0, 0)
		release()
		r.deal()
		a := r.ask(wire.GroupAsk{Op: wire.OpState}).Answer
		if a.State.Lag != uint64(len(want)) || a.State.Due != 0 || *a.Through != (event.Place{}) {
			t.Errorf("with the prefix %s, the group is at %v, and has the state %+v", prefix, *a.Through, a.State)
		}
		timeline = nil
		r.pass(tickEvery)
		r.deal(want...)
	}
	f("s", 0, 1, 2)
	f("other")
}
