package router

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/logpoint"
	"sierradb/node/feed"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
)

// subscription is what the router knows of an event.Subscription. It pulls: each bucket
// is asked for the next events once the earlier ones are delivered, and answers when it
// has some. Events of long ago and events that are committed right now come the same way.
type subscription struct {
	*event.Subscription
	// page is the read that this subscription serves, and with which it ends. It is nil for a subscription that lasts.
	page   *page
	filter *event.Filter
	// opening is the query that has asked for the subscription. It is answered once all buckets are subscribed to.
	opening  *event.Query
	unopened int32 // The subscription begins when so many more answers have come.
	bytes    int32 // The subscription was admitted with this estimate of its memory.
	// openErr is the first reason why the subscription can't begin: a wrong position, or the error of a bucket.
	openErr error
	cursors []bucketCursor
	mergeOrder

	// beforeSplit is a position from before a split of the store. The subscription begins there, once that position is
	// translated.
	beforeSplit *event.Position

	fetchSize int32 // This is the largest page.fetchSize with which the cursors were kept.
	withheld  int32 // So many events have arrived, but wait for the answer of another bucket.
	held      int32 // The cursors together count so many bytes in Router.fetched.
	holdingAt int32 // The subscription has this place in Router.holding, counted from 1, or 0 if it is not there.

	grown   int32 // The memory budget has admitted so many further bytes for the sink.
	charged bool  // The memory budget has admitted bytes. Otherwise they count in Router.subscribed.
	ended   bool  // The sink is not called any more.
	kept    bool  // The page has ended, and the cursors wait for the next page. This implies ended.
	passes  bool  // The subscription has met a trimmed event, so its sink may get fewer events than a fetch has.
	untold  bool  // The position has moved since the sink last got an event or was told the position.
	passing bool  // The subscription is in Router.passing, and its sink will be told the position.
}

// bucketCursor is how far a subscription is in one bucket. While it catches up there are
// two fetches: the replica fills one while the events of the other are delivered.
//
// The flags requested, reopening and dropped say what the cursor waits for. Only these combinations occur:
//
//	none                  It has events to deliver, needs none now, or waits for the bucket's first answer.
//	requested             The replica has its fetch. Without a subscriber, it waits in Router.stalled instead.
//	requested, reopening  It is subscribing to the bucket anew, and has no fetch. See reopen.go.
//	dropped               It knows only the rank of its next event, and fetches the event when that rank is the lowest.
//
// The flag outdated implies requested, and excludes caughtUp. Both are false while the cursor has no subscriber. The
// flags failed, wantsFrame and drained remember earlier answers, and go with any of the combinations.
type bucketCursor struct {
	sub *subscription
	// sources has the indexes of the subscription's sources that are in this bucket. It is nil if all of them are.
	sources    []int32
	subscriber *feed.Subscriber
	asOf       feed.AsOf     // The last answer showed this state of the bucket.
	remote     *remoteCursor // This is nil unless another node has sent the last answer.

	// At most one fetch is with the replica or has come back from it. While events of another
	// one are being delivered, that is how the next ones are located in time.
	fetch     *feed.Fetch // Its events are being delivered. It is nil while the replica has it.
	ahead     *feed.Fetch // It has arrived, and its events come next.
	spare     *feed.Fetch // The replica has it while requested is set. Otherwise it is free for reuse.
	delivered int32       // So many events of fetch are delivered.
	held      int32       // The cursor counts so many bytes in Router.fetched.
	limit     int32       // The last fetch could ask for so many events.
	bucket    event.BucketID

	requested  bool // An answer of the bucket is awaited, so no further fetch may be sent.
	caughtUp   bool // The bucket had no more events when it last answered.
	outdated   bool // The awaited answer may be older than the page, so it must not set caughtUp.
	reopening  bool // The awaited answer is that to a new subscription to the bucket.
	failed     bool // The last attempt to subscribe anew has failed, and fetch got its error.
	dropped    bool // The cursor has given up its next event to save memory, or has got only a preview of it.
	wantsFrame bool // The last preview was not that of the next event, so the next fetch asks for no preview.
	drained    bool // The page has got all that the bucket had when the page began, or was last woken.

	mergeState
}

var _ lookupOwner = (*bucketCursor)(nil)

// subscribe opens a subscription that lasts.
func (r *Router) subscribe(env *actor.Env, q *event.Query) {
	sub := &subscription{Subscription: q.Subscription, filter: q.Filter, opening: q}
	q.Subscription.Owner = sub
	if at := sub.Behind; at != nil {
		sub.openErr = r.checkPosition(at, sub)
		if sub.openErr != nil {
			*at = event.Position{}
		}
		next := r.positionOf(sub)
		copy(next.Places, at.Places)
		sub.Behind = &next
	}
	r.admit(env, sub)
}

