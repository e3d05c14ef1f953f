package router

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// waitOver is the event by which a router tells itself that a page has waited long enough. Body is its *subscription.
const waitOver actor.Kind = 75

// page is a read that returns the next events in one reply: the events of several partitions or of a stream after a
// position, or the events of one source from a number on. A page is the sink of a short subscription, which ends when
// the page is done. If there is no event and the client waits, the first bucket that gets an event ends the wait.
type page struct {
	*event.Query
	began       actor.Instant
	asked       int64         // with kept cursors: the tick at which the client asked for the page
	checkAt     actor.Instant // until when the check of those is deferred; 0: it is not
	taken       int           // events that are on the page
	passed      int           // bytes of events that were passed over, see PassedMax
	passesUntil actor.Instant // see passingMax
	full        bool          // an event had no room, or was not passed over
	err         error
	deadline    actor.Instant    // until then the page waits for an event; 0: for ever
	waiting     bool             // no bucket has an event, and all have been asked for the next one
	canceled    bool             // the page must not wait any more
	fetchSize   int              // of its cursors, if they are to be kept for the next page; else 0
	lost        []event.LostFrom // what the buckets that have answered so far report to a reader that resumes
}

var _ event.SubscriptionSink = (*page)(nil)

// reached is where the last page of a connection has ended. A page that goes on from there needs no search for the
// numbers of the next events, which takes some 40 lookups for each partition.
type reached struct {
	sources []event.Source
	places  []event.Place
	next    []uint64           // by source; it may stand before events that the filter has skipped
	filter  uint32             // the digest of the filter
	trimmed event.TrimmedScope // with another one, next may stand behind trimmed events that count
	isIdle  bool               // [Router.Idle] has left it for the kept cursors
}

// isBefore says whether a request goes on where the last page has ended, with the same partitions and
// filter. q.Pull.Next must be set.
func (r *reached) isBefore(q *event.Query) bool {
	p := q.Pull
	same := func(a, b event.Source) bool { return a.Partition == b.Partition && a.Stream == nil && b.Stream == nil }
	fromPosition := !p.Latest && p.Since == 0
	sameFilter := r.next != nil && r.filter == p.Next.Streams && r.trimmed == q.WithTrimmed
	return fromPosition && sameFilter && slices.EqualFunc(r.sources, p.Sources, same)
}

// startPage opens the subscription of a page.
func (r *Router) startPage(env *actor.Env, q *event.Query) {
	q.Trimmed = ""
	p := &page{Query: q}
	sub := &subscription{page: p, filter: q.Filter, Subscription: &event.Subscription{Sink: p}}
	if q.Wait && q.Limit > 0 {
		if q.Timeout > 0 {
			p.deadline = env.Now + q.Timeout
		}
		r.pages = append(r.pages, sub)
		r.setTimer(env)
	}
	if q.Kind == event.PullEvents {
		r.beginBehind(sub, q.Pull)
		// Only a connection that has gone on from its last page once is likely to do so again.
		isOwn := sub.openErr == nil && sub.beforeSplit == nil
		if isOwn && r.reached.isBefore(q) && slices.Equal(r.reached.places, q.Pull.At.Places) {
			p.fetchSize = r.fetchSizeOf(env, sub)
			if r.kept.sub != nil {
				r.continuePage(env, sub)
				return
			}
		}
	} else {
		source := event.Source{Partition: q.Partition, Home: q.Home}
		if q.Kind == event.ScanStream {
			// What a replica knows a stream by may outlive the command.
			source.Stream = &event.StreamKey{Key: q.Stream.Key, ID: strings.Clone(q.Stream.ID)}
		}
		sub.Sources, sub.Next = []event.Source{source}, []uint64{q.From}
	}
	r.open(env, sub)
}

// beginBehind lets the subscription of a page begin behind the position that the client has.
func (r *Router) beginBehind(sub *subscription, p *event.Pull) {
	sub.Sources = p.Sources
	sub.Next = make([]uint64, len(p.Sources))
	sub.Behind = &p.Next
	p.Lost = nil
	p.Next = r.positionOf(sub)
	if !p.Latest {
		sub.openErr = r.checkPosition(&p.At, sub)
		if sub.openErr == nil {
			copy(p.Next.Places, p.At.Places)
		}
	}
	if r.reached.isBefore(sub.page.Query) {
		copy(sub.Next, r.reached.next)
	}
}

// beginPage delivers the events that the buckets have sent when the subscription of a page was opened.
func (r *Router) beginPage(env *actor.Env, sub *subscription) *event.Query {
	p := sub.page
	p.err, p.began = r.answers.check(p.Query, sub.openErr), env.Now
	if p.err == nil {
		if p.Pull != nil && (p.Pull.Latest || p.Pull.Since != 0) {
			// If the reply lacks memory, the query comes again, and must not leave out what has come meanwhile.
			p.Pull.Latest, p.Pull.Since = false, 0
			p.Pull.At = p.Pull.Next
			p.Pull.At.Places = slices.Clone(p.Pull.Next.Places)
		}
		p.reportLost()
		r.pump(env, sub)
	}
	done := r.turnPage(env, sub)
	if done == nil {
		r.answers.noteFurther(p.Query)
	}
	return done
}

