package group

import (
	"slices"

	"sierradb/core/event"
)

// A move takes effect when the catalog has it. Each bucket then stores the progress that it has, and resumes from
// [Progress.Moved]. So a move needs no change of a running Group, and any leader makes the same of it.
//
// After a move back, the head passes events that are parked. The group leaves these out, so that no event is parked
// twice.

// A Boundary divides the events of a bucket as the heads of a group do: see due.go.
type Boundary struct {
	Place event.Place
	Due   event.DueKey // counts only for a group with AfterDue
}

// StartOf returns where a group was created in a bucket, or to where it was last moved.
func StartOf(def *event.Group, bucket event.BucketID) Boundary {
	return Boundary{Place: def.Start[bucket], Due: event.DueKey{Time: def.DueStart}}
}

// Earlier returns the boundary before which exactly those events are that are before both boundaries.
func (b Boundary) Earlier(o Boundary) Boundary {
	return Boundary{
		Place: slices.MinFunc([]event.Place{b.Place, o.Place}, event.Place.Compare),
		Due:   slices.MinFunc([]event.DueKey{b.Due, o.Due}, event.DueKey.Compare),
	}
}

// Later returns a boundary before which all events are that are before either boundary.
func (b Boundary) Later(o Boundary) Boundary {
	return Boundary{
		Place: slices.MaxFunc([]event.Place{b.Place, o.Place}, event.Place.Compare),
		Due:   slices.MaxFunc([]event.DueKey{b.Due, o.Due}, event.DueKey.Compare),
	}
}

// IsBefore reports whether an event is before a boundary.
func (g *Group) IsBefore(ev Event, b Boundary) bool {
	return ev.Place.Compare(b.Place) <= 0 && (!g.opts.AfterDue || ev.Due == 0 || ev.DueKey().Compare(b.Due) < 0)
}

func (g *Group) heads() Boundary { return Boundary{g.head, g.dueHead} }

// HasPassed reports whether the heads of the group have passed an event.
func (g *Group) HasPassed(ev Event) bool { return g.IsBefore(ev, g.heads()) }

// Moves is what a Progress has of the moves of its group.
type Moves struct {
	Number  uint64   // of the last move that the bucket has applied
	Reached Boundary // no event after it was handed out before that move
	Parked  uint64   // the events that were parked before that move have lower numbers
	Run     Run
	// Target takes the place of the catalog's Start for a move that a split has found pending.
	Target *event.Place
}

// A Run is the jobs that are repeated under new keys: those between two boundaries.
type Run struct {
	Number   uint64 // as [event.Move.RunNumber]; 0: there is no run
	From, To Boundary
}

// Moved returns the progress from which a group resumes after its last move. After a move with Again, it still has all
// open events: the caller leaves out those that the group has not passed, and the rests that begin with such events.
func (p *Progress) Moved(def *event.Group, bucket event.BucketID) *Progress {
	target, heads := StartOf(def, bucket), Boundary{p.Head, p.DueHead}
	if p.Moves.Target != nil {
		target.Place = *p.Moves.Target
	}
	moved := *p
	moved.Moves = Moves{
		Number: def.Move.Number, Reached: p.Moves.Reached.Later(heads), Parked: p.Recorded + uint64(len(p.Parking)),
		Run: p.Moves.Run,
	}
	if def.Move.Again {
		run := &moved.Moves.Run
		if run.Number != def.Move.RunNumber {
			*run = Run{Number: def.Move.RunNumber, From: target, To: moved.Moves.Reached}
		}
		run.From = run.From.Earlier(target)
		target = target.Earlier(heads)
		moved.History.Skipped = p.History.Skipped.Earlier(target)
	} else {
		moved.Open = nil
		moved.History.Skipped = target
	}
	moved.Head = target.Place
	moved.DueHead = target.Due
	return &moved
}

// FinishMove completes a group that has resumed from [Progress.Moved], and has got its holds.
func (g *Group) FinishMove() {
	g.changed = true
	if g.opts.Move.Discards {
		g.Discard()
	}
	if h := &g.holding; !g.opts.Move.Again { // the held events before the target are given up, and the others will come
		for len(h.releasing) > 0 {
			index, found := h.find(h.releasing[0].From)
			if !found {
				break
			}
			h.remove(index)
		}
	}
}

// MoveNumber returns the number of the last move that the group has applied.
func (g *Group) MoveNumber() uint64 { return g.moves.Number }

// ParkedBeforeMove returns a span that has the numbers of all events which were parked before the last move, and are
// still listed. The caller passes their records to LeaveOut.
func (g *Group) ParkedBeforeMove() Span { return Span{g.parking.replayed, g.moves.Parked} }

// LeaveOut takes the record of an event that ParkedBeforeMove has named.
func (g *Group) LeaveOut(number uint64, record *Parked) {
	if g.parking.isListed(number) {
		g.leaveOut(record.Ref)
	}
}

func (g *Group) leaveOut(ref event.Ref) {
	if g.leftOut == nil {
		g.leftOut = make(map[event.Ref]struct{})
	}
	g.leftOut[ref] = struct{}{}
}

// isLeftOut reports whether an event that the group reads from the log is parked or replayed already.
func (g *Group) isLeftOut(ev *event.Event) bool {
	if g.moves.Parked == 0 {
		return false
	}
	ref := event.Ref{Partition: ev.Partition, Sequence: ev.Sequence}
	_, isParked := g.leftOut[ref]
	return isParked || g.open[ref] != nil
}

// comesFromLog reports whether the group will read a replayed event from the log anyway, because it is still busy with
// earlier events after a move. hasRest says that the event's hold has ended while its stream had a rest.
func (g *Group) comesFromLog(ev Event, hasRest bool) bool {
	return g.moves.Number > 0 && (hasRest || !g.HasPassed(ev))
}

func (g *Group) isInRun(ev Event) bool {
	run := &g.moves.Run
	return run.Number > 0 && run.Number == g.opts.Move.RunNumber && !g.IsBefore(ev, run.From) && g.IsBefore(ev, run.To)
}

// RunOf returns the name of the run to which the job of an event belongs, or "".
func (g *Group) RunOf(ev Event) string {
	if g.isInRun(ev) {
		return g.opts.Move.Run
	}
	return ""
}

// IsReceiptFor reports whether a receipt names the event at a place. The receipt of a lease has the number of the last
// move mixed into its checksum, so that it counts for nothing after the next move.
func (g *Group) IsReceiptFor(r event.Receipt, at event.Place) bool {
	if r.Lease == 0 {
		return r.CRC == at.CRC
	}
	return r.CRC == g.leaseChecksum(at)
}

func (g *Group) leaseChecksum(at event.Place) uint32 { return at.CRC ^ uint32(g.moves.Number) }
