package group

import "sierradb/core/event"

// A delayed stream leaves its later events in the log, so that it takes no room from other streams. When the stream has
// no more events in memory, the group asks for a refill: the coordinator reads the next events again, by version.

// rest stands for the open events of a stream that are not in memory: all wanted events from a version on, up to the
// head of the group.
type rest struct {
	from   event.Version
	end    event.Version  // no event from this version on has been offered since the group was made or resumed
	anchor event.Sequence // of any event of the stream; a Progress names the stream by that event
	place  event.Place    // no event of the rest is before this place

	// Neither a Progress nor a hold says where a rest ends. So the lag of a rest that is resumed from these is computed
	// from the length of the stream.
	resumed bool
	length  event.Version // 0 until Group.Measured is called
}

func (r *rest) isUnmeasured() bool { return r.resumed && r.length == 0 }

// lag returns how many events the rest has at most. A rest that is not measured yet counts as at least one event.
func (r *rest) lag() uint64 {
	if r.isUnmeasured() {
		return uint64(max(r.end, r.from+1) - r.from)
	}
	return uint64(max(r.end, r.length, r.from) - r.from)
}

// Unmeasured returns the streams whose lag the group can't tell, because an earlier leader or a hold has left their
// events in the log.
func (g *Group) Unmeasured() (streams []event.Source) {
	for _, s := range g.all {
		if s.rest != nil && s.rest.isUnmeasured() {
			key := s.key
			streams = append(streams, event.Source{Partition: s.partition, Stream: &key})
		}
	}
	return streams
}

// Measured takes the length of a stream that Unmeasured has returned.
func (g *Group) Measured(key event.StreamKey, length event.Version) {
	if s := g.streams[key]; s != nil && s.rest != nil {
		s.rest.length = length
	}
}

// beginRest lets the rest of a stream begin at a version, and makes that rest if the stream has none.
func (g *Group) beginRest(s *stream, anchor event.Sequence, at event.Place, from event.Version) {
	if s.rest == nil {
		s.rest = &rest{end: from + 1}
		g.rests++
	}
	s.rest.from = from
	s.rest.anchor = anchor
	s.rest.place = at
}

// beginUnmeasuredRest is beginRest for a stream of which the group does not know how many events it has been offered.
func (g *Group) beginUnmeasuredRest(s *stream, anchor event.Sequence, at event.Place, from event.Version) {
	g.beginRest(s, anchor, at, from)
	s.rest.end = from
	s.rest.resumed = true
}

// Shed frees memory: it leaves as many events as possible in the log that wait behind a delay or a lease.
func (g *Group) Shed() {
	g.shedAll(g.delayed)
	g.shedAll(g.leased)
}

func (g *Group) shedAll(streams streamHeap) {
	for _, s := range streams {
		g.shed(s.stream)
	}
}

// shed moves the last events of a stream from memory to the rest. The first event always stays.
func (g *Group) shed(s *stream) {
	if g.opts.AfterDue { // the log does not have the stream's events in the order in which they are handed out
		return
	}
	for last := len(s.events) - 1; last > 0; last-- {
		e := s.events[last]
		if e.mustStayInMemory() {
			return
		}
		g.beginRest(s, e.Sequence, e.place, e.version)
		g.dropEvent(e)
		s.events[last] = nil
		s.events = s.events[:last]
	}
}

// mustStayInMemory reports whether the group would lose something by reading an event from the log again.
func (e *openEvent) mustStayInMemory() bool {
	hasOwnDelay := e.notBefore != 0
	mayGetAnswer := e.stream.leased > 0 && e.dealt
	return e.isOvertaken() || e.mustPark || hasOwnDelay || mayGetAnswer
}

func (s *stream) needsRefill() bool { return s.rest != nil && len(s.events) == 0 }

// refillMax is how many events a group asks for at a time, of a rest or of the parked events.
const refillMax = 256

// Refill asks for events of a stream.
type Refill struct {
	Partition event.PartitionID
	Stream    event.StreamKey
	From      event.Version
	Limit     int
}

// Hungry returns the refill that the group wants next, if it wants any. The result stays the same until the caller has
// answered with Refill or Refilled.
func (g *Group) Hungry() (Refill, bool) {
	for len(g.toRefill) > 0 {
		s := g.toRefill[0]
		if s.needsRefill() {
			return Refill{s.partition, s.key, s.rest.from, min(max(g.Room(), 1), refillMax)}, true
		}
		s.isInToRefill = false
		g.toRefill[0] = nil
		g.toRefill = g.toRefill[1:]
	}
	return Refill{}, false
}

// Refill takes the next event of the stream that Hungry has named, whether or not the group wants that event. It
// returns false if the group takes no more events of the stream now.
func (g *Group) Refill(ev Event) bool {
	s := g.findStream(ev.Event)
	switch {
	case s == nil || s.rest == nil:
		return false
	case len(s.events) > 0 && g.freeInWindow() <= 0:
		return false
	case ev.Place.Compare(g.head) > 0 || g.holding.has(ev.Event): // the event will be offered, or its hold will end
		g.advanceRest(s, ev.Version)
		g.endRest(s)
		return false
	}
	g.countMissed(g.missedAmong(s.partition, s.key, s.rest.from, ev.Version), ev.Place)
	if ev.Fate == event.Trimmed {
		g.countMissed(g.missedOf(ev.Event), ev.Place)
	}
	s.rest.from = ev.Version + 1
	if g.wants(ev.Event) {
		g.insert(s, len(s.events), ev)
		g.schedule(s)
	}
	return true
}

// Refilled tells the group that it has got all events of a stream below the version next, and that the stream had no
// later events a moment ago.
func (g *Group) Refilled(key event.StreamKey, next event.Version) {
	if s := g.streams[key]; s != nil && s.rest != nil {
		g.advanceRest(s, next)
		if s.rest.from >= s.rest.end {
			g.endRest(s)
		}
	}
}

// advanceRest lets a rest begin at the version to, because the log no longer has the earlier events of that rest.
func (g *Group) advanceRest(s *stream, to event.Version) {
	end := min(to, s.rest.end)
	g.countMissed(g.missedAmong(s.partition, s.key, s.rest.from, end), g.head)
	s.rest.from = max(s.rest.from, to)
}

func (g *Group) endRest(s *stream) {
	s.rest = nil
	g.rests--
	g.changed = true
	g.schedule(s)
}
