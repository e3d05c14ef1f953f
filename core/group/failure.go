package group

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// This file ends the leases whose events are not acknowledged.

// Fail takes back an event that has failed, with the later events of its stream, and reports whether the failure has
// counted. The event is parked if park is set or its tries are used up. Otherwise the event is handed out again from
// the time again on, which is 0 for at once. A late receipt counts if no other consumer holds the event.
//
// Only a parked event keeps the reason; an open event gets its reason from [Group.Explain].
func (g *Group) Fail(r event.Receipt, again actor.Instant, park bool, reason string) bool {
	e, index, current := g.findUnlessTaken(r)
	if e == nil {
		return false
	}
	failed := !e.ackedLate
	e.notBefore = again
	e.suspect = false
	g.noteFailure(e, event.Failed)
	g.touch(e.place)
	if current {
		g.takeBack(e.stream, index, index+1)
	}
	wasLastTry := current && e.tries >= g.opts.Tries
	if failed && (park || wasLastTry) {
		g.parkInTurn(e, reason)
	}
	g.schedule(e.stream)
	return failed
}

// findUnlessTaken is like find, but returns nil if the event is under another lease than that of the receipt.
func (g *Group) findUnlessTaken(r event.Receipt) (e *openEvent, index int, current bool) {
	e, index, current = g.find(r)
	if e != nil && !current && index < e.stream.leased {
		return nil, 0, false
	}
	return e, index, current
}

// Return takes back an event that its consumer has not tried, with the later events of its stream.
func (g *Group) Return(r event.Receipt) {
	if e, index, current := g.find(r); current {
		g.takeBack(e.stream, index, index)
		g.schedule(e.stream)
	}
}

// Postpone is like Return, but the event is not handed out again before until.
func (g *Group) Postpone(r event.Receipt, until actor.Instant) {
	if e, _, current := g.find(r); current && !e.ackedLate {
		e.notBefore = until
		e.stream.waitEnd = until
		e.suspect = false
	}
	g.Return(r)
}

// Pass finishes an event that was handed out, but is trimmed and so does not reach its consumer.
func (g *Group) Pass(r event.Receipt) {
	e, index, current := g.findUnlessTaken(r)
	if e == nil {
		return
	}
	s := e.stream
	if !e.ackedLate {
		g.missed += g.missedAmong(s.partition, s.key, e.version, e.version+1)
	}
	g.finish(e)
	if current {
		s.leased--
	}
	s.remove(index)
	g.schedule(s)
}

// Leave takes back all events that a connection holds.
func (g *Group) Leave(holder uint64) {
	for _, s := range slices.Clone(g.leased) {
		if s.holder == holder {
			g.revokeLease(s.stream, event.Disconnected)
		}
	}
}

// Spare notes that a node has closed a connection because the node stops. The consumer may still be working, and may
// answer through another node, so its leases go on. If the consumer does not answer, its events lose no try.
func (g *Group) Spare(holder uint64) {
	for _, s := range g.leased {
		s.spared = s.spared || s.holder == holder
	}
}

// Expire ends the leases and delays whose time is up.
func (g *Group) Expire(now actor.Instant) {
	for g.leased.Len() > 0 && g.leased[0].due <= now {
		g.revokeLease(g.leased[0].stream, event.TimedOut)
	}
	for g.delayed.Len() > 0 && g.delayed[0].due <= now {
		s := g.delayed[0].stream
		s.events[0].notBefore = 0
		g.schedule(s)
	}
}

// revokeLease takes back a stream whose consumer has not answered. Only the first event loses a try.
func (g *Group) revokeLease(s *stream, cause event.Cause) {
	if s.spared {
		g.takeBack(s, 0, 0)
		g.schedule(s)
		return
	}
	first := s.events[0]
	g.noteFailure(first, cause)
	for _, e := range s.events[:s.leased] {
		e.suspect = true
	}
	g.takeBack(s, 0, 1)
	if !first.ackedLate && first.tries >= g.opts.Tries {
		g.park(first, cause, "")
	}
	g.schedule(s)
}

// takeBack ends the lease of a stream's events from the index from on. The events from the index firstUntried on get
// their try back, because their turn had not come.
func (g *Group) takeBack(s *stream, from, firstUntried int) {
	for _, e := range s.events[firstUntried:s.leased] {
		e.tries--
	}
	for i := s.leased - 1; i >= from; i-- {
		if e := s.events[i]; e.ackedLate {
			g.finish(e)
			s.remove(i)
		}
	}
	s.leased = from
	g.changed = true
}
