package group_test

import (
	"cmp"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
)

// A ledger is the model of a group. It has every open event in memory, and survives each change of leader.
type ledger struct {
	timeout actor.Instant
	tries   int
	streams [3]ledgerStream
	parked  []ledgerParked // by number
	missed  uint64
}

type ledgerStream struct {
	events           []*ledgerEvent // the first ones, as many as leased says, are with a consumer
	leased           int
	lease            uint32
	holder           uint64
	renewed, waitEnd actor.Instant
	isSpared         bool
}

type ledgerEvent struct {
	sequence                         event.Sequence
	tries                            int
	notBefore                        actor.Instant
	cause                            event.Cause
	reason                           string
	isReplayed, isSuspect, ackedLate bool
}

type ledgerParked struct {
	group.Parked
	reason              string // that is not stored yet
	isRemoved, isWanted bool   // wanted by a replay
}

func (p ledgerParked) isParked() bool { return !p.isRemoved && !p.isWanted }

func (s *ledgerStream) isDelayed() bool {
	return s.leased == 0 && len(s.events) > 0 && s.events[0].notBefore != 0
}

func (s *ledgerStream) isReady() bool { return s.leased == 0 && len(s.events) > 0 && !s.isDelayed() }

func (s *ledgerStream) remove(e *ledgerEvent) {
	if i := slices.Index(s.events, e); i >= 0 {
		s.events = slices.Delete(s.events, i, i+1)
		s.leased -= count(i < s.leased)
	}
}

func count(is bool) int {
	if is {
		return 1
	}
	return 0
}

// takeBack ends the lease from an index on. The events that have not been tried get their try back.
func (s *ledgerStream) takeBack(from, untried int) {
	taken := slices.Clone(s.events[from:s.leased])
	for _, e := range s.events[untried:s.leased] {
		e.tries--
	}
	s.leased = from
	for _, e := range taken {
		if e.ackedLate {
			s.remove(e)
		}
	}
}

// A claim is what a receipt means now. Its event is nil if that is not open.
type claim struct {
	*ledgerEvent
	stream             *ledgerStream
	index              int
	isCurrent, isTaken bool // taken: the event is under another lease
}

func (l *ledger) claimOf(r event.Receipt) claim {
	for i := range l.streams {
		s := &l.streams[i]
		if at := slices.IndexFunc(s.events, func(e *ledgerEvent) bool { return e.sequence == r.Sequence }); at >= 0 {
			return claim{s.events[at], s, at, at < s.leased && r.Lease == s.lease, at < s.leased && r.Lease != s.lease}
		}
	}
	return claim{}
}

func (l *ledger) ack(c claim, now actor.Instant) (done int) {
	switch {
	case c.ledgerEvent == nil:
	case c.isCurrent:
		for _, e := range slices.Clone(c.stream.events[:c.index+1]) {
			done += count(!e.ackedLate)
			c.stream.remove(e)
		}
		c.stream.renewed = now
	case c.isTaken:
		done = count(!c.ackedLate)
		c.ackedLate = true
	default:
		done = 1
		c.stream.remove(c.ledgerEvent)
	}
	return done
}

func (l *ledger) fail(c claim, again actor.Instant, park bool, reason string) (counts bool) {
	if c.ledgerEvent == nil || c.isTaken {
		return false
	}
	c.notBefore, c.isSuspect = again, false
	c.cause, c.reason = event.Failed, reason
	if c.isCurrent {
		c.stream.takeBack(c.index, c.index+1)
	}
	if !c.ackedLate && (park || c.isCurrent && c.tries >= l.tries) {
		l.park(c.stream, c.ledgerEvent)
	}
	return !c.ackedLate
}

func (l *ledger) park(s *ledgerStream, e *ledgerEvent) {
	s.remove(e)
	record := group.Parked{Ref: event.Ref{Sequence: e.sequence}, Tries: e.tries, Cause: e.cause}
	l.parked = append(l.parked, ledgerParked{Parked: record, reason: e.reason})
}

