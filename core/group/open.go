package group

import (
	"cmp"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// An openEvent is what a group keeps of an event that is not finished.
type openEvent struct {
	event.Ref
	stream  *stream
	version event.Version
	place   event.Place
	time    int64 // the commit time, or else the timestamp; with AfterDue, the due time if that is later
	size    int   // of the event's transaction, in bytes

	tries     int           // how often the event was handed out, including a lease that still lasts
	notBefore actor.Instant // the end of the event's delay; 0: the event is not delayed
	isInRun   bool          // the job is repeated in the group's run
	dealt     bool          // a consumer may have a receipt for the event
	replayed  bool          // the event was parked, so it is older than its neighbours in the stream's list
	suspect   bool          // the last consumer of the event fell silent or disconnected
	ackedLate bool          // a late receipt has acknowledged the event while another consumer holds it
	mustPark  bool          // the event is parked when it is the first of its stream: see Group.parkInTurn
	// beforeGap says that a later event of the stream is finished. The event can't be left in the log then, because the
	// finished event would be read again with it.
	beforeGap bool

	// The cause and the reason of the last failure. A Progress has neither.
	cause  event.Cause
	reason string
}

// follows reports whether e is the next event after previous in the same transaction, so that one read gets both.
func (e *openEvent) follows(previous *openEvent) bool {
	sameTransaction := e.place.Segment == previous.place.Segment && e.place.Offset == previous.place.Offset
	return sameTransaction && e.place.Item == previous.place.Item+1
}

func compareByPlace(a, b *openEvent) int { return a.place.Compare(b.place) }

// insert opens an event at an index of its stream's list.
func (g *Group) insert(s *stream, index int, ev Event) *openEvent {
	e := &openEvent{
		Ref: event.Ref{Partition: ev.Partition, Sequence: ev.Sequence}, stream: s, version: ev.Version, place: ev.Place,
		time: cmp.Or(ev.Stored, ev.Timestamp), size: ev.Size, isInRun: g.isInRun(ev),
	}
	if g.opts.AfterDue {
		e.time = max(e.time, ev.Due)
	}
	g.open[e.Ref] = e
	s.events = slices.Insert(s.events, index, e)
	return e
}

// finish notes that an event is acknowledged, parked or trimmed. The caller removes the event from its stream's list.
func (g *Group) finish(e *openEvent) {
	g.dropEvent(e)
	if e.replayed {
		g.parking.openReplayed--
	}
	g.markGap(e)
}

// dropEvent frees the memory of an event. The caller removes the event from its stream's list.
func (g *Group) dropEvent(e *openEvent) {
	delete(g.open, e.Ref)
	g.setReason(e, "")
}

// markGap notes that an event will not be handed out again, although earlier events of its stream may be.
func (g *Group) markGap(e *openEvent) {
	g.touch(e.place)
	for _, earlier := range e.stream.events {
		if earlier == e {
			break
		}
		isNewer := e.replayed && earlier.version > e.version
		earlier.beforeGap = earlier.beforeGap || !isNewer
	}
}

// touch notes that the next Progress has to cover the events up to a place.
func (g *Group) touch(at event.Place) {
	g.changed = true
	if at.Compare(g.touched) > 0 {
		g.touched = at
	}
}
