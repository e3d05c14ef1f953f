package router

import (
	"sierradb/core/actor"
	"sierradb/internal/base/logpoint"
	"sierradb/node/feed"
)

// A session can't look at the feed of another node. Instead, each answer of that node says up to which entry it had
// applied the log, and the checker polls the read indexes of all buckets together. A bucket whose last answer covers
// its read index has not changed, and is sent nothing (decision 0263).

// remoteCursor is what a cursor knows of a bucket whose last answer came from another node.
type remoteCursor struct {
	answered feed.Applied       // of that answer
	through  logpoint.Point     // with caughtUp: the cursor has fetched all wanted events up to there
	polled   logpoint.ReadIndex // the last one that a merge has asked for
}

// noteRemoteAnswer takes the answer of another node.
func (c *bucketCursor) noteRemoteAnswer(f *feed.Fetch) {
	if c.remote == nil {
		c.remote = new(remoteCursor)
	}
	c.remote.answered, c.remote.through = *f.Applied, f.Applied.Point
}

// mayKeepRemote reports whether the cursor of another node's bucket may outlast its page. Cursors that are behind
// would run out of frames one after another, and each would cost a round trip; new ones all fetch at once.
func (c *bucketCursor) mayKeepRemote() bool {
	return c.remote != nil && c.remote.answered.MayOutlastPage && c.caughtUp
}

// isUnchangedAt reports whether such a cursor is as good as a new one, for a page with the given read index. After any
// new entry it is not: the entry may delete events in its frames, and subscribing costs no more messages than a fetch.
func (c *bucketCursor) isUnchangedAt(index logpoint.ReadIndex) bool {
	return c.mayKeepRemote() && c.remote.answered.Covers(index.Point)
}

// clearRemote reports whether a cursor that has caught up has all that was committed before the tick needed. If that
// is not known, it asks: first for a poll, and then, if the bucket has changed, the node that serves the cursor.
func (m *merge) clearRemote(c *bucketCursor, needed int64) bool {
	polled := c.remote.polled
	isRecent := polled.Tick >= needed
	switch {
	case isRecent && c.remote.through.Covers(polled.Point):
		m.env.Hooks.Sometimes("subscription: remote bucket unchanged")
		c.cleared = polled.Tick
		return true
	case c.asking:
	case isRecent:
		c.awaitEvent(m.r, m.env)
		m.r.checkDirectly(m.env, c, polled)
	default:
		c.asking = true
		m.nextCheck().addPoll(c, true)
	}
	return false
}

// holdForNextPage counts the frames that have reached a kept cursor, or gives the cursor up.
func (c *bucketCursor) holdForNextPage(r *Router, env *actor.Env) {
	c.countHeld(r)
	if !c.mayKeepRemote() || r.fetched > r.sharedRoom() {
		c.reset(r, env)
	} else if r.fetched > r.o.FetchedFree {
		r.useAllowance(env)
	}
}

const (
	// longWait is the shortest BLOCK of a reader that waits for events. Clients send shorter ones while they catch up.
	longWait = 100 * actor.Millisecond
	// deferMax is the longest time for which a page defers its check.
	deferMax = 500 * actor.Millisecond
)

// waitsLong reports whether the client of a page waits for new events.
func (p *page) waitsLong() bool {
	return p.Wait && p.Limit > 0 && (p.Timeout == 0 || p.Timeout >= longWait)
}

// deferCheck lets a page whose kept cursors have no events wait for one before it checks them, and reports whether it
// does so. One poll then shows both that the page is fresh and that the event has no cause in another bucket. The page
// neither delivers anything nor ends before that check, so the time only bounds how late it notices a failure.
func (r *Router) deferCheck(env *actor.Env, sub *subscription) bool {
	p := sub.page
	if !p.waitsLong() || !p.mayWait(r, env) {
		return false
	}
	hasRemote := false
	for i := range sub.cursors {
		c := &sub.cursors[i]
		if !c.caughtUp || c.remaining() > 0 || c.ahead != nil {
			return false
		}
		hasRemote = hasRemote || c.remote != nil
	}
	if !hasRemote {
		return false
	}
	env.Hooks.Sometimes("page: check deferred")
	for i := range sub.cursors {
		sub.cursors[i].awaitEvent(r, env)
	}
	p.checkAt = env.Now + deferMax
	if p.Timeout > 0 {
		p.checkAt = min(p.checkAt, env.Now+p.Timeout/2)
	}
	r.setTimer(env)
	return true
}

// endDeferral begins the check of a page, if that was deferred. The events that have arrived were committed by the
// tick seen.
func (r *Router) endDeferral(env *actor.Env, sub *subscription, seen int64) {
	if p := sub.page; p.checkAt != 0 {
		p.checkAt = 0
		r.checkKept(env, sub, max(p.asked, seen))
	}
}
