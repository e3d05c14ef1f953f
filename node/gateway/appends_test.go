package gateway

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

func (r *rig) appendEvents(from actor.ID, p event.PartitionID, events int) *event.Append {
	a := &event.Append{Transaction: event.Transaction{Partition: p, Events: make([]event.NewEvent, events)}}
	r.step(actor.Event{From: from, Kind: event.AppendRequest, Body: a})
	return a
}

// newBusyRig returns a gateway whose relay has sent as much as flow control admits.
func newBusyRig(t *testing.T) *rig {
	r := newRig(t, 0, false)
	r.receive(1, wire.Encode(wire.Leader{Term: 1, Node: 1}))
	r.appendEvents(session, 1, 3000)
	return r
}

func TestAppend_WaitsForItsTurnUntilItsDeadline(t *testing.T) {
	r := newBusyRig(t)
	r.o.Timeout = 2 * tickEvery
	a := r.appendEvents(session, 1, 1)
	r.appendEvents(session, event.PartitionID(r.o.Partitions), 1) // the own partition does not wait
	var s replica.Survey
	r.step(actor.Event{Kind: replica.SurveyRequest, Body: &s})
	r.pass(1)
	if a.Err != nil || s.State.AppendsDelayed != 1 {
		t.Fatalf("the append has the error %v, and %d count as delayed", a.Err, s.State.AppendsDelayed)
	}
	r.pass(1)
	if !errors.Is(a.Err, event.ErrUnavailable) {
		t.Errorf("at its deadline, the append has the error %v", a.Err)
	}
}

func TestAppend_IsNotAdmittedAfterItsDeadline(t *testing.T) {
	r := newRig(t, 0, false)
	r.receive(1, wire.Encode(wire.Leader{Term: 1, Node: 1}))
	large := flow.Request{Append: &event.Append{Transaction: event.Transaction{Events: make([]event.NewEvent, 3000)}}}
	r.queue.Offer(0, &large)
	r.o.Timeout = 0
	a := r.appendEvents(session, 1, 1)
	large.Ticket.Answer(0, large.Append)
	r.step(actor.Event{Kind: flow.Resume})
	if !errors.Is(a.Err, event.ErrUnavailable) || r.relay.QueuedBytes() > 0 {
		t.Errorf("the append has the error %v, and the relay has %d bytes", a.Err, r.relay.QueuedBytes())
	}
}

func TestAppend_ErrorTellsOverloadFromAnOutage(t *testing.T) {
	f := func(from, to actor.Instant, want string) {
		t.Helper()
		r := newRig(t, 0, false)
		r.o.Timeout = 10 * actor.Second
		for second := from; second <= to; second++ {
			other := flow.Request{Append: new(event.Append)}
			r.queue.Offer(second*actor.Second, &other)
			other.Ticket.Answer(second*actor.Second, other.Append)
		}
		late := flow.Request{Append: new(event.Append), Deadline: r.o.Timeout + actor.Millisecond}
		if isLate := r.isLate(r.o.Timeout, &late); isLate != (want == "overloaded") {
			t.Errorf("%s: just before its deadline, the append is refused: %t", want, isLate)
		}
		r.refuseLate(&actor.Env{Hooks: actor.NoHooks{}, Now: late.Deadline}, &late)
		if err := late.Append.Err; !errors.Is(err, event.ErrUnavailable) || !strings.Contains(err.Error(), want) {
			t.Errorf("with answers from second %d to %d: %v, want %q", from, to, err, want)
		}
	}
	f(1, 10, "overloaded")
	f(1, 2, "no leader")
	f(10, 10, "no leader")
}

