package group

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// Progress is what the next leader needs to resume a group. It says where events are, and nothing of their content.
type Progress struct {
	Head  event.Place // all events up to this place are finished or held, except those in Open
	Saved int64       // when the progress was made, in milliseconds since 1970
	Open  []Open      // the events of one stream are in the order in which they are handed out

	Recorded, Replayed, ReplayTo uint64   // numbers of parked events: see the type parking
	Parking                      []Parked // the parked events from Recorded on
	Removed                      []Span   // the numbers from Replayed on whose events are no longer parked
	Missed                       uint64   // how many events were trimmed before they were done
	// Revision is the revision of the group's filter. A leader that resumes here must not use an earlier filter.
	Revision uint64
	DueHead  event.DueKey // with AfterDue, Head speaks only of the events before this key: see due.go

	// HoldsFrom is 1 + the lowest number of a parked event that holds its stream; 0: no stream is held.
	HoldsFrom uint64
	Releasing []Span // the numbers of discarded events whose holds have not ended yet

	Moves   Moves
	History History
}

// Open is an entry of a Progress. It stands for one open event or, if Rest is set, for all wanted events of that
// event's stream from the version From on.
type Open struct {
	event.Ref
	Tries             int
	Delay             actor.Instant // what was left of the event's delay at Progress.Saved
	Waits             bool          // a consumer has asked for the delay, and the event has not failed
	Replayed, Suspect bool
	Gap               bool // a later event of the stream is finished
	Rest              bool
	From              event.Version
}

// Unsaved reports what the next Progress would have that the last Progress lacks. changed stands for anything that
// consumers or operators have done, moved for a later head, and parked for parked events, which can't be recorded
// before a Progress has them.
func (g *Group) Unsaved() (changed, moved, parked bool) {
	return g.changed, g.moved, g.parking.committed < g.parking.end()
}

// Progress returns how far the group is. Events that were only read ahead are left out, and the next leader reads them
// again. So the size of the result depends only on the events that consumers hold or that have failed.
func (g *Group) Progress(now actor.Instant, wall int64) *Progress {
	parked := &g.parking
	p := &Progress{
		Head: g.head, Saved: wall, Missed: g.missed, Revision: g.opts.Revision, DueHead: g.dueHead,
		Recorded: parked.recorded, Replayed: parked.replayed, ReplayTo: parked.replayTo,
		Parking: slices.Clone(parked.unrecorded), Removed: slices.Clone(parked.removed),
		Moves: g.moves, History: g.history.clone(),
	}
	if h := &g.holding; len(h.holds) > 0 {
		p.HoldsFrom = 1 + h.holds[0].Number
		p.Releasing = slices.Clone(h.releasing)
	}
	for _, s := range g.all {
		g.addToProgress(p, s, now)
	}
	g.changed = false
	g.moved = false
	return p
}

// addToProgress adds the open events of a stream to a progress.
func (g *Group) addToProgress(p *Progress, s *stream, now actor.Instant) {
	var rest Open
	if s.rest != nil {
		rest = Open{Ref: event.Ref{Partition: s.partition, Sequence: s.rest.anchor}, Rest: true, From: s.rest.from}
	}
	for i, e := range s.events {
		tries := e.tries
		if i < s.leased { // the next leader takes the event from its consumer, which is no failure
			tries--
		}
		switch {
		case e.ackedLate:
		case e.place.Compare(g.touched) > 0: // the event was only read ahead
			p.Head = g.touched
			if e.version < rest.From {
				rest.Ref = e.Ref
				rest.From = e.version
			}
		default:
			p.Open = append(p.Open, Open{
				Ref: e.Ref, Tries: tries, Replayed: e.replayed, Suspect: e.suspect, Gap: e.beforeGap,
				Delay: max(e.notBefore-now, 0), Waits: e.notBefore > now && e.notBefore == s.waitEnd,
			})
		}
	}
	if rest.Rest {
		p.Open = append(p.Open, rest)
	}
}

// Stored tells the group that one of its progresses is committed.
func (g *Group) Stored(p *Progress) { g.parking.committed = p.Recorded + uint64(len(p.Parking)) }

// Resume returns a group that goes on from a Progress. Before any other use of the group, the caller must pass each
// entry of p.Open to [Group.Restore], in order, and the records of parked events to [Group.RestoreHolds].
func Resume(o Options, p *Progress) *Group {
	g := New(o, p.Head)
	g.changed = false
	g.missed = p.Missed
	g.moves = p.Moves
	g.history = p.History.clone()
	g.dueHead = p.DueHead
	g.parking = parking{
		recorded: p.Recorded, unrecorded: slices.Clone(p.Parking), replayed: p.Replayed, replayTo: p.ReplayTo,
		removed: slices.Clone(p.Removed),
	}
	g.holding.releasing = slices.Clone(p.Releasing)
	if p.Revision != o.Revision {
		g.NoteSkipped(p.Head)
	}
	g.Stored(p)
	g.Remember(p.Parking)
	return g
}

// Restore takes an entry of a Progress, and the event that the entry names. age is the time since the Progress was
// saved. A consumer may have acknowledged the event just after that save. The event is therefore neither kept for that
// consumer nor parked, but handed out again.
func (g *Group) Restore(o *Open, ev Event, now, age actor.Instant) {
	s := g.ensureStream(ev.Event)
	switch {
	case o.Rest:
		g.restoreRest(s, o, ev)
	case ev.Fate == event.Trimmed:
		g.missed += g.missedOf(ev.Event)
	default:
		g.restoreEvent(s, o, ev, now, age)
	}
	g.schedule(s)
}

func (g *Group) restoreRest(s *stream, o *Open, anchor Event) {
	place := anchor.Place
	if anchor.Version > o.From { // older releases may name a later event, so it is unknown where the rest begins
		place = event.Place{}
	}
	g.beginUnmeasuredRest(s, o.Sequence, place, o.From)
}

func (g *Group) restoreEvent(s *stream, o *Open, ev Event, now, age actor.Instant) {
	e := g.insert(s, len(s.events), ev)
	e.dealt = true
	e.beforeGap = o.Gap
	e.tries = o.Tries
	e.suspect = o.Suspect
	e.replayed = o.Replayed
	if o.Replayed {
		g.parking.openReplayed++
		if g.moves.Parked > 0 {
			g.leaveOut(e.Ref)
		}
	}
	delayEnd := now + o.Delay - age
	if o.Delay > age {
		e.notBefore = delayEnd
	}
	if o.Waits {
		s.waitEnd = delayEnd
	} else if o.Delay > 0 {
		e.cause = event.Failed
	}
}
