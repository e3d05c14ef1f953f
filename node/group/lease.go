package group

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// Demand is what a consumer asks for.
type Demand struct {
	Holder   uint64 // its connection
	Consumer string
	Count    int
	Bytes    int  // with First, one event may exceed them
	First    bool // its reply has no events of other buckets
}

// Deal hands out events, those of the oldest streams first. alone says that the consumer must not get others with them,
// see isSingle.
func (g *Group) Deal(w Demand, now actor.Instant) (dealt []event.Dealt, alone bool) {
	g.o.Lease++
	if g.o.Lease == 0 {
		g.o.Lease++
	}
	var given []*item
	inOrder := true
	for !alone && g.ready.Len() > 0 {
		s := g.ready[0].stream
		for _, it := range s.items {
			n, size, single := len(given), it.size, g.isSingle(it)
			if n > 0 && it.follows(given[n-1]) {
				size = 0
			}
			if alone || n == w.Count || it.notBefore != 0 || (n > 0 || !w.First) && (single || size > w.Bytes) {
				break
			}
			given, w.Bytes, alone, inOrder = append(given, it), w.Bytes-size, single, inOrder && !it.replayed
			it.tries, it.dealt = it.tries+1, true
			s.out++
			g.touch(it.place)
		}
		if s.out == 0 {
			break
		}
		s.lease, s.holder, s.consumer, s.due, s.spared = g.o.Lease, w.Holder, w.Consumer, now+g.o.Timeout, false
		s.renewed = now
		g.put(s)
	}
	if inOrder { // they are read faster so
		slices.SortFunc(given, func(a, b *item) int { return a.place.Compare(b.place) })
	}
	dealt = make([]event.Dealt, len(given))
	for i, it := range given {
		dealt[i].Receipt = event.Receipt{Ref: it.Ref, Group: g.o.ID, CRC: it.place.CRC, Lease: g.o.Lease}
		dealt[i].Tries = it.tries
	}
	return dealt, alone
}

// isSingle says whether an event has its next try by itself. Any event of a reply may be the one that kills consumers,
// and then all others fail with it: so that must not happen to an event twice, nor in its last try.
func (g *Group) isSingle(it *item) bool { return it.suspect || it.tries > 0 && it.tries+1 >= g.o.Tries }

// follows says whether an event comes right behind another one of its transaction, so that both are read at once.
func (it *item) follows(o *item) bool {
	return it.place.Segment == o.place.Segment && it.place.Offset == o.place.Offset && it.place.Item == o.place.Item+1
}

// find returns the open event of a receipt and its index in its queue, or nil. current says that the consumer who got
// the receipt still has it; else the receipt is late.
func (g *Group) find(r event.Receipt) (it *item, at int, current bool) {
	it = g.open[r.Ref]
	if it == nil || r.Group != g.o.ID || r.CRC != it.place.CRC {
		return nil, 0, false
	}
	s := it.stream
	at = slices.Index(s.items, it)
	return it, at, at < s.out && r.Lease == s.lease
}

// Extend lets the lease of an event's stream begin again. It returns false if the consumer has the event no more.
func (g *Group) Extend(r event.Receipt, now actor.Instant) bool {
	it, _, current := g.find(r)
	if current {
		it.stream.due = now + g.o.Timeout
		it.stream.renewed = now
		g.put(it.stream)
	}
	return current
}

// Ack notes that an event is done, and returns how many are done by that. The lease of its stream begins again. A late
// receipt counts for its own event only: nobody knows any more what came with it, and whether that has failed.
func (g *Group) Ack(r event.Receipt, now actor.Instant) (done int) {
	it, at, current := g.find(r)
	if it == nil {
		return 0
	}
	s := it.stream
	switch {
	case current:
		for range at + 1 {
			g.finish(s.items[0])
			if !s.items[0].done {
				done++
			}
			s.items[0], s.items, s.out = nil, s.items[1:], s.out-1
		}
		s.due = now + g.o.Timeout
		s.renewed = now
	case it.done:
		return 0
	case at < s.out: // the stream stays with the consumer who is at work on it
		it.done = true
		g.passed(it)
		return 1
	default:
		g.finish(it)
		s.items, done = slices.Delete(s.items, at, at+1), 1
	}
	g.put(s)
	return done
}

