package router

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/node/feed"
	"sierradb/node/remote"
)

// The frames that other nodes have sent for subscriptions are in the memory of the session until they are delivered.

const (
	// fetchedMax is how many bytes of those a session keeps.
	fetchedMax = 4 << 20
	// firstBytes is the part of that which only cursors may fill whose event comes next.
	firstBytes = 512 << 10
)

// share returns how many bytes a fetch of the cursor should bring; 0 for any. Two of each bucket have to fit beside
// what the session holds for other subscriptions.
func (c *bucketCursor) share(r *Router) int32 {
	if len(c.sub.cursors) == 1 {
		return 0
	}
	free := fetchedMax - 2*firstBytes - (r.fetched - int(c.sub.held))
	return int32(max(free/(2*len(c.sub.cursors)), 1))
}

// mayReadAhead reports whether a cursor that has events may fetch the next ones. A fetch brings at least one frame,
// however small its share is.
func (c *bucketCursor) mayReadAhead(r *Router) bool {
	return c.held == 0 || r.fetched-int(c.sub.held)+2*int(c.held)*len(c.sub.cursors) <= fetchedMax-firstBytes
}

// countHeld brings the session's count of those up to date.
func (c *bucketCursor) countHeld(r *Router) {
	held := int32(0)
	if c.remaining() > 0 {
		held += c.fetch.Bytes
	} else if c.fetch != nil && c.fetch.Bytes > 0 {
		clear(c.fetch.Events) // they refer to the frames
	}
	if c.ahead != nil {
		held += c.ahead.Bytes
	}
	r.fetched, c.sub.held, c.held = r.fetched+int(held-c.held), c.sub.held+held-c.held, held
}

// limitHeld gives up the events of a cursor if the session keeps too many. The cursor keeps the rank of the next one,
// and fetches them again when that is the lowest.
func (c *bucketCursor) limitHeld(r *Router, env *actor.Env) {
	c.countHeld(r)
	if c.held == 0 || !env.Hooks.Buggify("subscription/keep-nothing") &&
		(r.fetched <= fetchedMax-firstBytes || r.fetched <= fetchedMax && c.isFirst()) {
		return
	}
	if c.advance(); !c.ranked && c.remaining() > 0 {
		m := merge{r: r, env: env, sub: c.sub}
		_ = m.look(c, false) // the error comes again with the frame
		m.giveBack()
	}
	c.release(r, env)
	if c.requested, c.dropped = false, c.ranked; !c.dropped {
		c.fetch = &feed.Fetch{Err: remote.Moved(c.bucket)}
	}
}

// isFirst reports whether no other cursor shows an event that comes before the next one of c.
func (c *bucketCursor) isFirst() bool {
	return len(c.sub.cursors) == 1 ||
		c.ranked && !slices.ContainsFunc(c.sub.cursors, func(o bucketCursor) bool { return o.ranked && o.rank < c.rank })
}

// heldMax is how long frames of another node may wait for a client. They don't show what is deleted meanwhile.
const heldMax = actor.Second

// isStale reports whether the events of a cursor have waited longer.
func (c *bucketCursor) isStale(now actor.Instant) bool {
	return c.sub.page == nil && c.remaining() > 0 && c.fetch.Bytes > 0 && now-c.fetch.Came > heldMax
}

// refetchStale fetches the stale events of all cursors again. One by one, each would wait for the one before it.
func (r *Router) refetchStale(env *actor.Env, sub *subscription) {
	for i := range sub.cursors {
		if c := &sub.cursors[i]; c.isStale(env.Now) {
			r.reopen(env, c)
		}
	}
}
