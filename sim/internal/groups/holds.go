package groups

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	stored "sierradb/core/group"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// A parked event holds back the later events of its stream, unless its group has ONPARK OVERTAKE or the store has
// format 7 (rule D12).

// onPark is the ONPARK of a group in a run.
type onPark int

const (
	holdsByDefault onPark = iota
	alwaysOvertakes
	changesOnPark // an operator updates it until the workers are reliable
)

// mayHold says whether a group may have parked events that hold their streams.
func (g *groupModel) mayHold() bool {
	return g.demand.onPark != alwaysOvertakes && g.upgrader.MayRefuse()
}

// mustHoldNow says whether an event that the group hands out now for the first time holds its stream if it is parked.
func (t *Team) mustHoldNow(g *groupModel) bool {
	return g.demand.onPark == holdsByDefault && t.w.Upgrader.MustRefuse(t.w.Sched.Steps())
}

// mayBeOvertaken says whether the later events of a stream may come before an event that is not done. An event holds
// nothing back once a worker has finished a later one, as with a late receipt.
func (t *Team) mayBeOvertaken(g *groupModel, r *model.Record) bool {
	f := g.fate(r)
	if !f.mayBeParked() || !f.mustHold {
		return f.mayBeParked()
	}
	t.w.Checked("D12 held")
	later := t.w.Model.Streams[r.StreamKey()].Records[r.Version+1:]
	return slices.ContainsFunc(later, func(o *model.Record) bool { return g.fate(o).mayBeDone() })
}

// isBehind says whether an earlier event of a stream matches, in a group that may hold streams.
func (t *Team) isBehind(g *groupModel, r *model.Record, matches func(*model.Record) bool) bool {
	return g.mayHold() && slices.ContainsFunc(t.w.Model.Streams[r.StreamKey()].Records[:r.Version], matches)
}

// mayBeHeld says whether an event may wait behind a parked event, or may have done so.
func (t *Team) mayBeHeld(g *groupModel, r *model.Record) bool {
	return t.isBehind(g, r, func(before *model.Record) bool { return g.fate(before).mayBeParked() })
}

// mayBeSetAside says whether an event may be parked or held.
func (t *Team) mayBeSetAside(g *groupModel, r *model.Record) bool {
	return g.fate(r).mayBeParked() || t.mayBeHeld(g, r)
}

// addHolds adds the held streams of a progress to those that have left events in the log. all has the group's parked
// events by number.
func (t *Team) addHolds(
	g *groupModel, p *stored.Progress, all []stored.Parked, rests map[event.StreamKey]event.Version,
) *model.Violation {
	for n := range all {
		if !p.IsHolding(uint64(n), &all[n]) {
			continue
		}
		t.w.Checked("D12 held")
		r := t.w.Model.RecordOf(all[n].Ref)
		_, hasRest := rests[r.StreamKey()]
		if !g.mayHold() || hasRest || p.HoldsFrom == 0 || p.HoldsFrom-1 > uint64(n) {
			return model.Violated("D12 held", "group %s stores that %s holds its stream, but it may hold none, or has that "+
				"stream twice, or its next leader would not find the hold", g.Name, r.Name)
		}
		rests[r.StreamKey()] = r.Version + 1
		g.left[r.StreamKey()] = true
	}
	return nil
}

// keepChangingOnPark updates the ONPARK of a group now and then, until the workers of a round stop or become reliable.
func (t *Team) keepChangingOnPark(d *demand, round int) {
	t.w.Sched.After(world.Choose(t.rand, 200*actor.Millisecond, actor.Second), func() {
		if round != t.round || t.reliable {
			return
		}
		if t.modelOf(d.name) != nil && !t.w.Model.SkipsAfterLoss() {
			o := t.sendAlone("EGROUP", "UPDATE", d.name, "ONPARK", world.Choose(t.rand, "HOLD", "OVERTAKE"))
			o.OfScenario = t.w.Knobs.OldFormat
		}
		t.keepChangingOnPark(d, round)
	})
}

// discardAll discards all parked events of a group.
func (t *Team) discardAll(g *groupModel) {
	g.isDiscarding = true
	t.ask("EGROUP", "DISCARD", g.Name, "ALL")
	g.isDiscarding = false
	for _, f := range g.fates { //det:ok each fate is changed by itself
		f.processed = f.processed || f.mayBeParked()
	}
}

// parkedStream is the stream whose first event the workers park.
const parkedStream = "s1-parked"

// deletionNoticedWithin is how long the manual lets a deleted event hold its stream.
const deletionNoticedWithin = 10 * actor.Second

// demandReleased has the workers of a group park the first of two events. It demands that the group holds the second,
// and hands it out once the first is discarded or deleted.
func (t *Team) demandReleased(g *groupModel) {
	w := t.w
	if g.demand.after > 0 || g.demand.onPark == alwaysOvertakes || !t.isSteady() ||
		!w.Upgrader.MustRefuse(w.Sched.Steps()) {
		return
	}
	t.ask("EGROUP", "UPDATE", g.Name, "ONPARK", "HOLD")
	g.demand.onPark = holdsByDefault
	t.discardAll(g) // so that the list has room for a gap
	first, second := t.produceWanted(g, parkedStream+g.Name), t.produceWanted(g, parkedStream+g.Name)
	w.Pass(lateMax)
	if first == nil || second == nil || first.Version > 0 || !g.fate(first).parkDemanded {
		return
	}
	state := t.ask("EGROUP", "STATE", g.Name)
	if world.Field64(&state, "held") == 0 && !first.IsDeleted() && !w.Over() {
		w.Violate(model.Violated("D12 held", "%s is parked, and EGROUP STATE says %s", first.Name, state.String()))
	}
	within := lateMax
	if c := w.Clients[0]; w.Knobs.Deletes() && t.rand.Chance(1, 2) {
		w.Insist(c, c.Gen.Understood("EERASE", first.ID.String()))
		within = deletionNoticedWithin
	} else {
		t.discardAll(g)
	}
	isDone := func() bool { // a worker may fail the second event, too
		f := g.fate(second)
		return f.processed || len(f.failures) > 0 || second.IsDeleted() || f.mayBeParked()
	}
	w.RunUntil(w.Sched.Now()+within, isDone)
	if !isDone() && !w.Over() {
		w.Violate(model.Violated("D12 held", "%s is discarded or erased, and group %s still holds %s", first.Name, g.Name,
			second.Name))
	}
}
