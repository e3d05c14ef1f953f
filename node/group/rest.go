package group

import "sierradb/core/event"

// A delayed stream leaves its later events in the log, so that it takes no room from the others. They are read again,
// by version, when it has come to them.

// rest stands for the open events of a stream that are not in its queue: all wanted ones from a version on, up to the
// head of the group.
type rest struct {
	from, end event.Version  // none from end on has been offered since the group was made or resumed
	anchor    event.Sequence // of any event of the stream, by which a Progress names it
	place     event.Place    // no event from version from on stands before it
	// A Progress does not say where a rest ends. For the lag, length is that of the stream, once it is Measured.
	resumed bool
	length  event.Version
}

// lag is how many events the rest has at most. One that is not measured yet counts as one.
func (r *rest) lag() uint64 {
	if r.resumed && r.length == 0 {
		return uint64(max(r.end, r.from+1) - r.from)
	}
	return uint64(max(r.end, r.length, r.from) - r.from)
}

// Unmeasured returns the streams of which the group can't tell the lag, since an earlier leader has left their events
// in the log.
func (g *Group) Unmeasured() (streams []event.Source) {
	for _, s := range g.all {
		if s.rest != nil && s.rest.resumed && s.rest.length == 0 {
			key := s.key
			streams = append(streams, event.Source{Partition: s.partition, Stream: &key})
		}
	}
	return streams
}

// Measured takes the length of one of them.
func (g *Group) Measured(key event.StreamKey, length event.Version) {
	if s := g.streams[key]; s != nil && s.rest != nil {
		s.rest.length = length
	}
}

// refillMax is how many events of a rest are asked for at a time.
const refillMax = 256

func (g *Group) leave(s *stream, anchor event.Sequence, at event.Place, from event.Version) {
	if s.rest == nil {
		s.rest = &rest{end: from + 1}
		g.left++
	}
	s.rest.from, s.rest.anchor, s.rest.place = from, anchor, at
}

// shed leaves all events of a stream in the log that can be found there again, but its first. The log would not say
// that an event has a delay of its own. A stream with a lease keeps those that consumers have had.
func (g *Group) shed(s *stream) {
	for n := len(s.items) - 1; n > 0; n-- {
		it := s.items[n]
		if it.replayed || it.gap || it.notBefore != 0 || s.out > 0 && it.dealt {
			return
		}
		g.leave(s, it.Sequence, it.place, it.version)
		delete(g.open, it.Ref)
		g.setReason(it, "")
		s.items[n], s.items = nil, s.items[:n]
	}
}

func (g *Group) isHungry(s *stream) bool { return s.rest != nil && len(s.items) == 0 }

// Refill asks for events of a stream.
type Refill struct {
	Partition event.PartitionID
	Stream    event.StreamKey
	From      event.Version
	Limit     int
}

// Hungry returns which events of a stream the group wants next, if any. It asks for the same until it is Refilled.
func (g *Group) Hungry() (Refill, bool) {
	for len(g.hungry) > 0 {
		s := g.hungry[0]
		if g.isHungry(s) {
			return Refill{s.partition, s.key, s.rest.from, min(max(g.Room(), 1), refillMax)}, true
		}
		s.hungry, g.hungry[0], g.hungry = false, nil, g.hungry[1:]
	}
	return Refill{}, false
}

// Refill takes the next event of a stream that was Hungry, wanted or not. It returns false if it wants no more.
func (g *Group) Refill(ev Event) bool {
	s := g.streams[event.StreamKey{Key: ev.Key, ID: ev.Stream}]
	switch {
	case s == nil || s.rest == nil || len(s.items) > 0 && g.room() <= 0:
		return false
	case ev.Place.Compare(g.head) > 0: // it will be offered
		g.passRest(s, ev.Version)
		g.endRest(s)
		return false
	}
	g.miss(uint64(ev.Version-min(ev.Version, s.rest.from)), ev.Place)
	if ev.Fate == event.Trimmed {
		g.miss(1, ev.Place)
	}
	s.rest.from = ev.Version + 1
	if g.wants(ev.Event) {
		g.add(s, len(s.items), ev)
		g.put(s)
	}
	return true
}

// Refilled says that the group has got all events of a stream below a version, and that it had no others a moment ago.
func (g *Group) Refilled(key event.StreamKey, next event.Version) {
	if s := g.streams[key]; s != nil && s.rest != nil {
		g.passRest(s, next)
		if s.rest.from >= s.rest.end {
			g.endRest(s)
		}
	}
}

// passRest lets a rest begin at a version, since the log has no earlier events of it any more.
func (g *Group) passRest(s *stream, to event.Version) {
	end := min(to, s.rest.end)
	g.miss(uint64(end-min(end, s.rest.from)), g.head)
	s.rest.from = max(s.rest.from, to)
}

func (g *Group) endRest(s *stream) {
	s.rest, g.changed = nil, true
	g.left--
	g.put(s)
}