// Otherwise all appends of a backlog would be admitted too late for their answers, and end with an unknown outcome.
func TestAppend_IsNotAdmittedWithLessTimeThanAppendsTake(t *testing.T) {
	f := func(took, left actor.Instant, want bool) {
		t.Helper()
		r := newRig(t, 0, false)
		r.o.Timeout = 10 * actor.Second
		for second := range actor.Instant(10) {
			other := flow.Request{Append: new(event.Append)}
			r.queue.Offer((second+11)*actor.Second-took, &other)
			other.Ticket.Answer((second+11)*actor.Second, other.Append)
		}
		now := 20 * actor.Second
		if got := r.isLate(now, &flow.Request{Deadline: now + left}); got != want {
			t.Errorf("while appends take %v, one with %v left is refused: %t", took, left, got)
		}
	}
	f(10*actor.Millisecond, actor.Second, false)
	f(actor.Second, actor.Second, true)
	f(actor.Second, 3*actor.Second, false)
	f(9*actor.Second, 4*actor.Second, false)
}

func TestAppend_HungDiskIsNoOverload(t *testing.T) {
	for _, hasTimedOut := range []bool{false, true} {
		r := newRig(t, 0, false)
		r.o.Timeout = 10 * actor.Second
		answered := func(at actor.Instant, err error) {
			other := flow.Request{Append: &event.Append{Err: err}}
			r.queue.Offer(at, &other)
			other.Ticket.Answer(at, other.Append)
		}
		unsynced := flow.Request{Append: &event.Append{Err: event.ErrTimeout}}
		r.queue.Offer(actor.Second, &unsynced)
		for second := range actor.Instant(10) {
			answered((second+2)*actor.Second, event.ErrWrongVersion)
		}
		now := 11 * actor.Second
		if hasTimedOut {
			unsynced.Ticket.Answer(now, unsynced.Append)
		}
		if r.isOverloaded(now) {
			t.Errorf("timed out %t: a bucket that only refuses versions counts as overloaded", hasTimedOut)
		}
		answered(now, nil)
		if !r.isOverloaded(now) {
			t.Errorf("timed out %t: a bucket that stores appends again does not count as overloaded", hasTimedOut)
		}
	}
}

func TestAppend_BacklogOfAHungDiskIsNoOverload(t *testing.T) {
	r := newRig(t, 0, false)
	r.o.Timeout = 2 * actor.Second
	first, unsynced := flow.Request{Append: new(event.Append)}, flow.Request{Append: new(event.Append)}
	r.queue.Offer(actor.Second, &first)
	first.Ticket.Answer(actor.Second, first.Append)
	r.queue.Offer(actor.Second, &unsynced)
	now := 3 * actor.Second
	r.tickQueue(&actor.Env{Now: now})
	unsynced.Ticket.Answer(now, unsynced.Append)
	if r.isOverloaded(now) {
		t.Error("the bucket counts as overloaded as soon as its disk is back")
	}
}

func TestAppend_DoesNotWaitAtANodeThatIsCutOff(t *testing.T) {
	r := newBusyRig(t)
	a := r.appendEvents(session, 1, 1)
	r.step(actor.Event{Kind: actor.PeerLost, Token: 1})
	r.pass(40)
	if !errors.Is(a.Err, event.ErrUnavailable) {
		t.Errorf("the append has the error %v", a.Err)
	}
}

func TestAppend_ThatWaitsEndsWithItsSession(t *testing.T) {
	r := newBusyRig(t)
	r.appendEvents(session, 1, 1)
	r.held = append(r.held, flow.Request{From: session, Append: new(event.Append)})
	sent := r.relay.QueuedBytes()
	r.step(actor.Event{From: session, Kind: feed.SessionClosed})
	if !r.queue.IsEmpty() || r.relay.QueuedBytes() != sent {
		t.Error("the append goes on")
	}
}

func TestAppend_OfAProgramWaitsWithinTheLimitOfTheQueue(t *testing.T) {
	r := newBusyRig(t)
	f := func(events int, want error) {
		t.Helper()
		if a := r.appendEvents(actor.ID{Role: actor.Caller}, 1, events); !errors.Is(a.Err, want) {
			t.Errorf("%d events: %v, want %v", events, a.Err, want)
		}
	}
	f(20_000, nil)
	f(2000, event.ErrBusy)
	f(1, nil)
}
