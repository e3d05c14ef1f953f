package group

import (
	"cmp"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// Parked events are numbered, and each is recorded as the event with that version of a stream of its own. It stands in
// a Progress before it is recorded: so whoever leads next records the same under the same number, and none is parked
// twice or lost.
type parking struct {
	recorded uint64   // so many are in their stream
	list     []Parked // those that follow
	stored   uint64   // all below this number are recorded, or in a Progress that is committed
	replayed uint64   // all below it have come back, or were removed
	replayTo uint64   // and all below this one shall
	open     int      // of those that have come back
	removed  spans    // from replayed on: those that were replayed singly, discarded or acknowledged late
	reasons  []Reason // that are not stored yet, by number
	// recent has the events with the last numbers. Any repeated acknowledgement looks for its event, so that must cost
	// no read.
	recent []event.Ref
}

// RecentMax is among how many of the last parked events a late acknowledgement finds its own.
const RecentMax = 1024

// Parked is the record of a parked event.
type Parked struct {
	event.Ref
	Tries  int
	Cause  event.Cause
	Reason uint64 // 1 + the sequence of its reason in the bucket's own partition; 0: none is stored
}

// Reason is what a consumer has said of the parked event with a number.
type Reason struct {
	Number  uint64
	Subject deletion.Subject
	Text    string
}

func (p *parking) end() uint64 { return p.recorded + uint64(len(p.list)) }

// count returns how many events are parked.
func (p *parking) count() uint64 { return p.removed.others(p.replayTo, p.end()) }

// skipRemoved lets the list begin behind the removed events at its head, so that these take no room.
func (p *parking) skipRemoved() {
	if len(p.removed) == 0 || p.removed[0].From != p.replayed {
		return
	}
	first := &p.removed[0]
	first.From = min(first.To, p.recorded)
	p.replayed, p.replayTo = first.From, max(p.replayTo, first.From)
	if first.From == first.To {
		p.removed = p.removed[1:]
	}
}

func (g *Group) park(it *item, cause event.Cause, reason string) {
	s, p := it.stream, &g.parking
	g.finish(it)
	s.items = slices.DeleteFunc(s.items, func(o *item) bool { return o == it })
	if reason != "" {
		subject := deletion.Subject{
			Numbered: deletion.Numbered(it.Ref), Stream: s.key, Version: it.version, At: deletion.MarkOf(it.place),
		}
		p.reasons = append(p.reasons, Reason{p.end(), subject, reason})
	}
	p.list = append(p.list, Parked{Ref: it.Ref, Tries: it.tries, Cause: cause})
	p.recent = append(p.recent[max(len(p.recent)+1-RecentMax, 0):], it.Ref)
}

// MissingRecords returns the numbers of the records that a resumed group wants to Remember.
func (g *Group) MissingRecords() Span {
	p := &g.parking
	to := p.end() - uint64(len(p.recent))
	return Span{min(max(p.replayTo, p.end()-min(p.end(), RecentMax)), to), to}
}

// Remember takes those records.
func (g *Group) Remember(records []Parked) {
	refs := make([]event.Ref, len(records))
	for i := range records {
		refs[i] = records[i].Ref
	}
	g.parking.recent = append(refs, g.parking.recent...)
}

// FindRecent returns the number of an event that is parked, if it is among the last ones.
func (g *Group) FindRecent(ref event.Ref) (number uint64, found bool) {
	p := &g.parking
	for i, o := range slices.Backward(p.recent) {
		if o == ref {
			number = p.end() - uint64(len(p.recent)-i)
			return number, g.IsParked(number)
		}
	}
	return 0, false
}

// Reasons returns those that are not stored yet, in order. Their events are not recorded until they are Settled.
func (g *Group) Reasons() []Reason { return g.parking.reasons }

// ReasonOf returns the text of one of them, "" if the event with that number has none among them.
func (g *Group) ReasonOf(number uint64) string {
	if i, found := g.parking.findReason(number); found {
		return g.parking.reasons[i].Text
	}
	return ""
}

func (p *parking) findReason(number uint64) (int, bool) {
	return slices.BinarySearchFunc(p.reasons, number, func(r Reason, n uint64) int { return cmp.Compare(r.Number, n) })
}

// Settled says where the reason of a parked event is stored, as [Parked.Reason] does.
func (g *Group) Settled(number, reason uint64) {
	p := &g.parking
	if i, found := p.findReason(number); found {
		p.reasons, p.list[number-p.recorded].Reason = slices.Delete(p.reasons, i, i+1), reason
	}
}

// Unrecorded returns the parked events that are to be recorded now, and the number of the first.
func (g *Group) Unrecorded() (first uint64, list []Parked) {
	p := &g.parking
	to := p.stored
	if len(p.reasons) > 0 {
		to = min(to, p.reasons[0].Number)
	}
	return p.recorded, p.list[:to-p.recorded]
}

// Recorded says how many parked events their stream has. It returns false if the group knows of fewer: then another
// leader has gone on.
func (g *Group) Recorded(n uint64) bool {
	p := &g.parking
	if n < p.recorded || n > p.stored {
		return false
	}
	p.list, p.recorded, g.changed = slices.Delete(p.list, 0, int(n-p.recorded)), n, true
	p.reasons = slices.DeleteFunc(p.reasons, func(r Reason) bool { return r.Number < n })
	p.skipRemoved()
	return true
}

// Parked returns how many events are parked, the numbers between which they stand, and which of these are recorded.
func (g *Group) Parked() (count uint64, numbers Span, recorded uint64) {
	p := &g.parking
	return p.count(), Span{p.replayTo, p.end()}, p.recorded
}

// NthParked returns the number of the parked event that has n others before it, or the end of all numbers.
func (g *Group) NthParked(n uint64) uint64 {
	p := &g.parking
	return min(p.removed.nthOther(p.replayTo, min(n, p.end())), p.end())
}

// ParkedBefore returns how many parked events have a lower number.
func (g *Group) ParkedBefore(number uint64) uint64 {
	p := &g.parking
	return p.removed.others(p.replayTo, min(max(number, p.replayTo), p.end()))
}

// IsParked says whether the event that was parked with a number still is.
func (g *Group) IsParked(number uint64) bool {
	p := &g.parking
	return number >= p.replayTo && number < p.end() && p.removed.others(number, number+1) == 1
}

// ParkedFrom returns the events from a number on, if none of them is recorded yet.
func (g *Group) ParkedFrom(number uint64) []Parked {
	if p := &g.parking; number >= p.recorded {
		return p.list[number-p.recorded:]
	}
	return nil
}

// SpansMax is how many runs of removed events may stand between the parked ones, since a Progress names each.
func (g *Group) SpansMax() int { return max(g.o.Window/4, 1) }

// Unpark removes parked events by their numbers. It removes none and returns false if that would take more than
// SpansMax.
func (g *Group) Unpark(numbers ...uint64) bool {
	p := g.parking
	p.removed = slices.Clone(p.removed)
	for _, n := range numbers {
		p.removed = p.removed.with(Span{n, n + 1})
	}
	p.skipRemoved()
	if len(p.removed) > max(g.SpansMax(), len(g.parking.removed)) {
		return false
	}
	g.parking, g.changed = p, true
	return true
}

// Discard removes all parked events, and returns how many they were.
func (g *Group) Discard() uint64 {
	p := &g.parking
	n := p.count()
	if n > 0 {
		p.removed, g.changed = p.removed.with(Span{p.replayTo, p.end()}), true
		p.skipRemoved()
	}
	return n
}

// Replay asks for all parked events to be delivered again, and returns how many they are.
func (g *Group) Replay() uint64 {
	p := &g.parking
	n := p.count()
	p.replayTo, g.changed = p.end(), true
	return n
}

// ReplayMax is how many replayed events may be open. They can't be left in the log, so they take no more than half of
// the window: else a delay of one could stop all streams.
func (g *Group) ReplayMax() int { return g.o.Window / 2 }

// ReplayRoom is how many more may be.
func (g *Group) ReplayRoom() int { return min(g.Room(), max(g.ReplayMax()-g.parking.open, 0)) }

// Replaying returns the numbers of the parked events that the group wants back now.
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

// Revive takes the next of these.
func (g *Group) Revive(ev Event) {
	g.parking.replayed++
	g.parking.skipRemoved()
	g.Reopen(ev)
}

// Reopen takes an event that is parked no more. It gets all tries anew, before the later events of its stream that
// nobody has had.
func (g *Group) Reopen(ev Event) {
	g.changed = true
	if ev.Fate == event.Trimmed {
		g.missed++
		return
	}
	s := g.streamOf(ev.Event)
	at := len(s.items)
	for at > s.out && s.items[at-1].tries == 0 && s.items[at-1].place.Compare(ev.Place) > 0 {
		at--
	}
	g.add(s, at, ev).replayed = true
	g.parking.open++
	g.put(s)
}