// wantsResume says whether the client has given RESUME. p may be nil.
func (p *page) wantsResume() bool { return p != nil && p.Pull != nil && p.Pull.Resume }

// resumes says whether a page asks for RESUME, and the store can know where the reader's history parts from its own.
func (r *Router) resumes(p *page) bool {
	if !p.wantsResume() {
		return false
	}
	h := p.Pull.At.History
	return h != event.UnknownHistory && (h == r.o.History || h == r.o.Parent)
}

var errOtherHistory = fmt.Errorf("%w: events before this position are not in this store, and RESUME can't say which, "+
	"because the position is that of an append, or comes neither from this store nor from the one that it was "+
	"restored from: rebuild the read model with FROM 0", event.ErrWrongPosition)

// noteLost takes the first lost sequences of the cursor's sources, if its bucket has resumed at a fork.
func (c *bucketCursor) noteLost(sequences []uint64) {
	p := c.sub.page
	for i, sequence := range sequences {
		partition := c.sub.Sources[c.source(int32(i))].Partition
		p.lost = append(p.lost, event.LostFrom{Partition: partition, Sequence: event.Sequence(sequence)})
	}
}

// reportLost puts what is lost into the answer, once all buckets have accepted the position. Such a page does not wait,
// because the reader's data is wrong until it has the answer.
func (p *page) reportLost() {
	if len(p.lost) == 0 {
		return
	}
	slices.SortFunc(p.lost, func(a, b event.LostFrom) int { return cmp.Compare(a.Partition, b.Partition) })
	p.Pull.Lost = p.lost
	p.canceled = true
}

// owesLoss says whether a page has to succeed in spite of its error, so that a reader with RESUME hears of a loss. The
// position in an error about corruption would lie behind the fork. And if the log has forked while the page was open,
// the next page reports that.
func (p *page) owesLoss() bool {
	return p.wantsResume() && (len(p.Pull.Lost) > 0 || errors.Is(p.err, event.ErrWrongPosition))
}

// Room returns one more than the number of events that the page still takes. The extra event shows whether there are
// more.
func (p *page) Room() int { return max(p.Limit, 0) - p.taken + 1 }

// firstFetch returns how many events each of the given number of buckets locates at first: its share of the page, and a
// margin, since the shares are never quite equal. A bucket that has more events is asked again.
func (p *page) firstFetch(buckets int) int {
	n := max(p.Limit, 0)/buckets + 1
	if buckets > 1 && p.Filter == nil {
		n += min(n/8+12, n/2)
	}
	return min(n, cmp.Or(p.fetchSize, pieceMax))
}

// Event puts an event on the page.
func (p *page) Event(_ int, ev *event.Event, _ *event.EncodingCache) bool {
	if p.taken == max(p.Limit, 0) || !p.Sink.Event(ev) {
		p.full = true
		return false
	}
	p.taken++
	p.waiting = false
	return true
}

// endsEarly ends a page that lacks memory for the frames of other nodes, once the page has some events and has taken
// heldMax: each further event may cost several round trips. Only a page with BLOCK may end empty: see passingMax. p may
// be nil.
func (p *page) endsEarly(now actor.Instant) bool {
	if p == nil {
		return false
	}
	mayEnd := p.taken != 0 || p.Wait && p.hasMoved()
	if !mayEnd || now-p.began < heldMax {
		return false
	}
	p.full = true
	return true
}

// Ended takes the reason why a bucket can't go on.
func (p *page) Ended(err error) { p.err = err }

// turnPage ends the page of a subscription if the page is done, and then returns its query. A page is done once it has
// all events that the buckets had when it began; otherwise it would chase the writers. If the buckets had no event, the
// page may wait. For a subscription that is no page, turnPage returns nil.
func (r *Router) turnPage(env *actor.Env, sub *subscription) *event.Query {
	p := sub.page
	if p == nil {
		return nil
	}
	if !p.full && p.err == nil {
		for i := range sub.cursors {
			// A bucket that has not caught up may owe the rest of a transaction.
			if c := &sub.cursors[i]; !c.drained || !c.caughtUp {
				return nil
			}
		}
		if p.taken == 0 && p.Limit > 0 && p.mayWait(r, env) {
			r.waitForEvent(env, sub)
			return nil
		}
	}
	return r.endPage(env, sub)
}

// mayWait reports whether the client wants to wait for an event, and the wait is neither canceled nor over.
func (p *page) mayWait(r *Router, env *actor.Env) bool {
	canceled := p.canceled || r.waitsCanceled
	hasTime := p.deadline == 0 || env.Now < p.deadline
	return p.Wait && !canceled && hasTime
}

// waitForEvent asks all buckets for their next event, whenever it comes.
func (r *Router) waitForEvent(env *actor.Env, sub *subscription) {
	sub.page.waiting = true
	for i := range sub.cursors {
		sub.cursors[i].awaitEvent(r, env)
	}
}

