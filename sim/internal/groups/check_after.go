package groups

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// When a group with AFTER hands out its events, and what it reports until then (rule D12).

// lateMax is how long after the end of its delay a waiting worker may get an event, once the faults are over.
const lateMax = actor.Second

func millis(d actor.Instant) int64 { return int64(d / actor.Millisecond) }

// restoreTime lets an operator correct the clocks, if a group with AFTER may be paused or late until then. It reports
// whether the time is right.
func (t *Team) restoreTime() bool {
	w := t.w
	needsTime := slices.ContainsFunc(t.demands, (*demand).waits) || t.moved.waits()
	if t.timeRestoredAt > 0 || !w.ClockOperator.ClocksMayStayInDoubt() || !needsTime {
		return true
	}
	if !w.ClockOperator.RestoreTime(w.AddClient(world.Choose(t.rand, w.Healthy()...).Index)) {
		return false
	}
	w.Pass(status.ClockOffMax) // REWIND leaves commit times that are no further ahead
	t.timeRestoredAt = w.Sched.Now()
	return true
}

// checkNotEarly checks that an event which is handed out is due: by its commit time, and by the time of its append.
func (t *Team) checkNotEarly(g *groupModel, r *model.Record) *model.Violation {
	w, after := t.w, millis(g.demand.after)
	if g.demand.byDueTime {
		return t.checkJobIsDue(g, r)
	} else if after == 0 {
		return nil
	}
	w.Checked("D12 early")
	log := w.Model.Buckets[w.Model.BucketOf(r.Partition)]
	age, isTooYoung := w.Checkers.CommitTimes.IsYoungerThan(r, after)
	if w.ClockOperator.ClocksMayStayInDoubt() && (t.timeRestoredAt == 0 || r.Append.FirstSentAt() < t.timeRestoredAt) {
		// A wrong clock may be trusted, so the event need only be due by some clock.
		isDueByNoClock := log.HasTime(r) && log.StoredAt(r) > w.Time.LatestTimeSince(r.At)-after
		isTooYoung = isDueByNoClock || isTooYoung && !w.Excuse("timeout by a wrong clock")
	}
	if isTooYoung || !log.HasTime(r) || log.StoredAt(r) > w.Time.LatestTime()-after {
		return model.Violated("D12 early", "group %s has AFTER %d, and hands out %s, which was sent %d ms ago", g.Name,
			after, r.Name, age)
	}
	return nil
}

// isSteady says whether the end of a run has a limit for the time that a group takes. After the faults of a cluster,
// leaders may still change.
func (t *Team) isSteady() bool {
	return (t.w.Plan.Mode == "calm" || len(t.w.Machines) == 1) && !t.w.Over()
}

// isTimed is isSteady for a group with AFTER.
func (t *Team) isTimed(g *groupModel) bool { return g.demand.after > 0 && t.isSteady() }

// isDealtBy waits until a group hands out an event. It returns false if the run goes on without that after a time.
func (t *Team) isDealtBy(g *groupModel, r *model.Record, end actor.Instant) bool {
	isDealt := func() bool { return len(g.fate(r).leases) > 0 || r.IsDeleted() }
	t.w.RunUntil(end, isDealt)
	return isDealt() || t.w.Over()
}

// produceWanted appends an event, and returns it if the group wants it. It waits for the acknowledgement, because only
// then must the group's state count the event.
func (t *Team) produceWanted(g *groupModel, stream string) *model.Record {
	w := t.w
	ap, o := t.produce(stream, 1)
	if ap == nil {
		return nil
	}
	w.RunUntil(w.Sched.Now()+actor.Second, func() bool { return o.Done })
	if !o.Succeeded() || len(ap.Landed) == 0 || !g.wants(ap.Landed[0]) {
		return nil
	}
	return ap.Landed[0]
}

// demandTimely demands that the workers of a group, which have nothing else to do, get an event soon after it is due.
func (t *Team) demandTimely(g *groupModel) {
	if !t.isTimed(g) {
		return
	}
	r := t.produceWanted(g, "s1-timely-"+g.Name)
	if r == nil {
		return
	}
	w := t.w
	w.Checked("D12 due")
	if !t.isDealtBy(g, r, r.At+g.demand.after+lateMax) {
		w.Violate(model.Violated("D12 due", "group %s has AFTER %d, and has not handed out %s of %s", g.Name,
			millis(g.demand.after), r.Name, model.Seconds(r.At)))
	}
}

// demandLag demands that a group without workers reports an event as awaited until it is due, and then as lag whose age
// begins at that time.
func (t *Team) demandLag(g *groupModel) {
	w, after := t.w, millis(g.demand.after)
	if !t.isTimed(g) || after < millis(lateMax) {
		return
	}
	w.Pass(g.demand.after + lateMax)
	state := t.ask("EGROUP", "STATE", g.Name)
	began, lagBefore := w.Sched.Now(), world.Field64(&state, "lag")
	ageBefore := world.Field64(&state, "lag_ms")
	r := t.produceWanted(g, "s1-lag-"+g.Name)
	if r == nil {
		return
	}
	w.Checked("D12 lag")
	state = t.ask("EGROUP", "STATE", g.Name)
	isEarly := w.Sched.Now() < r.At+g.demand.after/2
	isAwaited := world.Field64(&state, "due_ms") > 0 && world.Field64(&state, "lag") == 0
	if isEarly && lagBefore == 0 && !isAwaited && !r.IsDeleted() && !w.Over() {
		w.Violate(model.Violated("D12 lag", "%s is not due, and group %s says %s", r.Name, g.Name, state.String()))
	}
	w.Pass(g.demand.after + lateMax)
	state = t.ask("EGROUP", "STATE", g.Name)
	most := millis(w.Sched.Now()-began) + millis(lateMax)/2
	if lagBefore == 0 {
		most -= after
	}
	if age := world.Field64(&state, "lag_ms"); (age == 0 || age > ageBefore+uint64(most)) && !r.IsDeleted() && !w.Over() {
		w.Violate(model.Violated("D12 lag", "%s of %s is due, and group %s says at %s: %s", r.Name, model.Seconds(r.At),
			g.Name, model.Seconds(w.Sched.Now()), state.String()))
	}
}
