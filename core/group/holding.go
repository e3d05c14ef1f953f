package group

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"sierradb/core/event"
)

// A parked event may hold its stream. The group then forgets the stream's later events, and passes over new ones, so
// they take no room in the window. When the hold ends, the stream gets a rest that begins after the parked event. The
// order of the stream therefore never depends on the order in which operators replay or discard events.
//
// The record of the parked event is the only bookmark, and a stream has at most one hold. An event that a later one has
// overtaken holds nothing, so the events that were parked before format 8 stop no stream.
//
// Parking the later events, too, would let one busy stream fill the list. Existing groups hold their streams from
// ECLUSTER UPGRADE on, because their order would otherwise stay wrong by default. A held stream takes memory, and a new
// leader reads the records from the oldest hold on. Held events are no lag, so they have a metric and an alert of their
// own.

// StreamHash stands for a stream in the record of a parked event. No client can find two streams with the same hash.
type StreamHash [16]byte

func hashOf(key event.StreamKey) StreamHash {
	var room [len(key.Key) + event.StreamMax]byte
	sum := sha256.Sum256(append(append(room[:0], key.Key[:]...), key.ID...))
	return StreamHash(sum[:])
}

// Hold is a parked event that holds its stream.
type Hold struct {
	event.Ref
	Number uint64 // of the parked event
	stream StreamHash
}

// holding is the streams that a group holds.
type holding struct {
	isOn    bool                          // the events that are parked from now on hold their streams
	holds   []Hold                        // ordered by number
	streams map[StreamHash]event.Sequence // of the event that holds the stream
	// releasing has the numbers of events that were discarded, and whose holds end as soon as the window has room. It
	// may also have numbers that never had a hold, but none whose hold has ended.
	releasing spans
}

// holdsPerEvent is about how many holds take as much memory as one open event.
const holdsPerEvent = 4

// SetHolding says whether the events that are parked from now on hold their streams.
func (g *Group) SetHolding(isOn bool) { g.holding.isOn = isOn }

// HoldsSize returns the memory that the holds take, in units of one open event.
func (g *Group) HoldsSize() int { return len(g.holding.holds) / holdsPerEvent }

func (h *holding) add(hold Hold) {
	if h.streams == nil {
		h.streams = make(map[StreamHash]event.Sequence)
	}
	h.holds = append(h.holds, hold)
	h.streams[hold.stream] = hold.Sequence
}

// remove ends the hold at an index.
func (h *holding) remove(index int) {
	hold := h.holds[index]
	delete(h.streams, hold.stream)
	if index == 0 { // as in each step of a replay, which must not move all other holds
		h.holds = h.holds[1:]
	} else {
		h.holds = slices.Delete(h.holds, index, index+1)
	}
	if len(h.holds) == 0 {
		*h = holding{isOn: h.isOn} // a map never shrinks
	}
	h.releasing = h.releasing.without(hold.Number)
	h.trimReleasing()
}

// trimReleasing lets releasing begin with the number of a hold.
func (h *holding) trimReleasing() {
	for len(h.releasing) > 0 {
		if holds := h.within(h.releasing[0]); len(holds) > 0 {
			h.releasing[0].From = holds[0].Number
			return
		}
		h.releasing = h.releasing[1:]
	}
}

// release notes that the events with some numbers are discarded.
func (h *holding) release(numbers Span) {
	if len(h.holds) > 0 {
		h.releasing = h.releasing.with(numbers)
	}
}

func (h *holding) find(number uint64) (index int, found bool) {
	return slices.BinarySearchFunc(h.holds, number, func(h Hold, n uint64) int { return cmp.Compare(h.Number, n) })
}

// within returns the holds with some numbers.
func (h *holding) within(numbers Span) []Hold {
	from, _ := h.find(numbers.From)
	to, _ := h.find(numbers.To)
	return h.holds[from:max(from, to)]
}

// holderOf returns the sequence of the event that holds a stream.
func (h *holding) holderOf(key event.StreamKey) (_ event.Sequence, isHeld bool) {
	if len(h.holds) == 0 {
		return 0, false
	}
	holder, isHeld := h.streams[hashOf(key)]
	return holder, isHeld
}

func (h *holding) hasStream(key event.StreamKey) bool {
	_, isHeld := h.holderOf(key)
	return isHeld
}

// has reports whether an event holds its stream, or is held. The earlier events that a move repeats are not held.
func (h *holding) has(ev *event.Event) bool {
	holder, isHeld := h.holderOf(event.StreamKey{Key: ev.Key, ID: ev.Stream})
	return isHeld && ev.Sequence >= holder
}

func (h *holding) isHolder(ev *event.Event) bool {
	holder, isHeld := h.holderOf(event.StreamKey{Key: ev.Key, ID: ev.Stream})
	return isHeld && ev.Sequence == holder
}

// isOvertaken reports whether a later event of the stream may be finished. Such an event can't hold its stream, because
// the end of the hold would bring back the finished events.
func (e *openEvent) isOvertaken() bool { return e.replayed || e.beforeGap }