// open subscribes in each bucket that has sources of a subscription.
func (r *Router) open(env *actor.Env, sub *subscription) {
	if sub.beforeSplit != nil && sub.openErr == nil {
		await.Go(env, func(k *await.Task) { r.openTranslated(k, sub) })
		return
	}
	sub.cursors = r.cursorsOf(sub)
	p := sub.page
	goesOn := p != nil && p.Pull != nil && r.reached.isBefore(p.Query)
	var check *sharedCheck
	if r.pollsFirst(env, sub) {
		check = &sharedCheck{sub: sub, seen: env.NextTick(), polls: make([]cursorPoll, 0, len(sub.cursors))}
	}
	for i := range sub.cursors {
		c := &sub.cursors[i]
		hasNumbers := goesOn && r.reached.places[c.bucket] == p.Pull.At.Place(c.bucket)
		if check != nil {
			check.addPoll(c, hasNumbers)
		} else {
			r.openCursor(env, c, hasNumbers, logpoint.ReadIndex{})
		}
	}
	if check != nil {
		sub.unopened++
		env.Tell(CheckerID, actor.Event{Kind: checkRequest, Body: check})
	}
}

// pollsFirst reports whether a page gets its read indexes from the checker. For a single bucket that saves no message,
// and only lets the bucket of an idle reader sleep.
func (r *Router) pollsFirst(env *actor.Env, sub *subscription) bool {
	if sub.page == nil || len(env.Peers) <= 1 {
		return false
	}
	return len(sub.cursors) > 1 || len(sub.cursors) == 1 && r.waitedInVain && sub.page.waitsLong()
}

// openCursor subscribes in one bucket. known says that the subscription has the right numbers for its place there.
// The replica gets a read index itself unless the given one is known.
func (r *Router) openCursor(env *actor.Env, c *bucketCursor, known bool, index logpoint.ReadIndex) {
	sub := c.sub
	sub.unopened++
	c.fetch = c.newFetch()
	c.markDue()
	l := &replica.Lookup{Owner: c, Selection: event.Selection{Kind: event.Subscribe}}
	if sub.Behind != nil {
		place := sub.Behind.Places[c.bucket]
		l.Behind = &place
		l.AtEnd, l.Since = sub.beginning()
	}
	if p := sub.page; p != nil {
		c.limit = int32(p.firstFetch(len(sub.cursors)))
		c.fetch.Limit, l.Fetch = int(c.limit), c.fetch
		c.setShare(r, c.fetch, false)
		l.Known = known
		l.Resume = r.resumes(p)
		l.BeforeRestore = l.Resume && p.Pull.At.History != r.o.History
	}
	l.Sources, l.Next = c.selection()
	l.Filter, l.WithTrimmed = sub.filterForBucket(env), sub.withTrimmed()
	l.TakesEnds = true
	c.cleared = env.NextTick() // the lookup waits for a read index
	if index.IsKnown() {
		l.SetReadIndex(index)
		c.cleared = index.Tick
	}
	r.sendLookup(env, l, c.bucket)
}

// beginning says where a subscription with a position that is being opened begins, if not behind that.
func (sub *subscription) beginning() (atEnd bool, since int64) {
	if sub.page != nil {
		return sub.page.Pull.Latest, sub.page.Pull.Since
	}
	return sub.opening.AtEnd, sub.opening.Since
}

// cursorsOf divides the sources of a subscription by bucket.
func (r *Router) cursorsOf(sub *subscription) []bucketCursor {
	counts := make([]int, r.o.Buckets)
	buckets := 0
	for i := range sub.Sources {
		b := r.Bucket(sub.Sources[i].Partition)
		counts[b]++
		if counts[b] == 1 {
			buckets++
		}
	}
	cursors := make([]bucketCursor, 0, buckets)
	indexes := make([]int, r.o.Buckets) // in cursors
	for b, n := range counts {
		if n == 0 {
			continue
		}
		c := bucketCursor{sub: sub, bucket: event.BucketID(b)}
		if buckets > 1 {
			c.sources = make([]int32, 0, n)
		}
		indexes[b] = len(cursors)
		cursors = append(cursors, c)
	}
	if buckets == 1 {
		return cursors
	}
	for i := range sub.Sources {
		c := &cursors[indexes[r.Bucket(sub.Sources[i].Partition)]]
		c.sources = append(c.sources, int32(i))
	}
	return cursors
}

// source returns the index, among the subscription's sources, of one of the cursor's.
func (c *bucketCursor) source(n int32) int {
	if c.sources != nil {
		n = c.sources[n]
	}
	return int(n)
}

