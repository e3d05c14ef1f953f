package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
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
		t.postpone(env, req)
	case wire.OpLeave:
		t.leave(env, req)
	case wire.OpParked:
		t.listParked(env, req)
	case wire.OpReplay:
		req.Answer.Count += t.group.Replay()
		t.awaitProgress(env, req)
	case wire.OpRevive, wire.OpDiscard:
		t.unpark(env, req)
	case wire.OpPending, wire.OpRetry, wire.OpConsumers:
		t.inspect(env, req)
	case wire.OpUpdate:
		t.takeUpdate(env, req)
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
				req.Answer.Dealt = append(req.Answer.Dealt, event.Dealt{Receipt: r})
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

// postpone answers an OpPostpone. The operation needs format 7, and a Count of 0 says that the store lacks that format.
func (t *table) postpone(env *actor.Env, req *Request) {
	if !t.usesBatches {
		t.answer(env, req, nil)
		return
	}
	req.Answer.Count = 1
	t.takeReceipts(env, req)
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
		t.changeFilter(env, req)
	} else {
		t.answer(env, req, nil)
	}
}

// awaitGateway keeps a request while its table waits for the gateway. The callback must begin with mayContinue.
func (t *table) awaitGateway(req *Request) { t.awaitingGateway = append(t.awaitingGateway, req) }

// mayContinue reports whether a request still waits for the answer that the gateway has given. An error ends the
// request. A late acknowledgement does not report that error, because the other receipts of its request have counted.
func (t *table) mayContinue(env *actor.Env, req *Request, err error) bool {
	if t.closed || !slices.Contains(t.awaitingGateway, req) {
		return false
	}
	if err == nil {
		return true
	}
	if req.Op == wire.OpAck {
		err = nil
	}
	t.complete(env, req, err)
	return false
}

// complete answers a request that has waited for the gateway.
func (t *table) complete(env *actor.Env, req *Request, err error) {
	t.stopAwaitingGateway(req)
	t.answer(env, req, err)
}

func (t *table) stopAwaitingGateway(req *Request) {
	t.awaitingGateway = slices.DeleteFunc(t.awaitingGateway, func(other *Request) bool { return other == req })
}
