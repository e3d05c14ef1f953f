package replica

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/replica/internal/retention"
	"sierradb/vfs"
)

// Appends and heartbeats wait while a replica looks for the events of readers. So a lookup or a fetch never waits for
// the disk, and those of one turn have a budget of reads (rule S32). A request that can't be answered now is postponed,
// and is repeated later. Its read index stays valid.
//
//	   no budget left          a read is cold          there is room for a load
//	------------------> due ----------------> cold --------------------------> loading
//	                     ^                                                        |
//	                     +--------------------------------------------------------+
//
// A load only fills the page cache: it keeps no bytes, and reports no error. So the code that replaces files need not
// know of loads. Running the lookup itself on another goroutine would need a lock around the index. In return, a lookup
// is repeated for each cold block that leads to another one. The lookups that an append needs still wait for the disk,
// up to a limit of their own.

const (
	// TurnLookupReads is after how many reads of one turn no further lookup or fetch begins.
	TurnLookupReads = 256
	// ColdReadWeight is for how many reads a cold one counts, because the system sends it to the disk before it says so.
	ColdReadWeight = 32
	// loadsMax is how many loads of a replica are under way. The other requests can still be dropped without one.
	loadsMax = 64
	// loadTicks is for how long the disk may end no load until the requests that wait for it are refused.
	loadTicks = int(10 * actor.Second / tickEvery)
)

// Abandon tells a replica that probably nobody waits for the lookups of the sender any more, or for the one *Lookup
// that Body names. They are still answered, perhaps with a refusal. A gateway also takes it for an *event.Append of the
// embedding program.
const Abandon actor.Kind = 52

// postponedRead is a lookup that has its read index, or the fetch of a subscriber.
type postponedRead struct {
	request
	subscriber *feed.Subscriber // nil for a lookup; the feed keeps the fetch
	attempt    vfs.Attempt
	number     uint64           // in the order of arrival
	followers  []*postponedRead // later requests of its sender that wait for its answer: see mustFollow
	isOver     bool             // it is answered or dropped, although a list may still have it
}

// postponedReads has the postponed reads of a replica.
type postponedReads struct {
	due, cold, loading []*postponedRead
	bySender           map[actor.ID][]*postponedRead // all that are not over, in order
	arrivals           uint64

	spent       int // of TurnLookupReads
	silentTicks int // since a load has ended

	fresh    postponedRead // memory for a request that is tried on arrival
	attempt  *vfs.Attempt  // of the request that is being tried; else nil
	attempts uint64        // so far
	next     []uint64      // scratch of tryLookup
}

func (w *postponedReads) isEmpty() bool { return len(w.due)+len(w.cold)+len(w.loading) == 0 }

// each shows visit the requests that wait. visit may end them.
func (w *postponedReads) each(visit func(*postponedRead)) {
	for _, list := range [...][]*postponedRead{w.loading, w.cold, w.due} {
		for _, p := range list {
			p.each(visit)
		}
	}
}

func (p *postponedRead) each(visit func(*postponedRead)) {
	for _, follower := range p.followers {
		follower.each(visit)
	}
	if !p.isOver {
		visit(p)
	}
}

// end notes that a request is answered or dropped.
func (w *postponedReads) end(p *postponedRead) {
	p.isOver = true
	w.bySender[p.from] = slices.DeleteFunc(w.bySender[p.from], func(o *postponedRead) bool { return o == p })
	if len(w.bySender[p.from]) == 0 {
		delete(w.bySender, p.from)
	}
	w.due = append(w.due, p.followers...)
	p.followers = nil
}

// mustFollow says whether a request must be answered after an earlier one of its sender. A read index vouches for the
// fetches before it. A session would have to repeat the lookups that overtake each other, except those of ids.
func (p *postponedRead) mustFollow(earlier *postponedRead) bool {
	switch {
	case p.lookup.Kind == ReadIndex:
		return earlier.subscriber != nil
	case earlier.lookup == nil || earlier.lookup.Kind == ReadIndex:
		return false
	}
	return p.lookup.Kind != event.GetEvent || earlier.lookup.Kind != event.GetEvent
}

// awaitedBy returns the last postponed request that another one must follow, or nil. Only a session has a pipeline.
func (w *postponedReads) awaitedBy(p *postponedRead) *postponedRead {
	if p.lookup == nil || p.lookup.Kind != ReadIndex && p.from.Role != actor.Session {
		return nil
	}
	for _, earlier := range slices.Backward(w.bySender[p.from]) {
		if earlier.number < p.number && p.mustFollow(earlier) {
			return earlier
		}
	}
	return nil
}

