package gateway

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
	"sierradb/node/wire"
)

func TestAppend_ThatIsRefusedFreesItsRoom(t *testing.T) {
	r := newRig(t, 0, false)
	r.receive(1, wire.Encode(wire.Leader{Term: 1, Node: 1}))
	large := flow.Request{Append: &event.Append{Transaction: event.Transaction{Events: make([]event.NewEvent, 3000)}}}
	r.setTimeout(0)
	r.queue.Offer(0, &large)
	late := r.appendEvents(session, 1, 3000)
	large.Ticket.Answer(0, large.Append)
	r.step(actor.Event{Kind: flow.Resume})
	if late.Err == nil || r.queue.OpenWork() != 0 {
		t.Errorf("after the refusal (%v), the gateway counts %d units of work", late.Err, r.queue.OpenWork())
	}
}
