package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// This file has the asks by which an operator sees what a group waits for, and ends delays.

// inspect answers an OpPending, an OpRetry or an OpConsumers.
func (t *table) inspect(k *await.Task, req *Request) error {
	t.pruneTrimmed(t.askGateway(k, nil))
	req.Answer.HasDetails = true
	switch {
	case req.Op == wire.OpPending:
		t.listPending(k.Env, req)
	case req.Op == wire.OpConsumers:
		t.listConsumers(k.Env, req)
	default:
		t.retry(k.Env, req)
		t.awaitProgress(k.Env, req) // without a new progress, the next leader would restore the delays
	}
	return nil
}

// listPending fills in the answer to an OpPending, perhaps with fewer events than the request asks for.
func (t *table) listPending(env *actor.Env, req *Request) {
	all := t.group.Pending(env.Now)
	page := all[min(req.Skip, uint64(len(all))):]
	n := 0
	for reasons := 0; n < min(req.Count, len(page)) && reasons < reasonsMax; n++ {
		if page[n].Reason != "" {
			reasons++
		}
	}
	req.Answer.Count = uint64(len(all))
	req.Answer.Dealt = slices.Clone(page[:n])
}

// retry ends the delays of the events that an OpRetry names, or all delays if the request names no event.
func (t *table) retry(env *actor.Env, req *Request) {
	if len(req.Receipts) == 0 {
		req.Answer.Count += t.group.RetryAll(env.Now)
	}
	for _, r := range req.Receipts {
		if t.group.Retry(r, env.Now) {
			req.Answer.Count++
		}
	}
	if req.Answer.Count > 0 {
		env.Hooks.Sometimes("coordinator: delay ended by an operator")
	}
}