// lookedUp takes a bucket's answer to subscribe. It returns the query that opened the
// subscription once all buckets have answered.
func (c *bucketCursor) lookedUp(r *Router, env *actor.Env, l *replica.Lookup) *event.Query {
	sub := c.sub
	if c.reopening {
		return c.reopened(r, env, l)
	}
	if sub.page.wantsResume() && !l.Resume && errors.Is(l.Err, event.ErrWrongPosition) {
		l.Err = errOtherHistory
	}
	if l.Err != nil {
		if sub.openErr == nil {
			sub.openErr = l.Err
		}
	} else {
		c.subscriber, c.fetch.Subscriber = l.Subscriber, l.Subscriber
		for i, next := range l.Next {
			sub.Next[c.source(int32(i))] = next
		}
		if l.Resume {
			c.noteLost(l.Lost)
		}
		if l.Behind != nil {
			sub.Behind.Places[c.bucket], c.last = *l.Behind, deletion.MarkOf(*l.Behind)
		}
		if sub.page != nil && sub.Sources[0].Stream != nil {
			sub.page.First = l.First
		}
		if sub.page != nil {
			c.arrived(env, c.fetch)
			c.takePreview(r, env, c.fetch)
			sub.withheld += int32(c.remaining())
			c.limitHeld(r, env)
		}
	}
	return r.opened(env, sub)
}

// opened counts one of the answers that a subscription waits for before it begins. After the last one it returns the
// query that opened the subscription, or that of a page which is done.
func (r *Router) opened(env *actor.Env, sub *subscription) *event.Query {
	sub.unopened--
	if sub.unopened > 0 {
		return nil
	}
	if sub.page != nil {
		return r.beginPage(env, sub)
	}
	q := sub.opening
	sub.opening = nil
	q.Err = sub.openErr
	if q.Err != nil || sub.ended {
		r.release(env, sub)
	}
	return q
}

// Resume lets a subscription go on: after it was opened, and when its sink takes events
// again.
func (r *Router) Resume(env *actor.Env, s *event.Subscription) {
	r.pump(env, s.Owner.(*subscription))
}

// Unsubscribe gives a subscription up. Its sink is not called any more.
func (r *Router) Unsubscribe(env *actor.Env, s *event.Subscription) {
	sub := s.Owner.(*subscription)
	sub.ended = true
	if sub.opening == nil {
		r.release(env, sub)
	} // else the last bucket's answer does it
}

// release gives back what the buckets hold for a subscription.
func (r *Router) release(env *actor.Env, sub *subscription) {
	for i := range sub.cursors {
		sub.cursors[i].release(r, env)
	}
	sub.cursors, sub.mergeOrder = nil, mergeOrder{}
	r.discharge(env, sub)
}

// fetched takes events that a bucket has for the subscription.
func (c *bucketCursor) fetched(r *Router, env *actor.Env, f *feed.Fetch) *event.Query {
	if c.sub.ended && !c.sub.kept || f.Subscriber != c.subscriber {
		return nil
	}
	c.requested, c.covered = false, false
	c.spare, c.ahead = nil, f
	c.arrived(env, f)
	if c.remaining() == 0 {
		c.unrank() // what it had dropped may have been trimmed since
	}
	if c.sub.kept && c.remote != nil {
		c.holdForNextPage(r, env)
		return nil
	}
	c.takePreview(r, env, f)
	if p := c.sub.page; p != nil && p.waiting {
		c.drained = false
	}
	c.markDue()
	if c.sub.kept {
		c.dropRecent()
		return nil
	}
	if c.sub.unopened > 0 { // the page has not checked its kept cursors yet
		c.dropRecent()
		c.limitHeld(r, env)
		r.endDeferral(env, c.sub, f.Seen)
		return nil
	}
	r.pump(env, c.sub)
	c.dropRecent()
	c.limitHeld(r, env)
	return r.turnPage(env, c.sub)
}

// arrived notes what the answer to a fetch says beside its events.
func (c *bucketCursor) arrived(env *actor.Env, f *feed.Fetch) {
	f.Came, c.asOf = env.Now, f.AsOf
	c.caughtUp, c.outdated = f.HasAll() && !c.outdated, false
	if f.Bytes > 0 {
		c.noteRemoteAnswer(f)
	}
}

// refill lets a cursor go on to its next fetch, and ask for more. It returns false if the subscription can't go on:
// it has ended, or its sink is full.
func (r *Router) refill(env *actor.Env, c *bucketCursor) bool {
	c.advance()
	c.countHeld(r)
	if c.remaining() > 0 || c.fetch == nil || c.fetch.Err == nil {
		c.drained = c.drained || c.caughtUp && c.remaining() == 0
		return r.fetchMore(env, c)
	}
	if errors.Is(c.fetch.Err, event.ErrUnavailable) && !c.failed {
		r.reopen(env, c)
		return true
	}
	return r.end(env, c, c.fetch.Err, c.fetch.Behind)
}

