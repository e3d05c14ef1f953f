package coordinator

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/task"
	"sierradb/node/wire"
)

func TestTasks_AreLimited(t *testing.T) {
	for _, op := range []wire.GroupOp{wire.OpPending, wire.OpState} {
		r := newRig(t)
		ack := &Request{GroupAsk: about(wire.OpAck, r.deal(0, 1, 2)[0])}
		ack.Group = r.group.ID
		c := r.actors[ID(0)].(*Coordinator)
		r.env.Out = actor.Effects{}
		requests := make([]Request, 3*tasksMax)
		for i := range requests {
			requests[i] = Request{Owner: r, GroupAsk: wire.GroupAsk{Op: op, Group: r.group.ID, Count: 1}}
			c.enqueue(&r.env, session, &requests[i])
		}
		c.enqueue(&r.env, session, ack)
		r.env.Now += readWaitMax
		c.Flush(&r.env)
		if !ack.answered {
			t.Error("an acknowledgement waits for the tasks")
		}
		most := task.Count(&r.env)
		r.carryOut(ID(0), &r.env.Out)
		r.run(r.mail...)
		failed := slices.IndexFunc(requests, func(req Request) bool { return !req.answered || req.Answer.Err != nil })
		if left := task.Count(&r.env); most != tasksMax || left > 0 || failed >= 0 {
			t.Errorf("operation %d: %d tasks at once, %d left, and the first ask without success is %d", op, most, left, failed)
		}
	}
}

func TestTasks_CatalogRequestsWaitUntilTheirDeadline(t *testing.T) {
	r := newRig(t)
	r.env.Out = actor.Effects{}
	requests := make([]Catalog, tasksMax+1)
	for i := range requests {
		r.actors[ID(0)].Step(&r.env, &actor.Event{From: session, Kind: CatalogRequest, Body: &requests[i]})
	}
	r.env.Now += 2 * timeout
	r.carryOut(ID(0), &r.env.Out)
	r.run(r.mail...)
	if last := requests[tasksMax-1:]; len(last[0].Groups) != 1 || !errors.Is(last[1].Err, event.ErrUnavailable) {
		t.Errorf("the last two answers are %+v", last)
	}
}

func TestTasks_WaitersEndWithTheBatches(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	_, next := r.keptBatches()
	r.keepBusy(2, groups[0])
	r.gateway.lostBatch, r.gateway.stalls = uint64(next-1), true
	r.startCoordinator(ID(0))
	r.group = groups[1]
	r.ask(dealing(1))
	before := task.Count(&r.env)
	r.actors[ID(0)].(*Coordinator).dropBatches(&r.env)
	if after := task.Count(&r.env); after != before-1 {
		t.Errorf("%d of %d tasks are left, but that of the table should have ended", after, before)
	}
}