// awaitEvent lets a fetch wait in the bucket if the cursor has no event. A page sends a fetch only when it needs an
// event.
func (c *bucketCursor) awaitEvent(r *Router, env *actor.Env) {
	if !c.requested && c.remaining() == 0 {
		c.sendFetch(r, env, min(c.sub.Sink.Room(), cmp.Or(c.keptFetchSize(), pieceMax)), false)
	}
}

// endWaitingPages ends the waits of the pages that which selects, or keeps their waits from beginning. Events that the
// buckets send from then on are not lost: the client's next read begins before those events.
func (r *Router) endWaitingPages(env *actor.Env, which func(*page) bool) {
	for _, sub := range r.pages {
		sub.page.canceled = sub.page.canceled || which(sub.page)
		if sub.page.canceled || sub.page.checkAt <= env.Now {
			r.endDeferral(env, sub, 0)
		}
	}
	r.endNextPage(env)
}

// endNextPage sends the router a waitOver event for one page that has waited long enough. Each page needs its own
// event, because Deliver returns at most one query.
func (r *Router) endNextPage(env *actor.Env) {
	i := slices.IndexFunc(r.pages, func(sub *subscription) bool { return sub.page.waiting && sub.page.canceled })
	if i >= 0 && !r.endingPage {
		r.endingPage = true
		env.Tell(env.Self, actor.Event{Kind: waitOver, Body: r.pages[i]})
	}
}

// endWait ends a page that has waited long enough. A page that got events meanwhile ends by itself, once the buckets
// have said whether there are more.
func (r *Router) endWait(env *actor.Env, sub *subscription) (done *event.Query) {
	r.endingPage = false
	if !sub.ended && sub.page.waiting {
		done = r.endPage(env, sub)
	}
	r.endNextPage(env)
	return done
}

// endPage keeps or releases the cursors of a page, and returns the completed query. If an error came after events,
// delivered or passed over, the page succeeds: the next page gets the error if the error persists.
func (r *Router) endPage(env *actor.Env, sub *subscription) *event.Query {
	sub.ended = true
	r.pages = slices.DeleteFunc(r.pages, func(o *subscription) bool { return o == sub })
	p := sub.page
	q := p.Query
	r.waitedInVain = p.waitsLong() && p.taken == 0
	moved := p.hasMoved() || sub.openErr == nil && p.owesLoss()
	q.Next = sub.Next[0]
	inRange := q.Pull != nil || q.Next <= q.To
	q.More = p.full && inRange || p.err != nil && moved
	r.reached = reached{}
	if p.err != nil && !moved {
		q.Err = p.err
	} else if q.Pull != nil {
		q.Pull.Numbers = sub.Next
		r.reached = reached{
			sources: sub.Sources, places: q.Pull.Next.Places, next: sub.Next, filter: q.Pull.Next.Streams,
			trimmed: q.WithTrimmed,
		}
	}
	r.dropKept(env)
	if !r.keepCursors(env, sub) {
		r.release(env, sub)
	}
	return q
}

// checkPosition refuses a position that a subscription can't go on from.
func (r *Router) checkPosition(p *event.Position, sub *subscription) error {
	if p.Places == nil {
		return nil
	}
	if r.mayPrecede(p) {
		sub.beforeSplit = new(*p)
	} else if own := event.ClusterOf(r.o.Cluster()); p.Cluster != own {
		return fmt.Errorf("%w: it is one of store %08x, this is %08x: connect to that store, or give a position that "+
			"this store has returned, or FROM 0", event.ErrWrongPosition, p.Cluster, own)
	}
	return p.CoversFiltered(sub.Sources, sub.filter)
}

// beginning returns the position before all events of the store.
func (r *Router) beginning() event.Position {
	return event.Position{
		Cluster: event.ClusterOf(r.o.Cluster()), History: r.o.History, Places: make([]event.Place, r.o.Buckets),
	}
}

// positionOf returns the position before all events of a subscription.
func (r *Router) positionOf(sub *subscription) event.Position {
	p := r.beginning()
	p.Select(sub.Sources, r.o.Partitions)
	p.Narrow(sub.filter)
	return p
}

// behindFrame returns the place after all events of a frame that can't be read. If the bucket has other replicas, it
// returns the zero Place: no client should skip events that other replicas have.
func (r *Router) behindFrame(p segment.Position) event.Place {
	if r.o.HasOtherReplicas() {
		return event.Place{}
	}
	p.Item = math.MaxUint16
	return p.Place(0)
}

// skipping adds to an error about corruption the position at which a client can go on without the unreadable events. at
// is the client's position, and behind is the place after the corruption in the bucket.
func skipping(err error, at *event.Position, bucket event.BucketID, behind event.Place) error {
	if behind.Segment == 0 || !errors.Is(err, event.ErrCorrupt) {
		return err
	}
	what, why := "an event can't be read", err
	if lost := (*event.LostError)(nil); errors.As(err, &lost) {
		what, why = lost.What, lost.Why
	}
	return &event.LostError{What: what, Next: at.Skipping(bucket, behind), Why: why}
}