// end tells the client why a bucket can't go on. behind is the place at which the client could go on without the
// corrupt events. end returns true if the subscription waits for the bucket instead.
func (r *Router) end(env *actor.Env, c *bucketCursor, why error, behind event.Place) (waits bool) {
	switch {
	case c.sub.Waits && errors.Is(r.orElsewhere(why), event.ErrUnavailable):
		r.stall(env, c)
		return true
	case c.sub.Behind != nil:
		why = skipping(why, c.sub.Behind, c.bucket, behind)
	case c.sub.page != nil && c.remaining() > 0 && r.isLost(why):
		n := c.sub.Next[0] + c.fetch.Events[c.delivered].Skipped
		why = sayWhereToGoOn(why, c.sub.Sources[0].Stream != nil, n, c.unread())
	}
	c.sub.Sink.Ended(r.orElsewhere(why))
	return false
}

// unread returns where the events of the fetch are that are not delivered.
func (c *bucketCursor) unread() (positions []segment.Position) {
	for _, f := range c.fetch.Events[c.delivered:] {
		positions = append(positions, f.Position)
	}
	return positions
}

// remaining is how many events of the fetch are not delivered.
func (c *bucketCursor) remaining() int {
	if c.fetch == nil {
		return 0
	}
	return len(c.fetch.Events) - int(c.delivered)
}

// advance goes on to the fetch that came next, once all events of the one before are
// delivered.
func (c *bucketCursor) advance() {
	if c.remaining() == 0 && c.ahead != nil {
		if c.fetch != nil {
			c.spare = c.fetch
		}
		c.fetch, c.ahead = c.ahead, nil
		c.delivered = 0
	}
}

// A subscription locates fetchMin events of a bucket at first, and each time twice as many, up to
// fetchMax. So thousands of subscriptions cost little if their client reads nothing.
const fetchMin, fetchMax = 8, 512

// fetchMore asks for the events after those that remain, if there may be some. It is
// false when the sink has no room for any event.
func (r *Router) fetchMore(env *actor.Env, c *bucketCursor) bool {
	remaining := c.remaining()
	if !c.needsFetch(r, remaining) {
		return true
	}
	room := c.sub.Sink.Room()
	if size := c.keptFetchSize(); size > 0 {
		room, c.limit = remaining+size, int32(size) // what this page leaves is for the next one
	} else if room > 0 && (c.sub.filter != nil || c.sub.passes) {
		room = remaining + fetchMax // nobody knows how many of them the sink gets
	} else if c.sub.page != nil && remaining > 0 && remaining*len(c.sub.cursors) >= room {
		return true // the other buckets will probably fill the page first, and what is located in vain is lost with it
	}
	room -= remaining
	if room <= 0 {
		return remaining > 0
	}
	if c.caughtUp {
		c.limit = 0
	}
	c.limit = min(max(2*c.limit, fetchMin), fetchMax)
	limit := min(room, int(c.limit))
	if env.Hooks.Buggify("subscription/small-fetch") {
		limit = min(limit, 1+env.Rand.Intn(3))
	}
	// A page or a merge waits for a bucket that may have more, and so must hear if it has not.
	isAwaited := c.sub.page != nil || len(c.sub.cursors) > 1 || c.ranked
	c.sendFetch(r, env, limit, !c.caughtUp && isAwaited)
	return true
}

// needsFetch reports whether a cursor with so many undelivered events should ask its bucket for more.
func (c *bucketCursor) needsFetch(r *Router, remaining int) bool {
	switch {
	case c.requested || c.dropped || c.ahead != nil:
		return false
	case c.caughtUp && (c.sub.page != nil || remaining > 0):
		return false
	case remaining > 0:
		endedShort := len(c.fetch.Events) < c.fetch.Limit && c.fetch.Bytes == 0
		return !endedShort && c.mayReadAhead(r)
	}
	return true
}

// sendFetch asks the bucket for up to limit events.
func (c *bucketCursor) sendFetch(r *Router, env *actor.Env, limit int, atOnce bool) {
	f := c.nextFetch()
	f.Renew()
	f.Limit, f.AtOnce = limit, atOnce
	c.spare, c.requested = f, true
	c.setShare(r, f, !atOnce)
	env.Tell(replica.ID(c.bucket), actor.Event{Kind: feed.FetchRequest, Body: f})
}

// nextFetch returns a fetch that is free. One is enough for a cursor that has caught up.
func (c *bucketCursor) nextFetch() (f *feed.Fetch) {
	switch {
	case c.remaining() == 0:
		f = c.fetch
		c.fetch, c.spare = nil, nil
	case c.spare != nil:
		f, c.spare = c.spare, nil
	default:
		f = c.newFetch()
	}
	return f
}

func (c *bucketCursor) newFetch() *feed.Fetch { return &feed.Fetch{Owner: c, Subscriber: c.subscriber} }
