package router

import (
	"cmp"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/coordinator"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// How the events of a group reach a reply. The buckets are asked one after the other, until the page is full. They say
// which events it has; the session then reads these as any others. If there are none and the consumer waits, all
// buckets are watched (group_watch.go), and the first that has some is asked again. For slow rounds, see
// group_spread.go.

// groupRead is the part of a groupCall that EGREAD, EGROUP PARKED and EGROUP PENDING need.
type groupRead struct {
	bucket, left int                  // the one that is asked, and how many others are still to be
	asked        *coordinator.Request // what the read waits for from that one, if anything
	began        actor.Instant        // the last ask for which the read had no events yet
	skip         uint64               // listed events that are still to be left out
	number       uint64               // in the first bucket, those before it are left out, too
	numbered     bool                 // the page ends with a cursor
	more         bool                 // the list has events behind those that were dealt
	dealt        []event.Dealt        // those of a bucket together
	at, taken    int                  // how many of these were read, and have gone to the sink
	recall       coordinator.Recall
	failed       error // of a bucket

	empties  int            // buckets of the round that had no events
	peeks    *groupPeeks    // nil: there are none
	parallel *parallelDeals // nil: there are none

	watches      *groupWatches // nil: there are none
	keepsWatches bool          // they outlast the read
	deadline     actor.Instant // 0: none
	canceled     bool
}

const (
	// roundMax is after how long a consumer who has events stops asking bucket by bucket: their leases are running.
	roundMax = 50 * actor.Millisecond
	// silenceMax is after how long a consumer who has none takes those of any bucket that has some. It is no shorter, or
	// a bucket with a distant leader would never have its turn.
	silenceMax = replica.RoundTripMax
)

// firstCursor is the lowest FROM of EGROUP PARKED that names a bucket and a number in its list. Lower ones count the
// events to leave out, so they would skip some once earlier ones are discarded.
// JavaScript has exact numbers up to twice as much.
const firstCursor = 1 << 52

// isListing says whether a read only shows events, and leases none.
func (c *groupCall) isListing() bool {
	return c.req.Op == event.ListParked || c.req.Op == event.ListPending
}

func (r *Router) beginRead(env *actor.Env, c *groupCall) {
	if c.isListing() {
		first, buckets := 0, uint64(r.o.Buckets)
		c.skip, c.Next = c.From, c.From
		c.numbered = c.req.Op == event.ListParked && c.From >= firstCursor
		if c.numbered {
			c.skip = 0
			c.number = (c.From - firstCursor) / buckets
			first = int((c.From - firstCursor) % buckets)
		}
		r.beginRound(env, c, first, r.o.Buckets-first)
		return
	}
	r.groups.holds = true
	r.takeWatches(env, c)
	first := r.takeTurn(env, c)
	r.watchEmpty(env, c, first)
	r.beginRound(env, c, first, r.o.Buckets)
}

func (r *Router) beginRound(env *actor.Env, c *groupCall, first, buckets int) {
	c.bucket, c.left = first-1, buckets
	c.dealt, c.at = c.dealt[:0], 0
	c.empties, c.peeks = 0, nil
	c.parallel = nil
	r.continueRound(env, c)
}

// continueRound asks the next bucket that may have events. Behind the last one, it reads the events that were dealt.
func (r *Router) continueRound(env *actor.Env, c *groupCall) {
	if !r.nextBucket(env, c) {
		r.recallNext(env, c)
		return
	}
	r.peekAhead(env, c)
	r.askBucket(env, c)
}

// nextBucket moves a round to the next bucket that may have events, and reports whether there is one.
func (r *Router) nextBucket(env *actor.Env, c *groupCall) bool {
	for c.left > 0 {
		c.bucket, c.left = (c.bucket+1)%r.o.Buckets, c.left-1
		switch {
		case c.hasWatch(c.bucket):
		case c.isKnownEmpty(c.bucket):
			env.Hooks.Sometimes("router: empty bucket left out")
			r.noteEmpty(c, c.bucket, true)
		default:
			return true
		}
	}
	return false
}

func (r *Router) askBucket(env *actor.Env, c *groupCall) {
	ask := wire.GroupAsk{Op: wire.OpParked, Count: c.Limit - len(c.dealt), Skip: c.skip, Call: c.number}
	c.number = 0
	if len(c.dealt) == 0 {
		c.began = env.Now
	}
	switch c.req.Op {
	case event.ListPending:
		ask.Op = wire.OpPending
	case event.ReadGroup:
		ask.Op = wire.OpDeal
		ask.Consumer = c.req.Consumer
		ask.First = len(c.dealt) == 0
		ask.Bytes = min(c.req.Bytes, dealBytesMax)
	}
	c.asked = r.askCoordinator(env, c, c.bucket, ask, true)
	if c.roundEnd() != 0 {
		r.setTimer(env)
	}
}

// roundEnd returns when the session's timer must end a read's present wait; 0 for never. A read that has asked a bucket
// then turns to the others. A read whose watches outlast it has then reached the end of its BLOCK.
func (c *groupCall) roundEnd() actor.Instant {
	switch {
	case c.parallel.isWaiting():
		return c.parallel.end
	case c.asked == nil && c.isWatching() && c.keepsWatches:
		return c.deadline
	case c.asked == nil || c.asked.Op != wire.OpDeal || c.isWatching():
		return 0
	case len(c.dealt) == 0:
		return c.began + silenceMax
	}
	return c.began + roundMax
}

// endSlowRounds lets the reads go on whose rounds are over.
func (r *Router) endSlowRounds(env *actor.Env) {
	for _, c := range slices.Clone(r.groups.running()) {
		switch end := c.roundEnd(); {
		case end == 0 || end > env.Now:
		case c.parallel.isWaiting():
			r.abandonParallelAsks(env, c)
		case c.asked == nil: // BLOCK is over
			r.stopWatching(env, c)
			r.endRead(env, c)
		case len(c.dealt) == 0:
			env.Hooks.Sometimes("router: others watched beside a silent coordinator")
			r.watchAll(env, c, c.bucket)
		default:
			env.Hooks.Sometimes("router: slow coordinator left out")
			r.endSlowRound(env, c)
		}
	}
}

// dealBytesMax is how many bytes of transactions a session reads at a time for one reply.
const dealBytesMax = 8 << 20

// coordinatorAnswered takes the answer of a bucket that a read has asked.
func (r *Router) coordinatorAnswered(env *actor.Env, c *groupCall, e *coordinator.Request) {
	if e.Answer.Err == nil {
		delete(r.groups.silent, e.Bucket)
	}
	if c.parallel.waitsFor(e) {
		r.takeParallelAnswer(env, c, e)
		return
	}
	if e != c.asked {
		r.giveBack(env, e.Group, e.Answer.Dealt)
		return
	}
	if c.isWatching() {
		r.stopWatching(env, c)
	}
	r.takeAnswer(env, c, e)
}

// takeAnswer goes on with a read after the answer that it has waited for.
func (r *Router) takeAnswer(env *actor.Env, c *groupCall, e *coordinator.Request) {
	a := &e.Answer
	c.asked = nil
	switch {
	case a.Gone && !c.fresh: // there may be another one of its name
		r.findAndUseGroup(env, c)
		return
	case a.Gone:
		r.finishGroupCall(env, c, noGroup(c.def.Name))
		return
	case a.Err != nil && c.isListing():
		r.finishGroupCall(env, c, a.Err)
		return
	case a.Err != nil:
		c.failed = a.Err
	}
	r.noteEmpty(c, e.Bucket, a.Err == nil && len(a.Dealt) == 0)
	c.dealt = append(c.dealt, a.Dealt...)
	switch {
	case c.isListing():
		c.more = a.Count > c.skip+uint64(len(a.Dealt))
		if c.more {
			c.left = 0
		}
		c.skip -= min(c.skip, a.Count)
		c.numbered = c.req.Op == event.ListParked
	case a.Alone:
		for i := range c.dealt {
			c.dealt[i].Suspect = c.req.MarksSuspects
		}
		c.left = 0
		r.keepTurn(env, c)
	case len(c.dealt) >= c.Limit:
		c.left = 0
	case c.isRoundOver(env):
		r.endSlowRound(env, c)
		return
	}
	r.continueRound(env, c)
}

// isRoundOver reports whether a read has events, and has spent roundMax on asking for more.
func (c *groupCall) isRoundOver(env *actor.Env) bool {
	return len(c.dealt) > 0 && (env.Now-c.began >= roundMax || env.Hooks.Buggify("router/short-round"))
}

func (c *groupCall) mayWait(r *Router, env *actor.Env) bool {
	canceled := c.canceled || r.waitsCanceled
	hasTime := c.deadline == 0 || env.Now < c.deadline
	return c.Wait && !canceled && hasTime
}

// recallNext asks where the next events are that were dealt. Behind the last, it ends the read or lets it wait.
func (r *Router) recallNext(env *actor.Env, c *groupCall) {
	rest := c.dealt[c.at:]
	switch {
	case len(rest) > 0:
		b := r.Bucket(rest[0].Partition)
		n := slices.IndexFunc(rest, func(d event.Dealt) bool { return r.Bucket(d.Partition) != b })
		shareBytes := c.parallel != nil && c.at >= c.parallel.from // the buckets have shared one dealBytesMax
		if n > 0 && !shareBytes {
			rest = rest[:n]
		}
		c.recall.Buckets, c.recall.Refs = r.o.Buckets, coordinator.RefsOf(nil, rest)
		c.recall.Ask(env, c)
	case c.taken > 0 || c.failed != nil:
		r.endRead(env, c)
	case len(c.dealt) > 0 && c.req.Op == event.ReadGroup: // all were trimmed
		r.beginRead(env, c)
	case c.mayWait(r, env):
		r.watchAll(env, c, -1)
	default:
		r.endRead(env, c)
	}
}

// lookedUp takes an answer to that, and reads the events once all are there.
func (c *groupCall) lookedUp(r *Router, env *actor.Env, _ *replica.Lookup) *event.Query {
	if !c.recall.Answered() {
		return nil
	}
	full := false
	var trimmed []event.Dealt
	var refused error
	r.beginReading()
	defer r.endReading()
	err := c.recall.Read(env, &r.cursor, func(ev group.Event) bool {
		d := &c.req.Dealt
		*d = c.dealt[c.at]
		if c.isListing() {
			d.Group, d.CRC = c.def.ID, ev.Place.CRC
			if ev.Fate != event.Kept {
				d.Reason = "" // it may not have been stored yet, or was read before the deletion
			}
		}
		if ev.Fate == event.Trimmed {
			trimmed = append(trimmed, *d)
		} else if err := streamRefusal(c.def, c.req.Refusal, ev.Stream); err != nil {
			if !c.isListing() { // a list only leaves the event out
				refused = err
				return false
			}
		} else {
			full = !c.Sink.Event(ev.Event)
			if full {
				return false
			}
			c.taken++
		}
		r.meter.Read(ev.Event)
		c.at++
		return true
	})
	if c.req.Op == event.ReadGroup {
		r.sendDealt(env, wire.OpPass, c.def.ID, trimmed)
	}
	if err = cmp.Or(err, refused); err != nil {
		c.failed = err
	}
	if full || err != nil {
		r.endRead(env, c)
	} else {
		r.recallNext(env, c)
	}
	r.beginGroupCall(env)
	return nil
}

// endRead gives back what the reply does not have. An error counts only if there is no event.
func (r *Router) endRead(env *actor.Env, c *groupCall) {
	if c.req.Again {
		r.finishGroupCall(env, c, nil)
		return
	}
	if c.isListing() {
		c.Next = c.From + uint64(c.at)
		c.More = c.more || c.at < len(c.dealt)
		if c.at > 0 && c.numbered && c.dealt[c.at-1].Number > 0 {
			last := &c.dealt[c.at-1]
			c.Next = firstCursor + last.Number*uint64(r.o.Buckets) + uint64(r.Bucket(last.Partition))
		}
	} else {
		r.giveBack(env, c.def.ID, c.dealt[c.at:])
	}
	if c.taken > 0 {
		c.failed = nil
	}
	r.finishGroupCall(env, c, c.failed)
}

// giveBack returns events that no consumer has got.
func (r *Router) giveBack(env *actor.Env, id uint32, rest []event.Dealt) {
	if len(rest) > 0 {
		env.Hooks.Sometimes("router: dealt events given back")
	}
	r.sendDealt(env, wire.OpReturn, id, rest)
}

// sendDealt sends the receipts of some events to their coordinators, and wants no answers.
func (r *Router) sendDealt(env *actor.Env, op wire.GroupOp, id uint32, rest []event.Dealt) {
	for len(rest) > 0 {
		b := r.Bucket(rest[0].Partition)
		e := &coordinator.Request{GroupAsk: wire.GroupAsk{Op: op, Group: id}, Bucket: int(b)}
		for ; len(rest) > 0 && r.Bucket(rest[0].Partition) == b; rest = rest[1:] {
			e.Receipts = append(e.Receipts, rest[0].Receipt)
		}
		sendAsk(env, e)
	}
}

// cancelGroupReads ends the waits for events of groups, or lets them not begin.
func (r *Router) cancelGroupReads(env *actor.Env) {
	for _, c := range slices.Clone(r.groups.running()) {
		c.canceled = true
		if c.isWatching() && c.asked == nil {
			r.stopWatching(env, c)
			r.endRead(env, c)
		}
	}
}
