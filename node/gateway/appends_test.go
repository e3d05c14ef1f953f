package gateway

import (
	"errors"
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

func (r *rig) setTimeout(d actor.Instant) {
	r.o.Timeout = d
	r.queue = flow.NewQueue(r.o.Buckets, r.o.Scale, d)
}

func TestAppend_WaitsForOneTimeoutInAnOutage(t *testing.T) {
	r := newRig(t, 0, false)
	r.receive(1, wire.Encode(wire.Leader{Term: 1, Node: 1}))
	r.setTimeout(2 * tickEvery)
	r.appendEvents(session, 1, 3000)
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
	r.setTimeout(0)
	r.queue.Offer(0, &large)
	a := r.appendEvents(session, 1, 1)
	large.Ticket.Answer(0, large.Append)
	r.step(actor.Event{Kind: flow.Resume})
	if !errors.Is(a.Err, event.ErrUnavailable) || r.relay.QueuedBytes() > 0 {
		t.Errorf("the append has the error %v, and the relay has %d bytes", a.Err, r.relay.QueuedBytes())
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

func TestAppend_OfAProgramIsWithdrawnOnlyWhileItWaits(t *testing.T) {
	r, program := newRig(t, 0, false), actor.ID{Role: actor.Caller}
	r.receive(1, wire.Encode(wire.Leader{Term: 1, Node: 1}))
	admitted := r.appendEvents(program, 1, 3000)
	admitted.Token = 1
	waiting := r.appendEvents(program, 1, 1)
	r.step(actor.Event{From: program, Kind: replica.Abandon, Body: admitted})
	if admitted.Err != nil || waiting.Err != nil {
		t.Fatalf("the appends have the errors %v and %v", admitted.Err, waiting.Err)
	}
	r.step(actor.Event{From: program, Kind: replica.Abandon, Body: waiting})
	if !errors.Is(waiting.Err, event.ErrUnavailable) || r.queue.CallerBytes() != 0 {
		t.Errorf("the append has the error %v, and %d bytes wait", waiting.Err, r.queue.CallerBytes())
	}
}
