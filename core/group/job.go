package group

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// A group stores nothing for an acknowledged event. It infers that an event is done: the event is selected and passed,
// but it is not open, held or parked. A History has the other ways in which an event can get there.

// History says which passed events may not have been acknowledged.
type History struct {
	IsKept bool // the other fields count; a store of format 7 keeps no history
	// Skipped is after all events that the group may have passed without delivering them: because of its start, a move or
	// an earlier filter, or at a time when it kept no history.
	Skipped   Boundary
	Discarded []Span // the numbers of the parked events that an operator has discarded, from KnownFrom on
	KnownFrom uint64 // a parked event with a lower number may have been discarded
}

// KeepHistory lets the group keep a history from now on, if it does not yet.
func (g *Group) KeepHistory() {
	if !g.history.IsKept {
		g.history = History{IsKept: true, Skipped: g.heads().Later(g.moves.Reached)}
	}
}

// NoteSkipped tells the group that it may have passed over any event up to its heads, or up to a place.
func (g *Group) NoteSkipped(upTo event.Place) {
	g.history.Skipped = g.history.Skipped.Later(g.heads()).Later(Boundary{Place: upTo})
}

// NoteDiscarded tells the group that an operator has discarded the parked events with some numbers. A Progress names
// each run of these numbers, so the group drops the oldest runs.
func (g *Group) NoteDiscarded(numbers Span) {
	h := &g.history
	numbers.From = max(numbers.From, h.KnownFrom)
	if !h.IsKept || numbers.From >= numbers.To {
		return
	}
	h.Discarded = spans(h.Discarded).with(numbers)
	if len(h.Discarded) > max(g.SpansMax()/4, 1) {
		h.KnownFrom = h.Discarded[0].To
		h.Discarded = h.Discarded[1:]
	}
}

// IsDiscarded reports whether an operator is known to have discarded the parked event with a number.
func (h *History) IsDiscarded(number uint64) bool { return spans(h.Discarded).contains(number) }

func (h History) clone() History {
	h.Discarded = slices.Clone(h.Discarded)
	return h
}

// TellingRecords returns the numbers of the parked events whose records JobState needs.
func (g *Group) TellingRecords() Span {
	numbers := Span{g.parking.replayed, g.parking.end()}
	if h := &g.history; h.KnownFrom > 0 {
		numbers.From = 0
	} else if len(h.Discarded) > 0 {
		numbers.From = min(numbers.From, h.Discarded[0].From)
	}
	return numbers
}

// IsOpen reports whether the group has an event in memory. JobState needs no records for such an event.
func (g *Group) IsOpen(ref event.Ref) bool {
	e := g.open[ref]
	return e != nil && !e.ackedLate
}

// JobState says what has become of an event. numbers has those of TellingRecords under which the event was parked. The
// group knows nothing of pauses and due times, so it says JobAwaitsWorker for the events that wait for these.
func (g *Group) JobState(ev Event, numbers []uint64) event.JobState {
	ref := event.Ref{Partition: ev.Partition, Sequence: ev.Sequence}
	s := g.findStream(ev.Event)
	switch {
	case g.IsOpen(ref):
		return g.open[ref].jobState()
	case slices.ContainsFunc(numbers, g.IsParked):
		return event.JobParked
	case slices.ContainsFunc(numbers, g.parking.isListed): // it waits for its replay
		return event.JobAwaitsWorker
	case ev.Fate != event.Kept:
		return event.JobUnknown
	case !g.opts.Filter.Wants(ev.Event):
		return event.JobUnselected
	case g.holding.has(ev.Event) && !g.holding.isHolder(ev.Event):
		return event.JobAwaitsParked
	case g.HasPassed(ev) && (s == nil || s.rest == nil || ev.Version < s.rest.from):
		return g.finishedState(ev, numbers)
	case s != nil && len(s.events) > 0:
		return event.JobAwaitsStream
	}
	return event.JobAwaitsWorker
}

func (e *openEvent) jobState() event.JobState {
	switch index := slices.Index(e.stream.events, e); {
	case index < e.stream.leased:
		return event.JobLeased
	case index > 0:
		return event.JobAwaitsStream
	case e.notBefore != 0:
		return event.JobAwaitsDelay
	}
	return event.JobAwaitsWorker
}

// finishedState is JobState for an event that the group has passed, and will not deliver.
func (g *Group) finishedState(ev Event, numbers []uint64) event.JobState {
	h := &g.history
	state := event.JobDone
	if !h.IsKept || g.IsBefore(ev, h.Skipped) {
		state = event.JobUnknown
	}
	for _, number := range numbers {
		mayBeRepeated := number < g.moves.Parked && !g.IsBefore(ev, h.Skipped)
		switch isDiscarded := h.IsDiscarded(number); {
		case isDiscarded && !mayBeRepeated:
			return event.JobDiscarded
		case isDiscarded || number < h.KnownFrom:
			state = event.JobUnknown
		}
	}
	return state
}

// Describe returns what Pending would say of an open event.
func (g *Group) Describe(ref event.Ref, now actor.Instant) event.Dealt {
	return g.describe(g.open[ref], now)
}
