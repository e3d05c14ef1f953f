package router

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// AbandonReads tells all buckets that the client has probably timed out: see [replica.Abandon].
func (r *Router) AbandonReads(env *actor.Env) {
	r.isAbandoned = true
	for b := range r.o.Buckets {
		env.Tell(replica.ID(event.BucketID(b)), actor.Event{Kind: replica.Abandon})
	}
}

// AbandonAppend asks the gateway to refuse an append of the embedding program if it still waits for its turn.
func (r *Router) AbandonAppend(env *actor.Env, a *event.Append) {
	env.Tell(replica.ID(r.Bucket(a.Transaction.Partition)), actor.Event{Kind: replica.Abandon, Body: a})
}