// hold lets the event that was parked last hold its stream. The event was the first in the stream's list, so no
// consumer has the stream. The list keeps only the replayed events, which are older.
func (g *Group) hold(e *openEvent) {
	s, p := e.stream, &g.parking
	hash := hashOf(s.key)
	p.unrecorded[len(p.unrecorded)-1].Stream = hash
	g.holding.add(Hold{Ref: e.Ref, Number: p.end() - 1, stream: hash})
	s.events = slices.DeleteFunc(s.events, func(other *openEvent) bool {
		if !other.replayed {
			g.dropEvent(other)
		}
		return !other.replayed
	})
	if s.rest != nil {
		s.rest = nil
		g.rests--
	}
}

// endHold lets the stream of a parked event go on after that event, and reports whether the event has held the stream.
func (g *Group) endHold(number uint64, ev Event) bool {
	index, found := g.holding.find(number)
	if !found {
		return false
	}
	g.holding.remove(index)
	g.changed = true
	if g.comesFromLog(ev, false) { // the hold has kept nothing from the group
		return true
	}
	s := g.ensureStream(ev.Event)
	if r := s.rest; r != nil { // a move repeats earlier events of the stream
		g.beginUnmeasuredRest(s, r.anchor, r.place, r.from)
	} else {
		g.beginUnmeasuredRest(s, ev.Sequence, ev.Place, ev.Version+1)
	}
	if g.moves.Number > 0 {
		g.touch(ev.Place) // or the next leader could be offered the event, with the rest after it
	}
	g.schedule(s)
	return true
}

// Releasing returns the next holds of discarded events, as far as the group has room for their streams. The caller
// reads these events, and passes each to Release.
func (g *Group) Releasing() []Hold {
	h := &g.holding
	if len(h.releasing) == 0 {
		return nil
	}
	holds := h.within(h.releasing[0])
	return slices.Clone(holds[:min(len(holds), g.Room(), refillMax)])
}

// Release takes an event that Releasing has named.
func (g *Group) Release(number uint64, ev Event) { g.endHold(number, ev) }

// MayDiscard reports whether the streams of earlier discards are few enough for another one. The limit exists because a
// Progress names each run of their numbers.
func (g *Group) MayDiscard() bool { return len(g.holding.releasing) <= g.SpansMax() }

// Holds returns at most n holds from a number on, without those that wait for a replay.
func (g *Group) Holds(from uint64, n int) []Hold {
	holds := g.holding.within(Span{max(from, g.parking.replayTo), g.parking.end()})
	return slices.Clone(holds[:min(len(holds), n)])
}

// DiscardDeleted discards a parked event that is trimmed or erased, so that its stream goes on. It returns false if the
// event has to stay parked for now: see [Group.DiscardSome].
func (g *Group) DiscardDeleted(number uint64, ev *event.Event) bool {
	if !g.IsParked(number) {
		return true
	}
	isDiscarded := g.DiscardSome(number)
	if isDiscarded && ev.Fate == event.Trimmed {
		g.missed += g.missedOf(ev)
	}
	return isDiscarded
}

// DropHolds removes the parked events that hold streams, but that the log does not have. The caller has to offer the
// later events of these streams again.
func (g *Group) DropHolds(isLost func(event.Ref) bool) {
	p := &g.parking
	for index, hold := range slices.Backward(slices.Clone(g.holding.holds)) {
		if !isLost(hold.Ref) {
			continue
		}
		g.holding.remove(index)
		if hold.Number >= p.replayed {
			p.removed = p.removed.with(Span{hold.Number, hold.Number + 1})
		}
	}
	p.skipRemoved()
}

// countHolds returns how many streams wait behind a parked event, and how many wait only for room after a discard.
func (g *Group) countHolds() (held, releasing uint64) {
	h, p := &g.holding, &g.parking
	held = uint64(len(h.within(Span{p.replayTo, p.end()})))
	for _, s := range h.releasing {
		releasing += uint64(len(h.within(s)))
		held -= uint64(len(h.within(Span{max(s.From, p.replayTo), s.To})))
	}
	return held, releasing
}

// IsHolding reports whether the parked event with a number and a record holds its stream at the time of the progress.
func (p *Progress) IsHolding(number uint64, record *Parked) bool {
	return record.Stream != StreamHash{} && (p.IsListed(number) || spans(p.Releasing).contains(number))
}

// IsListed reports whether the event that was parked with a number is still parked, or waits for its replay.
func (p *Progress) IsListed(number uint64) bool {
	return number >= p.Replayed && !spans(p.Removed).contains(number)
}

// RestoreHolds takes the records of parked events from a number on, for a group that has resumed from a progress. The
// caller passes all records from p.HoldsFrom - 1 on, in order, including those in p.Parking.
func (g *Group) RestoreHolds(p *Progress, first uint64, records []Parked) {
	for i := range records {
		if number, r := first+uint64(i), &records[i]; p.IsHolding(number, r) {
			g.holding.add(Hold{Ref: r.Ref, Number: number, stream: r.Stream})
		}
	}
}
