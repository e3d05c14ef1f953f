package group

import (
	"cmp"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// What a group tells an operator.

// Prune finishes the events that were trimmed since they were read, but for those that consumers have.
func (g *Group) Prune(fateOf func(*event.Event, event.Place) (event.Fate, error)) {
	for _, s := range slices.Clone(g.all) {
		ev := event.Event{Partition: s.partition, Key: s.key.Key, Stream: s.key.ID}
		kept := s.items[:s.out:s.out]
		for _, it := range s.items[s.out:] {
			ev.Version, ev.Sequence = it.version, it.Sequence
			if fate, _ := fateOf(&ev, it.place); fate == event.Trimmed { // after an error, its delivery asks again
				g.missed++
				g.finish(it)
			} else {
				kept = append(kept, it)
			}
		}
		if len(kept) < len(s.items) {
			s.items = kept
			g.put(s)
		}
	}
}

// Through returns a place up to which all events are done, or were parked.
func (g *Group) Through() event.Place {
	through := g.head
	before := func(p event.Place) {
		if p.Item > 0 {
			p.Item--
		} else if p != (event.Place{}) { // frames begin at multiples of 8
			p = event.Place{Segment: p.Segment, Offset: p.Offset - 8, Item: math.MaxUint16}
		}
		if p.Compare(through) < 0 {
			through = p
		}
	}
	for _, s := range g.all {
		if s.rest != nil {
			before(s.rest.place)
		}
		for _, it := range s.items {
			if !it.done && !it.replayed {
				before(it.place)
			}
		}
	}
	return through
}

// State says how far the group is with the events that it was offered. age returns how many milliseconds ago an event
// was due that has a place and a commit time.
func (g *Group) State(now actor.Instant, age func(event.Place, int64) int64) event.GroupState {
	p := &g.parking
	st := event.GroupState{Lag: p.removed.others(p.replayed, p.replayTo), Parked: p.count(), Missed: g.missed + g.skipped}
	for _, s := range g.all {
		if s.in == &g.delayed {
			st.Delayed++
		}
		if s.isWaiting() {
			continue
		}
		if s.rest != nil {
			st.Lag += s.rest.lag()
		}
		ageMax := int64(math.MaxInt64)
		if s.waitEnd != 0 && s.waitEnd <= now {
			ageMax = max(int64((now-s.waitEnd)/actor.Millisecond), 1)
		}
		pending := uint64(0)
		for i, it := range s.items {
			if it.done {
				continue
			}
			st.Lag++
			if i < s.out {
				pending++
			}
			if it.time != 0 {
				st.Oldest = min(cmp.Or(st.Oldest, it.time), it.time)
				st.Age = max(st.Age, min(age(it.place, it.time), ageMax))
			}
		}
		st.Pending += pending
		if pending > 0 {
			st.AddConsumer(event.Consumer{Name: s.consumer, Pending: pending})
		}
	}
	return st
}
