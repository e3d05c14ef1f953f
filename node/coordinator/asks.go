package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// carryOut answers a request, or puts the request into the list in which it has to wait.
func (t *table) carryOut(env *actor.Env, req *Request) {
	t.noteAsker(env, req)
	switch req.Op {
	case wire.OpDeal, wire.OpPeek, wire.OpState:
		t.awaitEvents(env, req)
	case wire.OpWatch:
		t.beginWatch(env, req)
	case wire.OpUnwatch:
		t.endWatch(env, req)
	case wire.OpAck:
		t.acknowledge(env, req)
	case wire.OpExtend:
		req.Answer.Count = uint64(t.group.Timeout() / actor.Millisecond)
		t.takeReceipts(env, req)
	case wire.OpPostpone:
		req.Answer.Count = 1
		t.takeReceipts(env, req)
	case wire.OpLeave:
		t.leave(env, req)
	case wire.OpParked:
		t.startAsk(env, req, t.listParked)
	case wire.OpReplay:
		req.Answer.Count += t.group.Replay()
		t.awaitProgress(env, req)
	case wire.OpRevive, wire.OpDiscard:
		t.startAsk(env, req, t.unpark)
	case wire.OpPending, wire.OpRetry, wire.OpConsumers:
		t.startAsk(env, req, t.inspect)
	case wire.OpUpdate:
		t.takeUpdate(env, req)
	case wire.OpPreview:
		t.startAsk(env, req, t.previewMove)
	case wire.OpJob:
		t.startAsk(env, req, t.describeJob)
	case wire.OpRefresh:
		t.startAsk(env, req, t.refresh)
	default:
		t.takeReceipts(env, req)
	}
}

// takeReceipts carries out an operation for each receipt of a request, and answers the request.
func (t *table) takeReceipts(env *actor.Env, req *Request) {
	again := actor.Instant(0)
	if req.Time > 0 {
		again = env.Now + req.Time
	}
	for _, r := range req.Receipts {
		switch req.Op {
		case wire.OpExtend:
			if t.group.Extend(r, env.Now) {
				req.Answer.Dealt = append(req.Answer.Dealt, event.Dealt{Receipt: r, Tries: t.group.Tries()})
			}
		case wire.OpPass:
			env.Hooks.Sometimes("coordinator: trimmed event passed")
			t.group.Pass(r)
		case wire.OpReturn:
			t.group.Return(r)
		case wire.OpPostpone:
			t.group.Postpone(r, again)
		case wire.OpFail:
			if t.takeFailure(r, again, req) {
				req.Answer.Count++
			}
		}
	}
	t.answer(env, req, nil)
}

// leave answers an OpLeave, and the waiting asks of the connection that was closed.
func (t *table) leave(env *actor.Env, req *Request) {
	sameHolder := func(other *Request) bool { return other.Holder == req.Holder }
	t.watches = t.answerMatching(env, t.watches, sameHolder)
	t.awaitingEvents = t.answerMatching(env, t.awaitingEvents, sameHolder)
	if req.Orderly {
		env.Hooks.Sometimes("coordinator: leases outlast an orderly stop")
		env.Hooks.Observe(&Spared{Bucket: t.opts.Bucket, Group: t.id, Holder: req.Holder})
		t.group.Spare(req.Holder)
	} else {
		t.group.Leave(req.Holder)
	}
	t.answer(env, req, nil)
}

// takeUpdate carries out an OpUpdate, which has its arguments in fields that are named for other operations.
func (t *table) takeUpdate(env *actor.Env, req *Request) {
	catalogVersion := req.Skip
	tries := req.Count
	hasNewFilter := req.Call > 0
	t.update(catalogVersion, req.Time, tries)
	if hasNewFilter {
		t.startAsk(env, req, t.refresh)
	} else {
		t.answer(env, req, nil)
	}
}

// startAsk carries out a request in a task, which is obsolete once the request is overdue or the table is closed. The
// request is answered when run returns, unless run has called awaitProgress.
func (t *table) startAsk(env *actor.Env, req *Request, run func(*await.Task, *Request) error) {
	t.awaitingGateway = append(t.awaitingGateway, req)
	t.startInTurn(env, func(k *await.Task) {
		k.IsObsolete = func() bool { return !t.awaitsGateway(req) }
		if k.IsObsolete() {
			return
		}
		if err := run(k, req); t.awaitsGateway(req) {
			t.complete(k.Env, req, err)
		}
	})
}

func (t *table) awaitsGateway(req *Request) bool {
	return !t.closed && slices.Contains(t.awaitingGateway, req)
}

// complete answers a request that has waited for the gateway.
func (t *table) complete(env *actor.Env, req *Request, err error) {
	t.stopAwaitingGateway(req)
	t.answer(env, req, err)
}

func (t *table) stopAwaitingGateway(req *Request) {
	t.awaitingGateway = slices.DeleteFunc(t.awaitingGateway, func(other *Request) bool { return other == req })
}
