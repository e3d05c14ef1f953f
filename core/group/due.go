package group

import "sierradb/core/event"

// A group with AfterDue has two heads: its head in the log, and a due head, which is a key in the order of due times.
// The group has been offered exactly the events that both heads have passed. So an event is offered by the head that
// passes it last, and an event that waits for its due time takes no memory. The due head counts as having passed all
// events without a due time.
//
// Such a group hands out a stream's events in the order in which they were offered, and not by version. So it leaves
// no events in the log, and its Progress names all open events.

// DueHead returns the lowest key that the due head has not passed.
func (g *Group) DueHead() event.DueKey { return g.dueHead }

// IsBeforeDueHead reports whether the due head has passed an event.
func (g *Group) IsBeforeDueHead(ev *event.Event) bool {
	return ev.Due == 0 || ev.DueKey().Compare(g.dueHead) < 0
}

// AdvanceDue moves the due head to a key. The group must have been offered all events with lower keys that it does not
// ignore, as far as the head in the log has passed them.
func (g *Group) AdvanceDue(to event.DueKey) {
	g.moved = g.moved || to != g.dueHead
	g.dueHead = to
}

// OfferDue takes an event that both heads have passed, whether or not the group wants it. The group must have Room. To
// delete an event is to cancel its job, so a deleted event is neither delivered nor counted as missed.
func (g *Group) OfferDue(ev Event) {
	if ev.Fate != event.Kept || !g.wants(ev.Event) {
		return
	}
	s := g.ensureStream(ev.Event)
	g.insert(s, len(s.events), ev)
	g.touch(ev.Place)
	g.schedule(s)
}

// rankOf returns the rank of a ready stream whose first event is e.
func (g *Group) rankOf(e *openEvent) rank {
	if !g.opts.AfterDue {
		return rankOfPlace(e.place)
	}
	const sequenceBits = 48
	return rank{high: uint64(e.time), low: uint64(e.Partition)<<sequenceBits | uint64(e.Sequence)}
}
