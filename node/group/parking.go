package group

import (
	"slices"

	"sierradb/core/event"
)

// Parked events are numbered, and each is recorded as the event with that version of a stream of its own. It stands in
// a Progress before it is recorded: so whoever leads next records the same under the same number, and none is parked
// twice or forgotten.
type parking struct {
	recorded uint64        // so many are in their stream
	list     []event.Dealt // those that follow
	stored   uint64        // all below this number are recorded, or in a Progress that is committed
	replayed uint64        // all below it have come back
	replayTo uint64        // and all below this one shall
	open     int           // of those that have come back
}

func (p *parking) end() uint64 { return p.recorded + uint64(len(p.list)) }

func (g *Group) park(it *item) {
	s := it.stream
	g.finish(it)
	s.items = slices.DeleteFunc(s.items, func(o *item) bool { return o == it })
	g.parking.list = append(g.parking.list, event.Dealt{Receipt: event.Receipt{Ref: it.Ref}, Tries: it.tries})
}

// Unrecorded returns the parked events that are to be recorded now, and the number of the first.
func (g *Group) Unrecorded() (first uint64, list []event.Dealt) {
	p := &g.parking
	return p.recorded, p.list[:p.stored-p.recorded]
}

// Recorded says how many parked events their stream has. It returns false if the group knows of fewer: then another
// leader has gone on.
func (g *Group) Recorded(n uint64) bool {
	p := &g.parking
	if n < p.recorded || n > p.stored {
		return false
	}
	p.list, p.recorded, g.changed = slices.Delete(p.list, 0, int(n-p.recorded)), n, true
	return true
}

// Parked returns the events that are parked: the numbers of those that are recorded, and the others.
func (g *Group) Parked() (from, to uint64, others []event.Dealt) {
	p := &g.parking
	to = max(p.recorded, p.replayTo)
	return p.replayTo, to, slices.Clone(p.list[to-p.recorded:])
}

// Replay wishes all parked events back, and returns how many they are.
func (g *Group) Replay() uint64 {
	p := &g.parking
	n := p.end() - p.replayTo
	p.replayTo, g.changed = p.end(), true
	return n
}

// Replaying returns the numbers of the parked events that the group wants back now. They can't be left in the
// log, so they take no more than half of the window: else a delay of one could stop all streams.
func (g *Group) Replaying() (from uint64, n int) {
	p := &g.parking
	if to := min(p.replayTo, p.recorded); to > p.replayed {
		n = int(min(to-p.replayed, uint64(min(g.Room(), max(g.o.Window/2-p.open, 0))), refillMax))
	}
	return p.replayed, n
}

// Revive takes the next of these. It gets all tries anew, before the later events of its stream that nobody has had.
func (g *Group) Revive(ev Event) {
	g.parking.replayed++
	if g.changed = true; ev.Fate == event.Trimmed {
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
