package group

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// This file hands out events under leases, and takes their acknowledgements. failure.go has the other ends of a lease.

// Demand is what a consumer asks for.
type Demand struct {
	Holder   uint64 // the consumer's connection
	Consumer string
	Count    int
	Bytes    int  // with First, one event may exceed this limit
	First    bool // the consumer's reply has no events of other buckets yet
}

// Deal hands out events, beginning with the stream whose first event is the oldest. alone says that the consumer must
// get no other event in the same reply: see needsOwnReply.
func (g *Group) Deal(d Demand, now actor.Instant) (dealt []event.Dealt, alone bool) {
	g.opts.Lease++
	if g.opts.Lease == 0 { // in a receipt, 0 stands for no lease
		g.opts.Lease++
	}
	r := reply{Demand: d}
	for !r.alone && g.ready.Len() > 0 {
		s := g.ready[0].stream
		if !g.hasPrefix(s.key.ID) {
			g.giveUp(s)
			continue
		}
		for _, e := range s.events {
			if e.notBefore != 0 || e.mustPark || !r.add(e, g.needsOwnReply(e)) {
				break
			}
			e.tries++
			e.dealt = true
			s.leased++
			g.touch(e.place)
		}
		if s.leased == 0 {
			break
		}
		s.lease = g.opts.Lease
		s.holder = d.Holder
		s.consumer = d.Consumer
		s.spared = false
		g.renewLease(s, now)
		g.schedule(s)
	}
	// Events are read faster in the order of the log. A replayed event has to keep its turn in its stream, though,
	// and so have events that go by their due times.
	if !r.hasReplayed && !g.opts.AfterDue {
		slices.SortFunc(r.events, compareByPlace)
	}
	dealt = make([]event.Dealt, len(r.events))
	for i, e := range r.events {
		dealt[i].Receipt = event.Receipt{Ref: e.Ref, Group: g.opts.ID, CRC: g.leaseChecksum(e.place), Lease: g.opts.Lease}
		dealt[i].Tries = e.tries
		if e.isInRun {
			dealt[i].Run = g.opts.Move.Run
		}
	}
	return dealt, r.alone
}

// giveUp finishes the events of a ready stream whose prefix the filter has lost. A consumer may lack the right to read
// them, and would then get no later event either.
func (g *Group) giveUp(s *stream) {
	for _, e := range s.events {
		g.finish(e)
	}
	s.events = nil
	g.schedule(s)
}

// A reply collects the events of one Deal. Its Bytes are those that are left.
type reply struct {
	Demand
	events      []*openEvent
	alone       bool // the only event must have the reply to itself
	hasReplayed bool
}

// add adds an event if the reply has room, and reports whether the event was added. alone says that the event must be
// the only one.
func (r *reply) add(e *openEvent, alone bool) bool {
	count := len(r.events)
	if r.alone || count == r.Count {
		return false
	}
	size := e.size
	if count > 0 && e.follows(r.events[count-1]) {
		size = 0 // the transaction is counted already
	}
	hasOthers := count > 0 || !r.First
	if hasOthers && (alone || size > r.Bytes) {
		return false
	}
	r.events = append(r.events, e)
	r.Bytes -= size
	r.alone = alone
	r.hasReplayed = r.hasReplayed || e.replayed
	return true
}

// needsOwnReply reports whether an event must be handed out alone in its next try. Any event of a reply may be the one
// that makes consumers crash, and all other events of the reply then fail with it. That must not happen to an event
// twice, nor in the event's last try.
func (g *Group) needsOwnReply(e *openEvent) bool {
	isLastTry := e.tries > 0 && e.tries+1 >= g.opts.Tries
	return e.suspect || isLastTry
}

// renewLease lets the lease of a stream last a whole timeout from now. The caller schedules the stream.
func (g *Group) renewLease(s *stream, now actor.Instant) {
	s.due = now + g.opts.Timeout
	s.renewed = now
}

// find returns the open event of a receipt and its index in the stream's list, or nil. current says that the consumer
// who got the receipt still holds the event; otherwise the receipt is late.
func (g *Group) find(r event.Receipt) (e *openEvent, index int, current bool) {
	e = g.open[r.Ref]
	if e == nil || r.Group != g.opts.ID || !g.IsReceiptFor(r, e.place) {
		return nil, 0, false
	}
	s := e.stream
	index = slices.Index(s.events, e)
	return e, index, index < s.leased && r.Lease == s.lease
}

// Extend renews the lease of an event's stream. It returns false if the consumer no longer holds the event.
func (g *Group) Extend(r event.Receipt, now actor.Instant) bool {
	e, _, current := g.find(r)
	if current {
		g.renewLease(e.stream, now)
		g.schedule(e.stream)
	}
	return current
}

// Ack acknowledges an event and the earlier events of its lease, renews the lease, and returns how many events are done
// by that. A late receipt counts only for its own event: the group no longer knows which events were handed out with
// that event, and whether those have failed.
func (g *Group) Ack(r event.Receipt, now actor.Instant) (done int) {
	e, index, current := g.find(r)
	if e == nil {
		return 0
	}
	s := e.stream
	switch {
	case current:
		done = g.finishLeased(s, index+1)
		g.renewLease(s, now)
	case e.ackedLate:
		return 0
	case index < s.leased: // the stream stays with the consumer who is working on it
		e.ackedLate = true
		g.markGap(e)
		return 1
	default:
		g.finish(e)
		s.remove(index)
		done = 1
	}
	g.schedule(s)
	return done
}

// finishLeased finishes the first n leased events of a stream, and returns how many were not acknowledged before.
func (g *Group) finishLeased(s *stream, n int) (done int) {
	for range n {
		first := s.events[0]
		g.finish(first)
		if !first.ackedLate {
			done++
		}
		s.events[0] = nil
		s.events = s.events[1:]
		s.leased--
	}
	return done
}

// Idle reports whether no consumer holds a lease.
func (g *Group) Idle() bool { return g.leased.Len() == 0 }

// HasDelays reports whether some stream waits for the end of a delay.
func (g *Group) HasDelays() bool { return g.delayed.Len() > 0 }