// revoke ends a lease whose consumer has not answered.
func (l *ledger) revoke(s *ledgerStream, cause event.Cause) {
	if s.isSpared {
		s.takeBack(0, 0)
		return
	}
	first := s.events[0]
	first.cause, first.reason = cause, ""
	for _, e := range s.events[:s.leased] {
		e.isSuspect = true
	}
	s.takeBack(0, 1)
	if !first.ackedLate && first.tries >= l.tries {
		l.park(s, first)
	}
}

func (l *ledger) needsOwnReply(e *ledgerEvent) bool {
	return e.isSuspect || e.tries > 0 && e.tries+1 >= l.tries
}

// reopen puts a parked event before the later events of its stream that no consumer has tried.
func (s *ledgerStream) reopen(sequence event.Sequence) {
	at := len(s.events)
	for at > s.leased && s.events[at-1].tries == 0 && s.events[at-1].sequence > sequence {
		at--
	}
	s.events = slices.Insert(s.events, at, &ledgerEvent{sequence: sequence, isReplayed: true})
}

// changeLeader ends all leases at no cost. Of the failures, a progress that is saved at a time keeps only the delays.
func (l *ledger) changeLeader(saved, now actor.Instant) {
	for i := range l.streams {
		s := &l.streams[i]
		s.takeBack(0, 0)
		for _, e := range s.events {
			e.cause, e.reason = 0, ""
			if e.notBefore > saved && e.notBefore != s.waitEnd {
				e.cause = event.Failed
			}
			if e.notBefore <= now {
				e.notBefore = 0
			}
		}
	}
	for i := range l.parked {
		l.parked[i].reason = ""
	}
}

// sorted returns the streams that are wanted, in the order of their first events.
func (l *ledger) sorted(isWanted func(*ledgerStream) bool) (streams []*ledgerStream) {
	for i := range l.streams {
		if isWanted(&l.streams[i]) {
			streams = append(streams, &l.streams[i])
		}
	}
	slices.SortFunc(streams, func(a, b *ledgerStream) int {
		return cmp.Compare(a.events[0].sequence, b.events[0].sequence)
	})
	return streams
}

// state returns what EGROUP STATE, PENDING and CONSUMERS have to say.
func (l *ledger) state(now actor.Instant) (state event.GroupState, pending []event.Dealt, holders []event.Consumer) {
	var holding event.GroupState
	state.Missed = l.missed
	for _, p := range l.parked {
		state.Parked += uint64(count(p.isParked()))
		state.Lag += uint64(count(p.isWanted && !p.isRemoved))
	}
	for _, s := range l.streams {
		open := slices.DeleteFunc(slices.Clone(s.events), func(e *ledgerEvent) bool { return e.ackedLate })
		leased := s.leased - (len(s.events) - len(open))
		if !s.isDelayed() || s.events[0].notBefore != s.waitEnd {
			state.Lag += uint64(len(open))
		}
		if s.leased > 0 {
			holding.AddConsumer(event.Consumer{Name: nameOf(s.holder), Pending: uint64(leased), Idle: now - s.renewed})
		}
		if leased == 0 && !s.isDelayed() {
			continue
		}
		e := open[0]
		d := event.Dealt{Tries: e.tries, Cause: e.cause, Reason: e.reason, Pending: true, Due: e.notBefore - now}
		d.Receipt = event.Receipt{Ref: event.Ref{Sequence: e.sequence}, Group: groupID, CRC: placeOf(e.sequence).CRC}
		if leased > 0 {
			d.Consumer, d.Due = nameOf(s.holder), s.renewed+l.timeout-now
			state.AddConsumer(event.Consumer{Name: d.Consumer, Pending: uint64(leased)})
		}
		state.Pending += uint64(leased)
		state.Delayed += uint64(count(s.isDelayed()))
		pending = append(pending, d)
	}
	slices.SortFunc(pending, func(a, b event.Dealt) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return state, pending, holding.Consumers
}