// put adds a request to the list in which it has to wait.
func (w *postponedReads) put(p *postponedRead) {
	switch earlier := w.awaitedBy(p); {
	case earlier != nil:
		earlier.followers = append(earlier.followers, p)
	case p.attempt.Misses() > 0:
		w.cold = append(w.cold, p)
	default:
		w.due = append(w.due, p)
	}
}

func (w *postponedReads) hasBudget() bool { return w.spent < TurnLookupReads }

// isWarm says whether the request that is being tried has had no cold read so far.
func (w *postponedReads) isWarm() bool { return w.attempt == nil || w.attempt.Misses() == 0 }

func takeFirst(list *[]*postponedRead) *postponedRead {
	p := (*list)[0]
	(*list)[0] = nil
	*list = (*list)[1:]
	return p
}

// Attempt returns a number for the attempt at a lookup or a fetch that the replica is making right now, or 0.
func (r *Replica) Attempt() uint64 {
	if r.postponed.attempt == nil {
		return 0
	}
	return r.postponed.attempts
}

// serveRead answers a lookup, or the fetch that the feed keeps for a subscriber, or postpones that.
func (r *Replica) serveRead(env *actor.Env, q request, subscriber *feed.Subscriber) {
	w := &r.postponed
	w.arrivals++
	w.fresh = postponedRead{request: q, subscriber: subscriber, number: w.arrivals}
	mayBegin := len(w.due) == 0 && w.hasBudget() || q.lookup != nil && q.lookup.Kind == ReadIndex
	if subscriber != nil && env.Hooks.Buggify("replica/postpone-fetch") {
		mayBegin, w.spent = false, TurnLookupReads
	}
	if !mayBegin || !r.tryRead(env, &w.fresh) {
		p := new(w.fresh)
		w.put(p)
		w.bySender[q.from] = append(w.bySender[q.from], p)
	}
	w.fresh = postponedRead{}
}

// tryRead makes one attempt at a request, and reports whether the request is done.
func (r *Replica) tryRead(env *actor.Env, p *postponedRead) (isDone bool) {
	w := &r.postponed
	if w.awaitedBy(p) != nil {
		env.Hooks.Sometimes("replica: a lookup waits for an earlier read")
		return false
	}
	if p.lookup != nil && !r.sortStreamsFor(env, p.lookup) {
		return false
	}
	p.attempt.Reads = 0
	w.attempts++
	r.useAttempt(&p.attempt)
	if p.subscriber != nil {
		isDone = r.feed.Resume(env, p.subscriber)
	} else {
		isDone = r.tryLookup(env, p.from, p.lookup)
	}
	r.useAttempt(nil)
	w.spent += p.attempt.Reads + (ColdReadWeight-1)*p.attempt.Misses()
	if isDone && p.lookup != nil {
		r.answerLookup(env, p.request)
	}
	return isDone
}

func (r *Replica) useAttempt(a *vfs.Attempt) {
	r.postponed.attempt = a
	r.log.UseAttempt(a)
}

// noteCorruption takes corruption that the feed has found. The search for its extent is not repeated, so it waits for
// the disk.
func (r *Replica) noteCorruption(env *actor.Env, found error) {
	defer r.useAttempt(r.postponed.attempt)
	r.useAttempt(nil)
	r.repairer.NoteCorruption(env, found)
}

// sortStreamsFor goes on with sorting the streams if a lookup lists them, and reports whether the lookup may begin. The
// first sort can take several turns.
func (r *Replica) sortStreamsFor(env *actor.Env, l *Lookup) bool {
	if l.Kind != event.ListStreams && l.Kind != CountExcess {
		return true
	}
	n := retention.SortAtOnce
	if env.Hooks.Buggify("replica/sort-few-streams") {
		n = 1
	}
	if r.log.SortStreams(n) {
		return true
	}
	env.Hooks.Sometimes("replica: streams sorted in steps")
	r.postponed.spent = TurnLookupReads
	return false
}

