package group

import (
	"cmp"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// parking is the list of a group's parked events.
//
// Parked events are numbered from 0. The record of each is appended to the group's [ParkedStream], with the number as
// its version. A parked event is in a committed Progress before it is recorded. The next leader therefore records the
// same event under the same number, and no event is parked twice or lost.
//
// The numbers keep these orders:
//
//	replayed <= replayTo <= end
//	replayed <= recorded <= committed <= end
type parking struct {
	recorded   uint64   // the events below this number have their records in the stream
	unrecorded []Parked // the events from recorded on
	committed  uint64   // the events below this number are recorded, or are in a committed Progress
	reasons    []Reason // the reasons that are not stored yet, ordered by number

	replayed     uint64 // the events below this number were opened again, or removed
	replayTo     uint64 // the events from replayed up to this number are waiting to be opened again
	openReplayed int    // how many replayed events are open
	removed      spans  // the numbers from replayed on that were replayed singly, discarded or acknowledged late

	// recent has the events with the last numbers. Each repeated acknowledgement looks for its event among the parked
	// events, so that search must not read from the disk.
	recent []event.Ref
}

// RecentMax is how many of the last parked events a late acknowledgement can find.
const RecentMax = 1024

// Parked is the record of a parked event.
type Parked struct {
	event.Ref
	Tries  int
	Cause  event.Cause
	Reason uint64     // 1 + the sequence of the reason in the bucket's own partition; 0: no reason is stored
	Stream StreamHash // of the stream that the event holds; zero: it holds none
}

// Reason is what a consumer has said about the failure of a parked event.
type Reason struct {
	Number  uint64 // of the parked event
	Subject deletion.Subject
	Text    string
}

// end returns the number that the next parked event gets.
func (p *parking) end() uint64 { return p.recorded + uint64(len(p.unrecorded)) }

// count returns how many events are parked.
func (p *parking) count() uint64 { return p.removed.countAbsent(p.replayTo, p.end()) }

// isListed reports whether the event that was parked with a number is still parked, or waits for its replay.
func (p *parking) isListed(number uint64) bool {
	return number >= p.replayed && !p.removed.contains(number)
}

// parkInTurn parks an event that a consumer has failed. While the group holds streams, the event first waits until the
// earlier events of its stream are finished, because one of these may have to hold the stream instead. A Progress does
// not say so, and the next leader gives the event another try.
func (g *Group) parkInTurn(e *openEvent, reason string) {
	if g.holding.isOn && e != e.stream.events[0] {
		e.mustPark = true
	} else {
		g.park(e, event.Failed, reason)
	}
}

// park finishes an open event, and adds the event to the parked events. The caller schedules the stream.
func (g *Group) park(e *openEvent, cause event.Cause, reason string) {
	s := e.stream
	g.finish(e)
	s.events = slices.DeleteFunc(s.events, func(other *openEvent) bool { return other == e })
	p := &g.parking
	if reason != "" {
		subject := deletion.Subject{
			Numbered: deletion.Numbered(e.Ref), Stream: s.key, Version: e.version, At: deletion.MarkOf(e.place),
		}
		p.reasons = append(p.reasons, Reason{Number: p.end(), Subject: subject, Text: reason})
	}
	p.unrecorded = append(p.unrecorded, Parked{Ref: e.Ref, Tries: e.tries, Cause: cause})
	excess := max(len(p.recent)+1-RecentMax, 0)
	p.recent = append(p.recent[excess:], e.Ref)
	if g.holding.isOn && !e.isOvertaken() && !g.holding.hasStream(s.key) {
		g.hold(e)
	}
}

// Parked returns how many events are parked, the span of their numbers, and the first number that is not recorded.
func (g *Group) Parked() (count uint64, numbers Span, recorded uint64) {
	p := &g.parking
	return p.count(), Span{p.replayTo, p.end()}, p.recorded
}

// Listed returns a span with the numbers of all events that are parked, or wait for their replay.
func (g *Group) Listed() Span { return Span{g.parking.replayed, g.parking.end()} }

// NthParked returns the number of the parked event that has n parked events before it. If there is no such event, the
// result is the end of all numbers.
func (g *Group) NthParked(n uint64) uint64 {
	p := &g.parking
	return min(p.removed.nthAbsent(p.replayTo, min(n, p.end())), p.end())
}

// ParkedBefore returns how many parked events have a lower number.
func (g *Group) ParkedBefore(number uint64) uint64 {
	p := &g.parking
	return p.removed.countAbsent(p.replayTo, min(max(number, p.replayTo), p.end()))
}

// IsParked reports whether the event that was parked with a number is still parked.
func (g *Group) IsParked(number uint64) bool {
	p := &g.parking
	return number >= p.replayTo && number < p.end() && !p.removed.contains(number)
}

// ParkedFrom returns the events from a number on, or nil if the event with that number is recorded.
func (g *Group) ParkedFrom(number uint64) []Parked {
	if p := &g.parking; number >= p.recorded {
		return p.unrecorded[number-p.recorded:]
	}
	return nil
}

// FindRecent returns the number of an event that is parked, if the event is among the last RecentMax.
func (g *Group) FindRecent(ref event.Ref) (number uint64, found bool) {
	p := &g.parking
	for i, recent := range slices.Backward(p.recent) {
		if recent == ref {
			number = p.end() - uint64(len(p.recent)-i)
			return number, g.IsParked(number)
		}
	}
	return 0, false
}

// MissingRecords returns the numbers of the records that a resumed group needs for FindRecent. The caller reads these
// records, and passes them to Remember.
func (g *Group) MissingRecords() Span {
	p := &g.parking
	firstKnown := p.end() - uint64(len(p.recent))
	firstWanted := max(p.replayTo, p.end()-min(p.end(), RecentMax))
	return Span{min(firstWanted, firstKnown), firstKnown}
}

// Remember takes the records that MissingRecords has named.
func (g *Group) Remember(records []Parked) {
	refs := make([]event.Ref, len(records))
	for i := range records {
		refs[i] = records[i].Ref
	}
	g.parking.recent = append(refs, g.parking.recent...)
}

// Reasons returns the reasons that are not stored yet, in order. An event with such a reason is not recorded until
// Settled is called for the event.
func (g *Group) Reasons() []Reason { return g.parking.reasons }

// ReasonOf returns the reason of a parked event if that reason is not stored yet, and "" otherwise.
func (g *Group) ReasonOf(number uint64) string {
	if i, found := g.parking.findReason(number); found {
		return g.parking.reasons[i].Text
	}
	return ""
}

func (p *parking) findReason(number uint64) (int, bool) {
	return slices.BinarySearchFunc(p.reasons, number, func(r Reason, n uint64) int { return cmp.Compare(r.Number, n) })
}

// Settled tells the group where the reason of a parked event is stored, in the form of [Parked.Reason].
func (g *Group) Settled(number, reason uint64) {
	p := &g.parking
	if i, found := p.findReason(number); found {
		p.reasons = slices.Delete(p.reasons, i, i+1)
		p.unrecorded[number-p.recorded].Reason = reason
	}
}

// Unrecorded returns the parked events that may be recorded now, and the number of the first.
func (g *Group) Unrecorded() (first uint64, list []Parked) {
	p := &g.parking
	to := p.committed
	if len(p.reasons) > 0 {
		to = min(to, p.reasons[0].Number)
	}
	return p.recorded, p.unrecorded[:to-p.recorded]
}

// Recorded tells the group that its ParkedStream has n records. It returns false if that number does not fit the state
// of the group, which means that another leader has taken over.
func (g *Group) Recorded(n uint64) bool {
	p := &g.parking
	if n < p.recorded || n > p.committed {
		return false
	}
	p.unrecorded = slices.Delete(p.unrecorded, 0, int(n-p.recorded))
	p.recorded = n
	p.reasons = slices.DeleteFunc(p.reasons, func(r Reason) bool { return r.Number < n })
	p.skipRemoved()
	g.changed = true
	return true
}
