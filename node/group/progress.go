package group

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// Progress is what the next leader needs to go on. It says where events are, and nothing of their content.
type Progress struct {
	Head  event.Place // all events up to it are done or parked, but those of Open
	Saved int64       // milliseconds since 1970
	Open  []Open      // those of a stream in the order of its queue

	Recorded, Replayed, ReplayTo uint64   // numbers of parked events: see parking
	Parking                      []Parked // those from Recorded on
	Removed                      []Span   // those from Replayed on that are parked no more
	Missed                       uint64   // events that were trimmed before they were done
	// Revision is that of the group's filter. Whoever goes on from here must not use an earlier filter.
	Revision uint64
}

// Open is an event that is not done. With Rest it stands for all wanted events of its stream from version From on
// instead.
type Open struct {
	event.Ref
	Tries             int
	Delay             actor.Instant // what was left of it at Progress.Saved
	Waits             bool          // a consumer has asked for that delay, and the event has not failed
	Replayed, Suspect bool
	Gap               bool // a later event of its stream is finished
	Rest              bool
	From              event.Version
}

// Unsaved says what a Progress would have that the last one lacks: anything that consumers have done, at least another
// head, or parked events, which wait for it.
func (g *Group) Unsaved() (changed, moved, parked bool) {
	return g.changed, g.moved, g.parking.stored < g.parking.end()
}

// Progress returns how far the group is. Events that were only read ahead are left to be read again, so that its size
// goes by what consumers have and what has failed.
func (g *Group) Progress(now actor.Instant, wall int64) *Progress {
	k := &g.parking
	p := &Progress{
		Head: g.head, Saved: wall, Recorded: k.recorded, Replayed: k.replayed, ReplayTo: k.replayTo,
		Parking: slices.Clone(k.list), Removed: slices.Clone(k.removed), Missed: g.missed, Revision: g.o.Revision,
	}
	for _, s := range g.all {
		rest := Open{Rest: s.rest != nil}
		if rest.Rest {
			rest.Ref, rest.From = event.Ref{Partition: s.partition, Sequence: s.rest.anchor}, s.rest.from
		}
		for i, it := range s.items {
			tries := it.tries
			if i < s.out { // the next leader takes the event from its consumer, which is no failure
				tries--
			}
			switch {
			case it.done:
			case it.place.Compare(g.touched) > 0:
				p.Head = g.touched
				if it.version < rest.From {
					rest.Ref, rest.From = it.Ref, it.version
				}
			default:
				p.Open = append(p.Open, Open{
					Ref: it.Ref, Tries: tries, Delay: max(it.notBefore-now, 0), Replayed: it.replayed, Suspect: it.suspect,
					Gap: it.gap, Waits: it.notBefore > now && it.notBefore == s.waitEnd,
				})
			}
		}
		if rest.Rest {
			p.Open = append(p.Open, rest)
		}
	}
	g.changed, g.moved = false, false
	return p
}

// Stored says that a Progress of the group is committed.
func (g *Group) Stored(p *Progress) { g.parking.stored = p.Recorded + uint64(len(p.Parking)) }

// Resume returns a group that goes on from a Progress. Before anything else, it must get each of the open events with
// [Group.Restore], in order.
func Resume(o Options, p *Progress) *Group {
	g := New(o, p.Head)
	g.changed, g.missed = false, p.Missed
	g.parking = parking{
		recorded: p.Recorded, list: slices.Clone(p.Parking), replayed: p.Replayed, replayTo: p.ReplayTo,
		removed: slices.Clone(p.Removed),
	}
	g.Stored(p)
	g.Remember(p.Parking)
	return g
}

// Restore takes an open event of a Progress, which was saved so long ago. Whoever had it may have been through with it
// a moment later: so it is neither kept for that consumer nor parked, but handed out again.
func (g *Group) Restore(o *Open, ev Event, now, ago actor.Instant) {
	s := g.streamOf(ev.Event)
	if o.Rest {
		if ev.Version > o.From { // older releases may name a later event, so it is unknown where the rest begins
			ev.Place = event.Place{}
		}
		g.leave(s, o.Sequence, ev.Place, o.From)
		s.rest.end, s.rest.resumed = o.From, true
	} else if ev.Fate == event.Trimmed {
		g.missed++
	} else {
		it := g.add(s, len(s.items), ev)
		it.dealt = true
		it.gap = o.Gap
		if o.Replayed {
			g.parking.open++
		}
		it.tries, it.replayed, it.suspect = o.Tries, o.Replayed, o.Suspect
		if o.Delay > ago {
			it.notBefore = now + o.Delay - ago
		}
		if o.Waits {
			s.waitEnd = now + o.Delay - ago
		} else if o.Delay > 0 {
			it.cause = event.Failed
		}
	}
	g.put(s)
}