// tryLookup fills in the answer to a lookup. If a read was cold, it takes the answer back, and returns false. The error
// of the answer does not tell, because several steps of a lookup go on after a failed read. It also returns false if
// the lookup has paused: see lookup_steps.go.
func (r *Replica) tryLookup(env *actor.Env, from actor.ID, l *Lookup) bool {
	if l.progress.subscriber != nil {
		r.addSources(env, l)
		return !l.progress.isPaused
	}
	w := &r.postponed
	asked, lost := l.Subscription, l.Lost
	w.next = append(w.next[:0], l.Next...)
	var behind event.Place
	if l.Behind != nil {
		behind = *l.Behind
	}
	r.lookUp(env, from, l)
	if w.attempt.Misses() == 0 {
		return !l.progress.isPaused
	}
	if l.Subscriber != nil {
		r.feed.Unsubscribe(l.Subscriber)
		l.Subscriber = nil
	}
	l.Release()
	l.Err, l.EndLost = nil, nil
	l.Subscription, l.Lost = asked, lost
	copy(l.Next, w.next)
	if l.Behind != nil {
		*l.Behind = behind
	}
	if l.Fetch != nil {
		l.Fetch.DropAnswer()
	}
	return false
}

// servePostponed ends a turn: it repeats requests as far as the budget goes, and starts the loads of the cold ones.
func (r *Replica) servePostponed(env *actor.Env) {
	w := &r.postponed
	if why := r.whyNoReads(); why != nil { // a replica that has moved away gets no further turn
		r.refusePostponed(env, why)
	}
	for len(w.due) > 0 && w.hasBudget() {
		switch p := takeFirst(&w.due); {
		case p.isOver:
		case r.tryRead(env, p):
			w.end(p)
		default:
			w.put(p)
		}
	}
	for len(w.cold) > 0 && len(w.loading) < loadsMax {
		if p := takeFirst(&w.cold); !p.isOver {
			env.Hooks.Sometimes("replica: cold lookup postponed")
			w.loading = append(w.loading, p)
			env.Out.Loads = append(env.Out.Loads, actor.Load{Attempt: &p.attempt, Body: p})
		}
	}
	if len(w.due) > 0 {
		r.scheduleResume(env)
	}
	w.spent = 0
}

// loaded takes the end of a load, which may also be that of an earlier replica of the bucket.
func (w *postponedReads) loaded(p *postponedRead) {
	if i := slices.Index(w.loading, p); i >= 0 {
		w.loading = slices.Delete(w.loading, i, i+1)
		w.due = append(w.due, p)
		w.silentTicks = 0
	}
}

// hungFor returns for how long the disk has ended no load, once that is too long for a busy one; else 0.
func (w *postponedReads) hungFor() actor.Instant {
	if w.silentTicks < loadTicks/2 {
		return 0
	}
	return actor.Instant(w.silentTicks) * tickEvery
}

// tickPostponed refuses the requests that wait for a disk that hangs.
func (r *Replica) tickPostponed(env *actor.Env) {
	w := &r.postponed
	if len(w.loading) == 0 {
		return
	}
	w.silentTicks++
	if w.silentTicks%loadTicks == 0 {
		r.refusePostponed(env, fmt.Errorf("bucket %d: %w on this node, whose disk does not answer reads",
			r.o.Bucket, event.ErrUnavailable))
	}
}

func (r *Replica) refusePostponed(env *actor.Env, why error) {
	w := &r.postponed
	w.each(func(p *postponedRead) {
		if p.subscriber != nil {
			p.subscriber.RefusePostponed(env, why)
		} else {
			r.dropProgress(p.lookup)
			r.refuse(env, p.request, why)
		}
		w.end(p)
	})
	w.due, w.cold = nil, nil
}

// abandon refuses the postponed lookups of a sender, or only one of them, if lookups have to wait for room for their
// loads. Otherwise they delay nobody, and a client that has closed only its sending side gets its answers.
func (r *Replica) abandon(env *actor.Env, from actor.ID, only *Lookup) {
	w := &r.postponed
	w.cold = slices.DeleteFunc(w.cold, func(p *postponedRead) bool { return p.isOver })
	if len(w.cold)+len(w.loading) <= loadsMax {
		return
	}
	var refused []*postponedRead
	for _, p := range w.bySender[from] {
		if p.lookup != nil && (only == nil || p.lookup == only) && p.lookup.Kind != ReadIndex {
			refused = append(refused, p)
		}
	}
	for _, p := range refused {
		r.dropProgress(p.lookup)
		p.lookup.Err = fmt.Errorf("bucket %d: %w: the read waited for a busy disk, and the client has closed its side "+
			"of the connection: close it after the last reply", r.o.Bucket, event.ErrUnavailable)
		env.Tell(from, actor.Event{Kind: LookupReply, Body: p.lookup})
		w.end(p)
	}
}

// dropSession drops the requests of a session that is gone.
func (w *postponedReads) dropSession(session actor.ID) {
	for _, p := range w.bySender[session] {
		p.isOver, p.followers = true, nil
	}
	delete(w.bySender, session)
}
