package router

import (
	"sierradb/core/actor"
	"sierradb/node/coordinator"
	"sierradb/node/wire"
)

// A read deals from one bucket after the other, so that it leases no more events than it wants. If the buckets turn out
// to be empty, it peeks at the next ones all at once, and leaves out those that are empty as well. It never waits for
// a peek.

const (
	// peekAfter is after how many empty buckets a round begins to peek.
	peekAfter = 4
	// peekFactor times the number of empty buckets so far is how far a round peeks ahead.
	peekFactor = 4
)

// groupPeeks are the peeks of one round.
type groupPeeks struct {
	isEmpty []bool // by bucket
	left    int    // how many of the round's last buckets have got no peek
}

// isKnownEmpty reports whether a bucket has had no events at some time since the round began.
func (c *groupCall) isKnownEmpty(bucket int) bool { return c.peeks != nil && c.peeks.isEmpty[bucket] }

// isOldestRead reports whether a read may ask many buckets at once. A pipeline must not multiply those asks.
func (r *Router) isOldestRead(c *groupCall) bool {
	return len(r.groups.reads) > 0 && r.groups.reads[0] == c
}

// peekAhead peeks at the buckets behind the one that is asked.
func (r *Router) peekAhead(env *actor.Env, c *groupCall) {
	if !r.isOldestRead(c) || c.left == 0 {
		return
	}
	if c.empties < peekAfter && !env.Hooks.BuggifyFor("router/peek-early", uint64(env.Self.N)) {
		return
	}
	if c.peeks == nil {
		c.peeks = &groupPeeks{isEmpty: make([]bool, r.o.Buckets), left: c.left}
	}
	p := c.peeks
	ask := wire.GroupAsk{Op: wire.OpPeek, Group: c.def.ID, Consumer: c.req.Consumer, Count: 1}
	end := max(c.left-peekFactor*max(c.empties, 1), 0)
	for p.left = min(p.left, c.left); p.left > end; p.left-- {
		if b := (c.bucket + 1 + c.left - p.left) % r.o.Buckets; !c.hasWatch(b) {
			sendAsk(env, &coordinator.Request{GroupAsk: ask, Bucket: b, Owner: p})
		}
	}
}

// take takes the answer to a peek. After an error, the round asks that bucket as usual.
func (p *groupPeeks) take(e *coordinator.Request) { p.isEmpty[e.Bucket] = e.Answer.Count > 0 }

// noteEmpty notes whether a bucket of the round is empty.
func (r *Router) noteEmpty(c *groupCall, bucket int, isEmpty bool) {
	if isEmpty {
		c.empties++
	}
	if c.keepsWatches {
		r.watchesOf(c).wasEmpty[bucket] = isEmpty
	}
}
