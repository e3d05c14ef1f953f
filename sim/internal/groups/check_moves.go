package groups

import (
	"slices"
	"strings"

	"sierradb/core/event"
	stored "sierradb/core/group"
	"sierradb/node/coordinator"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// This file checks the group of moves.go.

// checkCatalog takes the group from a new version of the catalog.
func (g *movedGroup) checkCatalog(def *event.Group) *model.Violation {
	pauseEnd := g.pauseEnd
	g.pauseEnd = def.PausedUntil
	switch number := int(def.Move.Number); {
	case number == len(g.moves) && def.PausedUntil != pauseEnd:
		return model.Violated("D12 moved", "move %d changes the end of the pause %d to %d", number, pauseEnd, g.pauseEnd)
	case number == len(g.moves):
		g.moves = append(g.moves, def)
	case number != len(g.moves)-1 || !slices.Equal(def.Start, g.moves[number].Start):
		return model.Violated("D12 moved", "the catalog has move %d to %v after %d moves", number, def.Start, len(g.moves)-1)
	}
	return nil
}

// compare says on which side of a place an event stands. It returns false if the event's place is not known.
func (g *movedGroup) compare(r *model.Record, at event.Place) (isAfter, isKnown bool) {
	bucket := g.w.Model.BucketOf(r.Partition)
	place, isKnown := g.places[[2]int{bucket, int(r.Index)}]
	if !isKnown || g.hasStrayFrames(bucket) {
		return false, false
	}
	place.Item = uint16(slices.Index(g.w.Model.Buckets[bucket].Entries[r.Index-1].Records, r))
	return place.Compare(at) > 0, true
}

// dueSince returns the last move, up to some move, after whose target an event stands. It returns -1 if a later move
// has given the event up. The creation counts as move 0.
func (g *movedGroup) dueSince(r *model.Record, move int) (_ int, isKnown bool) {
	for ; move >= 0; move-- {
		isAfter, isKnown := g.compare(r, g.moves[move].Start[g.w.Model.BucketOf(r.Partition)])
		isDueLater := g.timing.demand.byDueTime && r.Due != 0 && r.Due >= g.moves[move].DueStart
		if isAfter || isDueLater || !isKnown {
			return move, isKnown
		}
		if !g.moves[move].Move.Again {
			break
		}
	}
	return -1, true
}

// isOwed says whether the group has yet to deliver an event after some move.
func (g *movedGroup) isOwed(r *model.Record, move int) bool {
	since, isKnown := g.dueSince(r, move)
	isSelected := strings.HasPrefix(r.Stream, "s") && !r.IsDeleted() && !g.timing.isCancelled(r)
	return isKnown && since >= 0 && isSelected && g.job(r).ackedIn <= since && !g.job(r).isParked
}

// checkProgress demands that a progress applies the moves one by one, and has passed no event that is still owed.
func (g *movedGroup) checkProgress(bucket int, encoded []byte) *model.Violation {
	g.w.Checked("D12 moved")
	p, err := stored.DecodeProgress(encoded)
	move := int(p.Moves.Number)
	if before := g.applied[bucket]; err != nil || move < before || move > before+1 || move >= len(g.moves) {
		return model.Violated("D12 moved", "bucket %d stores move %d after move %d: %v", bucket, move, before, err)
	}
	g.applied[bucket] = move
	for _, r := range g.upTo(bucket, p.Head) {
		isOpen := func(o stored.Open) bool {
			return o.Ref == r.Ref() || o.Rest && o.From <= r.Version && g.w.Model.RecordOf(o.Ref).StreamKey() == r.StreamKey()
		}
		mayBeHeld := p.HoldsFrom > 0 && g.parksIn[r.StreamKey()]
		isPassed := !mayBeHeld && !g.timing.isBehindDueHead(r, p) && !slices.ContainsFunc(p.Open, isOpen)
		if isPassed && g.isOwed(r, move) {
			return model.Violated("D12 moved", "after move %d, the progress of bucket %d has passed %s, which no worker has "+
				"acknowledged since it was due again", move, bucket, r)
		}
	}
	return nil
}

// checkDeal checks the events that a coordinator hands out, and their runs.
func (g *movedGroup) checkDeal(m *world.Machine, f *coordinator.Dealing) *model.Violation {
	move, isInForce := int(f.Move), g.leaders[int(f.Bucket)].node == m.Index
	if isInForce && move < g.confirmed {
		return model.Violated("D12 moved", "bucket %d deals by move %d, after the reply to %d", f.Bucket, move, g.confirmed)
	}
	last := g.moves[move].Move
	for _, d := range f.Dealt {
		g.w.Checked("D12 run")
		r := g.w.Model.RecordOf(d.Ref)
		if v := g.checkNotEarly(g.timing, r); v != nil {
			return v
		}
		job := g.job(r)
		since, isKnown := g.dueSince(r, move)
		run, wasDealt := job.runs[move]
		begins := last.RunNumber == f.Move && move > 0
		mustHaveRun := begins && isKnown && since == move && job.doneIn > 0 && job.doneIn <= move
		isLater := g.runEnds[last.RunNumber] > 0 && r.Step > g.runEnds[last.RunNumber]
		switch {
		case isKnown && since < 0 && !g.parksIn[r.StreamKey()]:
			return model.Violated("D12 moved", "%s is dealt after move %d, though it was given up", r, move)
		case isInForce && job.doneIn == move+1:
			return model.Violated("D12 done", "%s is dealt again without a move, though its state was done", r)
		case wasDealt && run != d.Run || mustHaveRun && d.Run != last.Run || isLater && d.Run != "":
			return model.Violated("D12 run", "%s is dealt in the run %q after the move %+v", r, d.Run, last)
		}
		job.runs[move] = d.Run
		g.dealtIn[d.Receipt] = move
	}
	return nil
}

// checkState checks the state of an event. The catalog had some count of moves, with the creation, when it was asked.
func (g *movedGroup) checkState(r *model.Record, state string, moves int) *model.Violation {
	g.w.Checked("D12 done")
	job := g.job(r)
	since, isKnown := g.dueSince(r, moves-1)
	isRight := true
	switch state {
	case "done":
		isRight = job.ackedIn > 0 && (!isKnown || job.ackedIn > since || job.isParked)
		if moves == len(g.moves) {
			job.doneIn = moves
		}
	case "parked", "discarded":
		isRight = job.isParked
	case "unselected":
		isRight = !strings.HasPrefix(r.Stream, "s")
	}
	if !isRight {
		return model.Violated("D12 done", "%s is said to be %s after %d moves, and is %+v", r, state, moves-1, *job)
	}
	return nil
}
