package router

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/internal/base/logpoint"
	"sierradb/node/feed"
)

// A connection that reads several buckets page by page keeps its cursors from one page to the next, so that a page
// sends nothing to a bucket whose next events are located already. A kept cursor has the locations of events and the
// rank of the next one; only that of another node's bucket has content (remote_cursor.go). Before a page delivers
// anything, each cursor is either as good as a new one, or is replaced by a new one. The memory of kept cursors counts
// in the session's allowance.
//
// A page must still show each event that was acknowledged before its request. So each replica publishes how far it has
// applied its log, and when it was last known to be current, and the page compares that with what its cursor remembers.
// The cursor of another node's bucket is kept only at the end of its log. Otherwise each would run out of events at a
// different time, and a page would wait for one round trip after another.
//
// A reader gains nothing if it pauses for longer than keptFor, or uses another connection for each page. When it stops,
// up to two batches of locations for each bucket were looked up in vain.

const (
	// keptFor is how long cursors wait for the next page.
	keptFor = actor.Second
	// locatedBytes is what a kept cursor takes for each event of its fetch size: in two fetches, and in its feed.
	locatedBytes = 160
)

// keptCursors is the subscription of the last page, while that waits for the next one.
type keptCursors struct {
	sub   *subscription // nil: there are none
	bytes int           // that they count in router.fetched
	until actor.Instant
}

// fetchSizeOf returns how many events each cursor of a page may locate at once if it is to be kept, or 0 if the
// session's allowance is too small for that.
func (r *Router) fetchSizeOf(env *actor.Env, sub *subscription) int {
	buckets := min(len(sub.Sources), r.o.Buckets)
	if buckets == 1 {
		return 0
	}
	free := r.sharedRoom() - (r.fetched - r.kept.bytes) - int(r.sizeOf(env, sub))
	size := min(free/(buckets*locatedBytes), fetchMax)
	if size < min(max(sub.page.firstFetch(buckets), fetchMin), fetchMax) {
		return 0
	}
	return size
}

// keptFetchSize returns how many events the cursor locates at once, or 0 if it ends with its page or belongs to none.
func (c *bucketCursor) keptFetchSize() int {
	if c.sub.page == nil || !c.asOf.MayOutlastPage() {
		return 0
	}
	return c.sub.page.fetchSize
}

// keepCursors keeps the cursors of a page that has ended. It returns false if they have to be released instead.
func (r *Router) keepCursors(env *actor.Env, sub *subscription) bool {
	p := sub.page
	if p.fetchSize == 0 || p.err != nil || !sub.hasCursorsToKeep() {
		return false
	}
	sub.fetchSize = max(sub.fetchSize, int32(p.fetchSize))
	bytes := int(r.sizeOf(env, sub)) + len(sub.cursors)*int(sub.fetchSize)*locatedBytes
	for i := range sub.cursors {
		c := &sub.cursors[i]
		c.asking = false // the answer will find that this page has ended
		c.countHeld(r)
		if c.mayOutlastPage() && (c.held == 0 || r.fetched+bytes <= r.sharedRoom()) {
			c.dropRecent()
		} else {
			c.reset(r, env)
		}
	}
	if r.fetched+bytes > r.sharedRoom() {
		return false
	}
	// The page and its position belong to the command, which is answered now.
	sub.page, sub.Subscription = nil, nil
	sub.kept, sub.withheld = true, 0
	r.kept = keptCursors{sub: sub, bytes: bytes, until: env.Now + keptFor}
	r.fetched += bytes
	if r.fetched > r.o.FetchedFree {
		r.useAllowance(env)
	}
	r.setTimer(env)
	return true
}

// hasCursorsToKeep reports whether some cursors may outlast their page, and no lookup is on its way, whose answer
// the next page would take for its own.
func (sub *subscription) hasCursorsToKeep() (some bool) {
	for i := range sub.cursors {
		c := &sub.cursors[i]
		if c.reopening {
			return false
		}
		some = some || c.mayOutlastPage()
	}
	return some
}

func (c *bucketCursor) mayOutlastPage() bool { return c.asOf.MayOutlastPage() || c.mayKeepRemote() }

// takeKept returns the subscription that has the kept cursors, or nil. They no longer count in the allowance.
func (r *Router) takeKept() *subscription {
	sub := r.kept.sub
	if sub != nil {
		sub.kept = false
	}
	r.fetched -= r.kept.bytes
	r.kept = keptCursors{}
	return sub
}

// dropKept releases the kept cursors, if there are any.
func (r *Router) dropKept(env *actor.Env) {
	if sub := r.takeKept(); sub != nil {
		env.Hooks.Sometimes("page: kept cursors given up")
		r.release(env, sub)
	}
	if r.reached.isIdle {
		r.reached = reached{}
	}
}

