package group

import (
	"cmp"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// This file computes what EGROUP STATE says of a group.

// Prune finishes the events that were trimmed since they were read, except those that consumers hold.
func (g *Group) Prune(fateOf func(*event.Event, event.Place) (event.Fate, error)) {
	for _, s := range slices.Clone(g.all) {
		ev := event.Event{Partition: s.partition, Key: s.key.Key, Stream: s.key.ID}
		kept := slices.Clip(s.events[:s.leased])
		for _, e := range s.events[s.leased:] {
			ev.Version = e.version
			ev.Sequence = e.Sequence
			// After an error the event stays, and its fate is checked again at its delivery.
			if fate, _ := fateOf(&ev, e.place); fate == event.Trimmed {
				g.missed += g.missedOf(&ev)
				g.finish(e)
			} else {
				kept = append(kept, e)
			}
		}
		if len(kept) < len(s.events) {
			s.events = kept
			g.schedule(s)
		}
	}
}

// Through returns a place up to which all events are done or held, or were parked.
func (g *Group) Through() event.Place {
	through := g.head
	stopBefore := func(open event.Place) {
		if before := placeBefore(open); before.Compare(through) < 0 {
			through = before
		}
	}
	for _, s := range g.all {
		if s.rest != nil {
			stopBefore(s.rest.place)
		}
		for _, e := range s.events {
			if !e.ackedLate && !e.replayed {
				stopBefore(e.place)
			}
		}
	}
	return through
}

// BeforeUnfinished returns a place before all events that the group may still deliver. parked has the places of the
// Listed events, or at least of the first one. The events that these hold come after them.
func (g *Group) BeforeUnfinished(parked []event.Place) event.Place {
	if g.opts.AfterDue || len(g.holding.releasing) > 0 { // the group does not know where those events are
		return event.Place{}
	}
	places := []event.Place{g.Through()}
	for _, place := range parked {
		places = append(places, placeBefore(place))
	}
	for _, s := range g.all {
		for _, e := range s.events {
			if e.replayed {
				places = append(places, placeBefore(e.place))
			}
		}
	}
	return slices.MinFunc(places, event.Place.Compare)
}

// placeBefore returns a place that is before p, but not before any earlier event. The zero place is returned as it is.
func placeBefore(p event.Place) event.Place {
	const frameAlignment = 8
	if p.Item > 0 {
		p.Item--
	} else if p != (event.Place{}) {
		p = event.Place{Segment: p.Segment, Offset: p.Offset - frameAlignment, Item: math.MaxUint16}
	}
	return p
}

// State returns how far the group is with the events that it was offered. age gets the place and the commit time of an
// event, and returns how many milliseconds ago the event was due.
func (g *Group) State(now actor.Instant, age func(event.Place, int64) int64) event.GroupState {
	p := &g.parking
	state := event.GroupState{
		Lag: p.removed.countAbsent(p.replayed, p.replayTo), Parked: p.count(), Missed: g.missed + g.missedAhead,
	}
	held, releasing := g.countHolds()
	state.Held = held
	state.Lag += releasing // their streams may have events
	for _, s := range g.all {
		if s.heap == &g.delayed {
			state.Delayed++
			if first := s.events[0]; first.time != 0 {
				state.DelayedAge = max(state.DelayedAge, age(first.place, first.time))
			}
		}
		if !s.isPostponed() {
			s.addLag(&state, now, age)
		}
	}
	return state
}

// addLag adds the open events of the stream to a state.
func (s *stream) addLag(state *event.GroupState, now actor.Instant, age func(event.Place, int64) int64) {
	if s.rest != nil {
		state.Lag += s.rest.lag()
	}
	ageMax := int64(math.MaxInt64)
	if s.waitEnd != 0 && s.waitEnd <= now { // a wait that a consumer has asked for does not count as lag
		ageMax = max(int64((now-s.waitEnd)/actor.Millisecond), 1)
	}
	pending := uint64(0)
	for i, e := range s.events {
		if e.ackedLate {
			continue
		}
		state.Lag++
		if i < s.leased {
			pending++
		}
		if e.time != 0 {
			state.Oldest = min(cmp.Or(state.Oldest, e.time), e.time)
			state.Age = max(state.Age, min(age(e.place, e.time), ageMax))
		}
	}
	state.Pending += pending
	if pending > 0 {
		state.AddConsumer(event.Consumer{Name: s.consumer, Pending: pending})
	}
}
