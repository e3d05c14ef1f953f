package group

import (
	"slices"
	"strings"

	"sierradb/core/event"
)

// This file takes the events of the log into a group, in the order of the log.

// Event is an event as it was read from the log.
type Event struct {
	*event.Event
	Place  event.Place
	Size   int   // of the event's transaction, in bytes
	Stored int64 // the commit time of the transaction; 0 if the transaction has none
}

// Bare returns a copy of the event that has only the fields which a group needs, and shares no memory with e.
func (e Event) Bare() Event {
	e.Event = &event.Event{
		Partition: e.Partition, Sequence: e.Sequence, Key: e.Key, Stream: strings.Clone(e.Stream), Version: e.Version,
		Timestamp: e.Timestamp, Due: e.Due, Fate: e.Fate,
	}
	return e
}

// Offer takes the next event of the log, whether or not the group wants that event. The group must have Room. A group
// with AfterDue gets its events by Advance and OfferDue instead.
func (g *Group) Offer(ev Event) {
	g.Advance(ev.Place)
	if g.Ignores(ev.Event) || g.holding.has(ev.Event) {
		return
	}
	if ev.Fate == event.Trimmed {
		// If the stream has a rest, the event is counted when that rest is read again.
		if s := g.findStream(ev.Event); s == nil || s.rest == nil {
			g.countMissed(g.missedOf(ev.Event), ev.Place)
			return
		}
	}
	s := g.ensureStream(ev.Event)
	if s.rest == nil && s.heap == &g.delayed {
		g.beginRest(s, ev.Sequence, ev.Place, ev.Version)
	}
	if s.rest != nil {
		s.rest.end = ev.Version + 1
		return
	}
	g.insert(s, len(s.events), ev)
	g.schedule(s)
}

// Advance moves the head to a place. The group must have been offered all earlier events that it does not ignore.
func (g *Group) Advance(to event.Place) {
	g.head = to
	g.moved = true
	g.countMissed(g.missedAhead, to)
	g.missedAhead = 0
}

// Skip tells the group that the next n events after the head are trimmed, and will not be offered.
func (g *Group) Skip(n uint64) {
	if !g.opts.AfterDue { // see OfferDue
		g.missedAhead = n
	}
}

// Ignores reports whether the group would neither deliver an event nor count the event as missed.
func (g *Group) Ignores(ev *event.Event) bool {
	if ev.Fate == event.Trimmed {
		return !g.hasPrefix(ev.Stream)
	}
	return !g.wants(ev)
}

func (g *Group) wants(ev *event.Event) bool {
	return ev.Fate != event.Trimmed && g.opts.Filter.Wants(ev) && !g.isLeftOut(ev)
}

// hasPrefix reports whether a stream id begins with one of the group's prefixes.
func (g *Group) hasPrefix(stream string) bool {
	begins := func(prefix string) bool { return strings.HasPrefix(stream, prefix) }
	return begins(g.opts.Filter.Prefix) || slices.ContainsFunc(g.opts.Filter.OtherPrefixes, begins)
}

// missedAmong returns how many trimmed events of a stream count as missed, from a version up to the version end.
func (g *Group) missedAmong(p event.PartitionID, stream event.StreamKey, from, end event.Version) uint64 {
	if from < end && g.opts.ErasedBelow != nil {
		from = max(from, g.opts.ErasedBelow(p, stream))
	}
	return uint64(end - min(end, from))
}

// missedOf returns 1 if a trimmed event counts as missed, and otherwise 0.
func (g *Group) missedOf(ev *event.Event) uint64 {
	return g.missedAmong(ev.Partition, event.StreamKey{Key: ev.Key, ID: ev.Stream}, ev.Version, ev.Version+1)
}

// countMissed counts n trimmed events up to a place. The head of a later Progress must not be before that place, or the
// next leader would count the same events again.
func (g *Group) countMissed(n uint64, at event.Place) {
	if n > 0 {
		g.missed += n
		g.touch(at)
	}
}