// Fail takes an event back, with the later ones of its stream. It comes again from a time on, 0 for at once, unless
// it has had its tries or park is set. A late receipt counts if nobody else has the event. Only a parked event
// keeps the reason; an open one gets it by [Group.Explain].
func (g *Group) Fail(r event.Receipt, again actor.Instant, park bool, reason string) bool {
	it, at, current := g.find(r)
	if it == nil || !current && at < it.stream.out {
		return false
	}
	failed := !it.done
	it.notBefore, it.suspect = again, false
	g.noteFailure(it, event.Failed)
	g.touch(it.place)
	if current {
		g.takeBack(it.stream, at, at+1)
	}
	if failed && (park || current && it.tries >= g.o.Tries) {
		g.park(it, event.Failed, reason)
	}
	g.put(it.stream)
	return failed
}

// Return takes back an event that its consumer has not tried, with the later ones of its stream.
func (g *Group) Return(r event.Receipt) {
	if it, at, current := g.find(r); current {
		g.takeBack(it.stream, at, at)
		g.put(it.stream)
	}
}

// Postpone is Return for an event that must not come again before a time.
func (g *Group) Postpone(r event.Receipt, until actor.Instant) {
	if it, _, current := g.find(r); current && !it.done {
		it.notBefore = until
		it.stream.waitEnd = until
		it.suspect = false
	}
	g.Return(r)
}

// Pass notes that an event that was handed out is trimmed, so that its consumer does not get it.
func (g *Group) Pass(r event.Receipt) {
	if it, at, current := g.find(r); it != nil && (current || at >= it.stream.out) {
		s := it.stream
		if !it.done {
			g.missed++
		}
		g.finish(it)
		if current {
			s.out--
		}
		s.items = slices.Delete(s.items, at, at+1)
		g.put(s)
	}
}

// takeBack ends the lease of the items of a stream from an index on. Those from untried on get their try back: their
// turn had not come.
func (g *Group) takeBack(s *stream, from, untried int) {
	for _, it := range s.items[untried:s.out] {
		it.tries--
	}
	for i := s.out - 1; i >= from; i-- {
		if it := s.items[i]; it.done {
			g.finish(it)
			s.items = slices.Delete(s.items, i, i+1)
		}
	}
	s.out, g.changed = from, true
}

// lose takes back a stream whose consumer has said nothing.
func (g *Group) lose(s *stream, cause event.Cause) {
	if s.spared {
		g.takeBack(s, 0, 0)
		g.put(s)
		return
	}
	first := s.items[0]
	g.noteFailure(first, cause)
	for _, it := range s.items[:s.out] {
		it.suspect = true
	}
	g.takeBack(s, 0, 1)
	if !first.done && first.tries >= g.o.Tries {
		g.park(first, cause, "")
	}
	g.put(s)
}

// Leave takes back all that a connection has.
func (g *Group) Leave(holder uint64) {
	for _, e := range slices.Clone(g.held) {
		if e.holder == holder {
			g.lose(e.stream, event.Disconnected)
		}
	}
}

// Spare notes that a node has closed a connection because it stops. The consumer may be at work, and answer through
// another node, so its leases go on. If it does not, that is no failure of the events.
func (g *Group) Spare(holder uint64) {
	for _, e := range g.held {
		e.spared = e.spared || e.holder == holder
	}
}

// Expire ends the leases and delays whose time is up.
func (g *Group) Expire(now actor.Instant) {
	for g.held.Len() > 0 && g.held[0].due <= now {
		g.lose(g.held[0].stream, event.TimedOut)
	}
	for g.delayed.Len() > 0 && g.delayed[0].due <= now {
		s := g.delayed[0].stream
		s.items[0].notBefore = 0
		g.put(s)
	}
}

// IsMostlyDelayed says whether more streams are delayed than leased.
func (g *Group) IsMostlyDelayed() bool { return g.delayed.Len() > g.held.Len() }

// Idle says whether no lease runs.
func (g *Group) Idle() bool { return g.held.Len() == 0 }