// continuePage opens the subscription of a page with the kept cursors.
func (r *Router) continuePage(env *actor.Env, sub *subscription) {
	env.Hooks.Sometimes("page: kept cursors used")
	last := r.takeKept()
	sub.cursors = last.cursors
	sub.mergeOrder = last.mergeOrder
	sub.fetchSize = last.fetchSize
	sub.cleared = 0
	last.cursors, last.mergeOrder = nil, mergeOrder{}
	sub.held, last.held = last.held, 0
	r.noteHolding(last)
	r.noteHolding(sub)
	for i := range sub.cursors {
		sub.cursors[i].sub = sub
	}
	sub.unopened++
	sub.page.asked = env.NextTick()
	if !r.deferCheck(env, sub) {
		r.checkKept(env, sub, sub.page.asked)
	}
}

// checkKept finds out what has happened to the buckets of kept cursors up to the tick seen. The replicas that don't
// show by themselves that they are current have to prove it first.
func (r *Router) checkKept(env *actor.Env, sub *subscription, seen int64) {
	check := &sharedCheck{sub: sub, seen: seen}
	for i := range sub.cursors {
		c := &sub.cursors[i]
		switch change := c.asOf.Since(seen); {
		case change == feed.NotCurrent:
			check.addReplica(c)
		case change == feed.Unusable && r.pollsFirst(env, sub): // as are all cursors of other nodes' buckets, so far
			check.addPoll(c, true)
		default:
			r.renew(env, c, change, seen)
		}
	}
	sub.withheld = int32(min(sub.page.Room(), len(sub.ranked)*int(sub.fetchSize)))
	// Even without a question the page goes on in an event, because only Deliver may call its sink.
	to := env.Self
	if check.parts() > 0 {
		env.Hooks.Sometimes("page: kept cursors wait for read indexes")
		to = CheckerID
	}
	env.Tell(to, actor.Event{Kind: checkRequest, Body: check})
}

// pageChecked takes the answer to the check with which a page begins.
func (r *Router) pageChecked(env *actor.Env, check *sharedCheck) {
	sub := check.sub
	if check.err != nil { // a new subscription would wait as long again for the same error
		sub.openErr = check.err
		return
	}
	for _, c := range check.cursors {
		r.renew(env, c, c.asOf.Since(check.seen), check.seen)
	}
	for _, p := range check.polls {
		if p.cursor.isUnchangedAt(p.index) {
			env.Hooks.Sometimes("page: remote cursor kept")
			r.renew(env, p.cursor, feed.Unchanged, p.index.Tick)
		} else {
			p.cursor.reset(r, env)
			r.openCursor(env, p.cursor, p.hasNumbers, p.index)
		}
	}
}

// renew makes a kept cursor know all that a new one would, which has subscribed at the tick asked.
func (r *Router) renew(env *actor.Env, c *bucketCursor, change feed.Change, asked int64) {
	isUsable := change == feed.Unchanged || change == feed.Appended && c.noteAppended(env, asked)
	if !isUsable || c.hasError() {
		env.Hooks.Sometimes("page: kept cursor replaced")
		c.reset(r, env)
		r.openCursor(env, c, true, logpoint.ReadIndex{})
		return
	}
	c.cleared, c.drained = asked, false
	c.markDue()
}

// noteAppended takes back what a cursor knows of the end of its bucket, which has applied entries since it last
// answered. It returns false if the cursor can't find out what they have brought.
func (c *bucketCursor) noteAppended(env *actor.Env, asked int64) bool {
	env.Hooks.Sometimes("page: bucket of a kept cursor has new entries")
	if c.requested && c.caughtUp { // its fetch comes back only with an event
		switch progress, current := c.spare.Progress(); progress {
		case feed.Parked: // a feed keeps unwanted events from it, behind which the page has to end
			return current >= asked && c.sub.filter == nil
		case feed.Sent:
			return false
		}
	}
	c.caughtUp, c.outdated = false, c.requested
	return true
}

// hasError reports whether a fetch of the cursor has brought an error, whose cause may be gone by now.
func (c *bucketCursor) hasError() bool {
	return slices.ContainsFunc([]*feed.Fetch{c.fetch, c.ahead}, func(f *feed.Fetch) bool {
		return f != nil && f.Err != nil
	})
}

// reset makes a cursor one that has not subscribed yet.
func (c *bucketCursor) reset(r *Router, env *actor.Env) {
	c.release(r, env)
	c.unrank()
	*c = bucketCursor{sub: c.sub, sources: c.sources, bucket: c.bucket, mergeState: mergeState{due: c.due}}
}
