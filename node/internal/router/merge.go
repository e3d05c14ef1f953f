package router

import (
	"errors"
	"math"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// A subscription merges its buckets by rank: the transaction with the lowest tick comes first (contract D13). A cause
// has a lower tick than its effect, and was committed before the effect was sent. So an event may go once each other
// bucket either shows its next event, or has had none at some moment after this event was committed. No bucket has to
// promise anything about the future. check.go finds out what idle buckets have.

// restRank is the rank of the rest of a transaction that the reader has begun: nothing comes before it.
const restRank segment.Rank = math.MinInt64

// mergeState is what a merge knows of the next event of a cursor. Its ticks are those of this node's clock.
type mergeState struct {
	ranked   bool // rank and passable are those of the next event
	passable bool // that event is a whole transaction, and not for the sink
	asking   bool // a check is on its way
	covered  bool // the fetch from before that check is still with the replica
	due      bool // the cursor is in mergeOrder.due

	rankedAt int32 // with ranked: its index in mergeOrder.ranked

	rank    segment.Rank
	last    deletion.Mark // of the frame from which the last event was delivered
	seen    int64         // a tick by which the frames up to seenTo were committed
	seenTo  deletion.Mark
	cleared int64 // with caughtUp: the cursor has fetched all that was committed before this tick
}

// merge is one run of [Router.pump].
type merge struct {
	r       *Router
	env     *actor.Env
	sub     *subscription
	readers *readerSet   // nil until an event is read
	check   *sharedCheck // that othersAreClear is putting together, if any

	readLargeFrame bool // through the cursor of the session
}

// pump delivers the events that are here and asks for more, as far as the sink takes them and no earlier event may be
// missing.
func (r *Router) pump(env *actor.Env, sub *subscription) {
	sub.withheld = 0
	hasEvents := false
	for _, c := range sub.due {
		if !r.refill(env, c) {
			return
		}
		hasEvents = hasEvents || c.remaining() > 0
	}
	if !hasEvents && len(sub.ranked) == 0 {
		sub.dropDue(len(sub.due))
		return
	}
	if sub.Sink.Room() == 0 {
		return
	}
	m := merge{r: r, env: env, sub: sub}
	for m.step() {
	}
	m.giveBack()
}

// step delivers the next event. It returns false if the merge has to wait, or has ended.
func (m *merge) step() bool {
	c, allShow := m.first()
	switch {
	case c == nil:
		return false
	case !allShow && !m.mayGo(c):
		return m.withhold()
	case c.dropped && m.sub.page.endsEarly(m.env.Now):
		return false
	case c.dropped:
		return m.r.fetchDropped(m.env, c) && m.withhold()
	case c.remaining() == 0: // its events are being fetched again
		return m.withhold()
	case c.isStale(m.env.Now):
		m.r.refetchStale(m.env, m.sub)
		return m.withhold()
	}
	h := m.readerOf(c)
	if h.ev == nil {
		rank, passable := c.rank, c.passable
		if err := m.look(c, true); err != nil {
			return m.fail(c, err)
		}
		if c.rank != rank || passable && !c.passable { // it was deleted since, or its rank was misread
			h.ev = nil
			return true
		}
	}
	return m.deliver(c, h) && m.moveOn(c)
}

// moveOn brings a cursor to its next event after a delivery. It returns false if the merge has to end. Within a fetch,
// the cursor stays in the heap, and only gets a new rank.
func (m *merge) moveOn(c *bucketCursor) bool {
	remaining := c.remaining()
	if remaining == 0 || c.needsFetch(m.r, remaining) {
		c.unrank()
		c.markDue()
		return m.r.refill(m.env, c)
	}
	if err := m.look(c, false); err != nil {
		c.unrank()
		c.markDue()
		return m.fail(c, err)
	}
	return true
}

// first returns the cursor whose next event has the lowest rank, and whether all cursors show their next event. It
// returns nil if none does, or if one can't be read.
func (m *merge) first() (first *bucketCursor, allShow bool) {
	sub := m.sub
	prefetched := 0 // index in sub.due
	for i, c := range sub.due {
		if c.ranked || c.remaining() == 0 {
			continue
		}
		if err := m.look(c, false); err != nil {
			sub.dropDue(i)
			return nil, m.fail(c, err)
		}
		if i >= prefetched && i+1 < len(sub.due) && m.readerOf(c).HasWaited() {
			prefetched = min(i+1+vfs.PrefetchMax, len(sub.due))
			m.prefetch(m.readerOf(c), sub.due[i+1:prefetched])
		}
	}
	sub.dropDue(len(sub.due))
	if len(sub.ranked) == 0 {
		return nil, false
	}
	return sub.ranked[0], len(sub.ranked) == len(sub.cursors)
}

// mayGo reports whether the next event of a cursor may go although some buckets show none. The beginning of a
// transaction waits even if it is not for the sink, because the rest does not wait.
func (m *merge) mayGo(c *bucketCursor) bool {
	if p := m.sub.page; p != nil && p.Room() == 1 {
		return true // the event only shows that there are more
	}
	return c.rank == restRank || c.passable || m.othersAreClear(c)
}

// withhold notes how many events wait for the answer of a bucket, and returns false.
func (m *merge) withhold() bool {
	for _, c := range m.sub.ranked {
		m.sub.withheld += int32(c.remaining())
		if c.ahead != nil {
			m.sub.withheld += int32(len(c.ahead.Events))
		}
	}
	return false
}

// Withheld tells the runner how many events of other buckets an answer for this cursor may release.
func (c *bucketCursor) Withheld() int { return int(c.sub.withheld) }

// look reads the next event of a cursor, and notes its rank. Of a large frame it reads only the rank, unless whole is
// set.
func (m *merge) look(c *bucketCursor, whole bool) error {
	h := m.readerOf(c)
	f := &c.fetch.Events[c.delivered]
	frame := deletion.MarkOf(f.Position.Place(0))
	rank, err := m.read(c, h, whole)
	if err != nil {
		return err
	}
	if source := c.source(f.Source); h.ev != nil && !m.sub.Sources[source].Has(h.ev, m.sub.Next[source]+f.Skipped) {
		return f.Position.Misplaced()
	}
	if !whole && frame == h.large { // it was read since its head was in doubt, and the next large frame takes its memory
		h.ev = nil
	}
	c.noteRank(rank, frame, deletion.MarkOf(c.fetch.Events[len(c.fetch.Events)-1].Position.Place(0)), c.fetch.Seen)
	c.passable = h.ev != nil && !m.sub.wants(h.ev) && h.ev.ID == h.ev.Transaction
	return nil
}

// noteRank notes the rank of the frame that has the next event. The frames up to the one named last were committed by
// the tick seen.
// A frame before the last one (see deliver) must not let another bucket in before the rest of that.
func (c *bucketCursor) noteRank(rank segment.Rank, frame, last deletion.Mark, seen int64) {
	if frame <= c.last {
		rank = restRank
	}
	if frame > c.seenTo { // else the frame was fetched before, and the checks since then count
		c.seen, c.seenTo = seen, last
	}
	c.setRank(rank)
}

// fail deals with an event that can't be read, and returns false.
func (m *merge) fail(c *bucketCursor, err error) bool {
	switch {
	case err == segment.ErrNoRoom:
	case errors.Is(err, vfs.ErrClosed):
		m.r.reopen(m.env, c)
	default:
		replica.ReportUnreadable(m.env, c.bucket, err)
		m.r.end(m.env, c, err, m.r.behindFrame(c.fetch.Events[c.delivered].Position))
	}
	return false
}

// deliver offers the event that h has read for a cursor. It returns false if the sink has no room.
func (m *merge) deliver(c *bucketCursor, h *reader) bool {
	sub, f := m.sub, &c.fetch.Events[c.delivered]
	source := c.source(f.Source)
	behind := f.Position.Place(h.crc)
	isReported := false
	if h.ev.Fate == event.Trimmed {
		var err error
		if isReported, err = sub.reports(c, h, behind); err != nil {
			return m.fail(c, err)
		}
	}
	var before event.Place
	// The number of a source stays before the events that were skipped. After a new subscription from those numbers,
	// another replica may send such events, which stand before the position.
	if at := sub.Behind; at != nil {
		before = at.Places[c.bucket]
		if sub.filter == nil || behind.Compare(before) > 0 {
			at.Places[c.bucket] = behind
		} else {
			m.env.Hooks.Sometimes("subscription: skipped event comes after all")
			if p := sub.page; p != nil {
				// A page that ended for such events alone would say that there are more, with the same position.
				defer func(passed int) { p.passed = passed }(p.passed)
			}
		}
	}
	if !m.r.offer(m.env, sub, source, h.ev, h.encodings) {
		if at := sub.Behind; at != nil {
			at.Places[c.bucket] = before
		}
		return false
	}
	if isReported {
		sub.page.reportTrimmed(m.env, h.ev)
	}
	m.r.meter.Read(h.ev)
	m.r.meter.Searched(int(f.Lookups))
	sub.Next[source] += f.Skipped + 1
	if sub.page != nil {
		sub.page.passed += lookupBytes * int(f.Lookups)
	}
	if f.Skipped > 0 {
		m.env.Hooks.Sometimes("subscription: events skipped by the index")
	}
	c.passEnds(m.r, m.env)
	c.delivered++
	c.last = max(c.last, deletion.MarkOf(behind))
	h.ev = nil
	return true
}
