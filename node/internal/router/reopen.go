package router

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/replica"
)

// A subscription outlives the replica that serves it. The subscription knows the number of the next event of each
// source, so whenever a bucket says that it can't go on, the router subscribes to the bucket anew from there. The
// client gets an error only if that fails, and not even then if Subscription.Waits is set.

// reopen subscribes to a bucket anew.
func (r *Router) reopen(env *actor.Env, c *bucketCursor) {
	env.Hooks.Sometimes("subscription: reopened")
	c.release(r, env)
	c.reopening, c.requested = true, true
	c.dropped = false
	c.cleared = env.NextTick()
	c.limit = 0 // a slow reader would fetch much again, and use little of it
	l := &replica.Lookup{Owner: c, Selection: event.Selection{Kind: event.Subscribe}}
	l.Sources, l.Next = c.selection()
	if at := c.sub.Behind; at != nil { // after ECLUSTER RECOVER, the numbers may be those of other events
		place := at.Places[c.bucket]
		l.Behind, l.Known = &place, true
	}
	l.Filter, l.WithTrimmed = c.sub.filterForBucket(env), c.sub.withTrimmed()
	l.TakesEnds = true
	l.Sources = slices.Clone(l.Sources)
	for i := range l.Sources {
		l.Sources[i].Home = false // it is the stream that was meant, whatever has come under its name since
	}
	r.sendLookup(env, l, c.bucket)
}

// selection returns the sources of a cursor, and a copy of their next numbers.
func (c *bucketCursor) selection() (sources []event.Source, next []uint64) {
	if c.sources == nil {
		return c.sub.Sources, slices.Clone(c.sub.Next)
	}
	for _, n := range c.sources {
		sources = append(sources, c.sub.Sources[n])
		next = append(next, c.sub.Next[n])
	}
	return sources, next
}

// reopened takes the bucket's answer. It returns the query of a page that is done by it.
func (c *bucketCursor) reopened(r *Router, env *actor.Env, l *replica.Lookup) *event.Query {
	c.subscriber = l.Subscriber
	c.reopening, c.requested = false, false
	c.failed = l.Err != nil
	if c.sub.ended {
		c.release(r, env)
		return nil
	}
	c.fetch = c.newFetch()
	c.fetch.Err = l.Err
	for i, next := range l.Next {
		c.sub.Next[c.source(int32(i))] = next // further on, if a stream was trimmed
	}
	c.markDue()
	r.pump(env, c.sub)
	return r.turnPage(env, c.sub)
}

// RetryEvery is how often a subscription that waits for an unavailable bucket tries again.
const RetryEvery = 500 * actor.Millisecond

// stall lets a cursor wait for its bucket. Its subscription pauses, since the bucket may have the next event.
func (r *Router) stall(env *actor.Env, c *bucketCursor) {
	env.Hooks.Sometimes("subscription: waits for a bucket")
	c.release(r, env)
	c.requested = true
	r.stalled = append(r.stalled, c)
	if r.retryAt == 0 {
		r.retryAt = env.Now + RetryEvery
		r.setTimer(env)
	}
}

func (r *Router) retryStalled(env *actor.Env) {
	stalled := r.stalled
	r.stalled, r.retryAt = nil, 0
	for _, c := range stalled {
		if !c.sub.ended {
			r.reopen(env, c)
		}
	}
}

// release gives up the subscriber of a cursor, and what it has fetched.
func (c *bucketCursor) release(r *Router, env *actor.Env) {
	if c.subscriber != nil {
		env.Tell(replica.ID(c.bucket), actor.Event{Kind: feed.Unsubscribe, Body: c.subscriber})
	}
	c.subscriber, c.asOf = nil, feed.AsOf{}
	c.remote = nil
	c.fetch = nil
	c.ahead = nil
	c.spare = nil
	c.delivered = 0
	c.caughtUp, c.covered = false, false
	c.outdated = false
	c.sub.cleared = 0
	c.countHeld(r)
}
