package group

import (
	"slices"

	"sierradb/core/event"
)

// This file removes events from the parked events, to discard them or to hand them out again.

// SpansMax returns how many runs of removed events may lie between the parked events. The limit exists because a
// Progress names each run.
func (g *Group) SpansMax() int { return max(g.opts.Window/4, 1) }

// Unpark removes parked events by their numbers, and the caller passes each to Reopen. If that would need more than
// SpansMax runs, Unpark removes no event and returns false.
func (g *Group) Unpark(numbers ...uint64) bool {
	changed := g.parking
	changed.removed = slices.Clone(changed.removed)
	for _, n := range numbers {
		changed.removed = changed.removed.with(Span{n, n + 1})
	}
	changed.skipRemoved()
	if len(changed.removed) > max(g.SpansMax(), len(g.parking.removed)) {
		return false
	}
	g.parking = changed
	g.changed = true
	return true
}

// DiscardSome is like Unpark, but gives the events up, so that the streams which they hold go on. It also returns false
// unless the group MayDiscard.
func (g *Group) DiscardSome(numbers ...uint64) bool {
	if !g.MayDiscard() || !g.Unpark(numbers...) {
		return false
	}
	for _, n := range numbers {
		g.holding.release(Span{n, n + 1})
	}
	g.holding.trimReleasing()
	return true
}

// Discard gives all parked events up, and returns their count. The caller makes sure that the group MayDiscard.
func (g *Group) Discard() uint64 {
	p := &g.parking
	n := p.count()
	if n > 0 {
		for _, numbers := range p.removed.absent(Span{p.replayTo, p.end()}) {
			g.holding.release(numbers)
			g.NoteDiscarded(numbers)
		}
		g.holding.trimReleasing()
		p.removed = p.removed.with(Span{p.replayTo, p.end()})
		p.skipRemoved()
		g.changed = true
	}
	return n
}

// skipRemoved advances replayed past the removed events that directly follow, so that these events need no span.
func (p *parking) skipRemoved() {
	if len(p.removed) == 0 || p.removed[0].From != p.replayed {
		return
	}
	first := &p.removed[0]
	first.From = min(first.To, p.recorded)
	p.replayed = first.From
	p.replayTo = max(p.replayTo, p.replayed)
	if first.From == first.To {
		p.removed = p.removed[1:]
	}
}

// Replay asks for all parked events to be delivered again, and returns their count.
func (g *Group) Replay() uint64 {
	p := &g.parking
	n := p.count()
	p.replayTo = p.end()
	g.changed = true
	return n
}

// ReplayMax returns how many replayed events may be open. Replayed events can't be left in the log, so they get only
// half of the window. Otherwise the delay of one replayed event could stop all streams.
func (g *Group) ReplayMax() int { return g.opts.Window / 2 }

// ReplayRoom returns how many more replayed events may be opened now.
func (g *Group) ReplayRoom() int { return min(g.Room(), max(g.ReplayMax()-g.parking.openReplayed, 0)) }

// Replaying returns the numbers of the parked events that the group wants back now: n numbers, beginning with from.
func (g *Group) Replaying() (from uint64, n int) {
	p := &g.parking
	to := min(p.replayTo, p.recorded)
	if len(p.removed) > 0 {
		to = min(to, p.removed[0].From)
	}
	if to > p.replayed {
		n = int(min(to-p.replayed, uint64(g.ReplayRoom()), refillMax))
	}
	return p.replayed, n
}

// Revive takes the next of the events that Replaying has named.
func (g *Group) Revive(ev Event) {
	number := g.parking.replayed
	g.parking.replayed++
	g.parking.skipRemoved()
	g.Reopen(number, ev)
}

// Reopen takes the event that was parked with a number, and is no longer parked. The event gets all its tries again,
// and is handed out before those later events of its stream that no consumer has tried.
func (g *Group) Reopen(number uint64, ev Event) {
	g.changed = true
	before := g.findStream(ev.Event)
	hadRest := before != nil && before.rest != nil
	hasHeld := g.endHold(number, ev)
	ref := event.Ref{Partition: ev.Partition, Sequence: ev.Sequence}
	comesFromLog := g.comesFromLog(ev, hasHeld && hadRest)
	if hasHeld || comesFromLog {
		delete(g.leftOut, ref)
	}
	if comesFromLog || g.open[ref] != nil {
		return
	}
	if ev.Fate == event.Trimmed {
		g.missed += g.missedOf(ev.Event)
		return
	}
	s := g.ensureStream(ev.Event)
	if hasHeld { // no event has overtaken it, so it is open like any other event
		g.insert(s, len(s.events), ev)
		g.schedule(s)
		return
	}
	mayOvertake := func(other *openEvent) bool { return other.tries == 0 && other.place.Compare(ev.Place) > 0 }
	index := len(s.events)
	for index > s.leased && mayOvertake(s.events[index-1]) {
		index--
	}
	e := g.insert(s, index, ev)
	e.replayed = true
	if g.moves.Parked > 0 {
		g.leaveOut(ref)
		g.touch(ev.Place)
	}
	g.parking.openReplayed++
	g.schedule(s)
}
