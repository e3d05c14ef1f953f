// Package group shares the events of one bucket among the consumers of a group. A [Group] is what the bucket's leader
// knows of the group: which events are open (not acknowledged yet), which consumer has them, and which events are
// parked because they have failed too often. The package does no I/O: node/coordinator offers a Group the events of the
// log, and stores its [Progress].
//
// The open events of a stream stand in a queue. One consumer at a time holds the first events of that queue, under a
// lease. So acknowledging an event also acknowledges the earlier events of its lease.
package group

import (
	"cmp"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// Options are the settings of a Group.
type Options struct {
	*event.Group
	Window int    // how many open events are kept; twice as many entries may be in a Progress
	Lease  uint32 // leases are counted from here; it is random, so that those of another leader don't match
}

// Group is the state of a group in a bucket.
type Group struct {
	o Options

	head    event.Place // all events up to it were offered
	touched event.Place // no later event was handed out or finished

	open    map[event.Ref]*item
	streams map[event.StreamKey]*stream
	all     []*stream // the same, in an order that chance has no part in
	ready   queue     // streams whose first event may be handed out, the oldest first
	held    queue     // those that are with consumers, by the end of the lease
	delayed queue     // those whose first event has to wait, by the end of that
	hungry  []*stream // those that may want the events that they have left in the log
	waiting int       // events of the streams in ready
	left    int       // streams that have left events in the log

	parking parking
	missed  uint64 // events that were trimmed before they were done
	skipped uint64 // more of those, which stand behind head and will not be offered
	changed bool   // since the last Progress, in more than head
	moved   bool   // head has, since then

	reasonBytes int // of the open events
}

// Event is an event as it was read from the log.
type Event struct {
	*event.Event
	Place  event.Place
	Size   int   // of its transaction, in bytes
	Stored int64 // the commit time of that, 0 if it has none
}

// Bare returns the event with no more than the group keeps of it, in memory of its own.
func (e Event) Bare() Event {
	e.Event = &event.Event{
		Partition: e.Partition, Sequence: e.Sequence, Key: e.Key, Stream: strings.Clone(e.Stream), Version: e.Version,
		Timestamp: e.Timestamp, Fate: e.Fate,
	}
	return e
}

// item is an open event.
type item struct {
	event.Ref
	stream    *stream
	version   event.Version
	place     event.Place
	time      int64
	size      int
	tries     int
	notBefore actor.Instant
	dealt     bool // a consumer may have a receipt for it
	replayed  bool // it was parked: it is older than those around it
	suspect   bool // its last consumer fell silent or went away
	gap       bool // a later event of its stream is finished, so it can't be left in the log with all that follow
	done      bool // by a late acknowledgement, while another consumer has it

	cause  event.Cause // of its last failure; a Progress has neither this nor the reason
	reason string
}

// New returns a group that has nothing open, and wants the events behind a place.
func New(o Options, head event.Place) *Group {
	return &Group{
		o: o, head: head, touched: head, changed: true,
		open: make(map[event.Ref]*item), streams: make(map[event.StreamKey]*stream),
	}
}

// Update sets the timeout of leases that begin from now on, and the tries.
func (g *Group) Update(timeout actor.Instant, tries int) {
	def := *g.o.Group
	def.Timeout, def.Tries, g.o.Group = timeout, tries, &def
}

// Refilter sets the filter for the events that are offered or read again from now on. Open events stay open.
func (g *Group) Refilter(f event.Filter, revision uint64) {
	def := *g.o.Group
	def.Filter = f
	def.Revision = revision
	g.o.Group = &def
}

// Timeout is how long a lease lasts.
func (g *Group) Timeout() actor.Instant { return g.o.Timeout }

// Head is the place of the last event that was offered.
func (g *Group) Head() event.Place { return g.head }

// Ready returns how many events could be handed out now, and to how many consumers.
func (g *Group) Ready() (events, streams int) { return g.waiting, g.ready.Len() }

// Len is how many open events the group has in memory.
func (g *Group) Len() int { return len(g.open) }

// Size is its memory, in open events.
func (g *Group) Size() int { return len(g.open) + len(g.parking.recent)/16 }

// Room is how many more events the group takes. Delayed streams give way: else one of them could stop all others.
func (g *Group) Room() int {
	if g.room() <= 0 {
		g.shedAll(g.delayed)
	}
	return max(g.room(), 0)
}

// Shed leaves the events in the log that wait behind a delay or a lease, as far as that can be.
func (g *Group) Shed() {
	g.shedAll(g.delayed)
	g.shedAll(g.held)
}

func (g *Group) shedAll(streams queue) {
	for _, e := range streams {
		g.shed(e.stream)
	}
}

func (g *Group) room() int { return g.o.Window - len(g.open) - g.left - len(g.parking.list) }

func (g *Group) wants(ev *event.Event) bool { return ev.Fate != event.Trimmed && g.o.Filter.Wants(ev) }

// hasPrefix says whether a stream id begins with one of the group's prefixes.
func (g *Group) hasPrefix(stream string) bool {
	begins := func(prefix string) bool { return strings.HasPrefix(stream, prefix) }
	return begins(g.o.Filter.Prefix) || slices.ContainsFunc(g.o.Filter.OtherPrefixes, begins)
}

// Ignores says whether the group would neither deliver an event nor count it as missed.
func (g *Group) Ignores(ev *event.Event) bool {
	if ev.Fate == event.Trimmed {
		return !g.hasPrefix(ev.Stream)
	}
	return !g.wants(ev)
}

// Advance moves the head to a place. The group must have been offered all events before it that it does not ignore.
func (g *Group) Advance(to event.Place) {
	g.head = to
	g.moved = true
	g.miss(g.skipped, to)
	g.skipped = 0
}

// Offer takes the next event of the log, wanted or not. There must be Room.
func (g *Group) Offer(ev Event) {
	g.Advance(ev.Place)
	if g.Ignores(ev.Event) {
		return
	}
	if ev.Fate == event.Trimmed {
		if s := g.streams[event.StreamKey{Key: ev.Key, ID: ev.Stream}]; s == nil || s.rest == nil { // else a refill counts it
			g.miss(1, ev.Place)
			return
		}
	}
	s := g.streamOf(ev.Event)
	if s.rest == nil && s.in == &g.delayed {
		g.leave(s, ev.Sequence, ev.Place, ev.Version)
	}
	if s.rest != nil {
		s.rest.end = ev.Version + 1
		return
	}
	g.add(s, len(s.items), ev)
	g.put(s)
}

// Skip says that so many events behind the head are trimmed, and will not be offered.
func (g *Group) Skip(n uint64) { g.skipped = n }

// miss counts trimmed events up to a place. No Progress stands before that, or the next leader would count them again.
func (g *Group) miss(n uint64, at event.Place) {
	if n > 0 {
		g.missed += n
		g.touch(at)
	}
}

func (g *Group) streamOf(ev *event.Event) *stream {
	s := g.streams[event.StreamKey{Key: ev.Key, ID: ev.Stream}]
	if s == nil {
		s = &stream{key: event.StreamKey{Key: ev.Key, ID: strings.Clone(ev.Stream)}, partition: ev.Partition, nth: len(g.all)}
		g.streams[s.key], g.all = s, append(g.all, s)
	}
	return s
}

// add puts an event into the queue of its stream.
func (g *Group) add(s *stream, at int, ev Event) *item {
	it := &item{
		Ref: event.Ref{Partition: ev.Partition, Sequence: ev.Sequence}, stream: s, version: ev.Version, place: ev.Place,
		time: cmp.Or(ev.Stored, ev.Timestamp), size: ev.Size,
	}
	g.open[it.Ref], s.items = it, slices.Insert(s.items, at, it)
	return it
}

// finish notes that an event is done or parked. The caller takes it out of its queue.
func (g *Group) finish(it *item) {
	delete(g.open, it.Ref)
	g.setReason(it, "")
	if it.replayed {
		g.parking.open--
	}
	g.passed(it)
}

// passed notes that an event will not be handed out again.
func (g *Group) passed(it *item) {
	g.touch(it.place)
	for _, before := range it.stream.items {
		if before == it {
			break
		}
		before.gap = true
	}
}

func (g *Group) touch(at event.Place) {
	g.changed = true
	if at.Compare(g.touched) > 0 {
		g.touched = at
	}
}
