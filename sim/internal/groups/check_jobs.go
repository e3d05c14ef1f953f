package groups

import (
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	stored "sierradb/core/group"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// What a group with AFTER DUE promises (rule D12), in addition to what all groups do.

// isCancelled says whether a group with AFTER DUE need not hand out an event, though its filter takes the event.
func (g *groupModel) isCancelled(r *model.Record) bool {
	return g.demand.byDueTime && (r.Due == never || r.Erased.Happened())
}

// mustPrecede says whether an earlier event of a stream has to come before a later one.
func (g *groupModel) mustPrecede(earlier, later *model.Record) bool {
	return !g.demand.byDueTime || earlier.Due <= later.Due
}

// checkScheduled checks the reply to an append of jobs, which was sent at a step: only the format or the MAXAGE of a
// retention policy may refuse it, and these have to.
func (t *Team) checkScheduled(ap *model.Append, o *world.Order, sent uint64) *model.Violation {
	w := t.w
	if w.Model.SkipsAfterLoss() {
		return nil
	}
	w.Checked("D12 job kept")
	log := w.Model.Buckets[w.Model.BucketOf(ap.Partition)]
	expires := func(has func(event.Rule, uint64) bool) bool {
		return slices.ContainsFunc(log.Rules, func(r model.Rule) bool {
			return r.MaxAge > 0 && model.LimitsStream(r.Rule, ap.Events[0].Stream) && has(r.Rule, sent)
		})
	}
	mayBeRefused := ap.Landed == nil && (!w.Upgrader.MustRefuse(sent) || expires(log.HadRule))
	isWrong := o.Code() == "SYNTAX" || o.Code() == "INVALIDARG" && !mayBeRefused
	if o.Succeeded() {
		isWrong = !w.Upgrader.MayRefuse() || ap.Events[0].Due == never && expires(log.KeptRule)
	}
	if isWrong {
		return model.Violated("D12 job kept", "%s is answered %s, and the policies are %v", o, &o.Reply, log.RulesNow())
	}
	return nil
}

// checkJobIsDue checks that a bucket may have trusted the due time of a job that is handed out, since it was stored.
func (t *Team) checkJobIsDue(g *groupModel, r *model.Record) *model.Violation {
	w := t.w
	w.Checked("D12 early")
	latest := w.Time.LatestTime()
	if t.timeRestoredAt > 0 && r.At > t.timeRestoredAt {
		latest = t.dueIn(2 * actor.Millisecond) // each estimate of a clock is rounded
	} else if w.ClockOperator.ClocksMayStayInDoubt() {
		latest = min(latest, w.Time.LatestTimeSince(r.At-clockReadEvery)+millis(clockReadEvery))
	}
	if r.Due > latest {
		return model.Violated("D12 early", "group %s hands out %s at least %d ms before it is due", g.Name, r.Name,
			r.Due-latest)
	}
	return nil
}

// clockReadEvery is for how long a coordinator may count on from the last time that its bucket has trusted.
const clockReadEvery = 200 * actor.Millisecond

// isBehindDueHead says whether a progress leaves an event to the due head.
func (g *groupModel) isBehindDueHead(r *model.Record, p *stored.Progress) bool {
	return g.demand.byDueTime && r.Due != 0 && r.DueKey().Compare(p.DueHead) >= 0
}

// checkDueHead demands that the due head of a progress has passed no time that is still to come, and all events that
// are open or were stored as done. So a pending job takes no memory, and none is offered twice.
func (t *Team) checkDueHead(g *groupModel, bucket int, p *stored.Progress, open map[event.Ref]bool) *model.Violation {
	if !g.demand.byDueTime {
		return nil
	}
	t.w.Checked("D12 two heads")
	if p.DueHead.Time > t.w.Time.LatestTime() {
		return model.Violated("D12 two heads", "the due head of group %s is at %d, which is ahead", g.Name, p.DueHead.Time)
	}
	for r := range t.w.Model.Buckets[bucket].Events {
		if g.isBehindDueHead(r, p) && (open[r.Ref()] || g.fate(r).storedDone > 0) {
			return model.Violated("D12 two heads", "the due head of group %s has not passed %s, which is open or done",
				g.Name, r.Name)
		}
	}
	return nil
}

// demandJobsTimely demands of a group whose workers have nothing else to do: a job comes soon after it is due, an event
// without a due time follows an overdue job of its stream, and an erased job does not come.
func (t *Team) demandJobsTimely(g *groupModel) {
	w := t.w
	if !g.demand.byDueTime || !t.isSteady() {
		return
	}
	const wait = 1500 * actor.Millisecond
	w.Pass(lateMax)
	began := w.Sched.Now()
	jobs := t.scheduleWanted(g, jobStream+"timely", t.dueIn(-lateMax/2), 0, t.dueIn(wait), t.dueIn(wait))
	if len(jobs) == 0 {
		return
	}
	overdue, undated, pending, erased := jobs[0], jobs[1], jobs[2], jobs[3]
	if c := w.Clients[0]; w.Knobs.Deletes() {
		w.Insist(c, c.Gen.Understood("EERASE", erased.ID.String()))
	}
	isCancelled := erased.IsDeleted() && w.Sched.Now() < began+wait
	w.Checked("D12 due")
	for _, r := range []*model.Record{overdue, undated, pending} {
		if !t.isDealtBy(g, r, max(w.Sched.Now(), began+wait)+lateMax) {
			w.Violate(model.Violated("D12 due", "group %s has not handed out %s, which is due", g.Name, r.Name))
		}
	}
	w.Pass(lateMax)
	switch {
	case w.Over():
	case isCancelled && len(g.fate(erased).leases) > 0:
		w.Violate(model.Violated("D12 cancelled", "group %s hands out %s, which was deleted before it was due", g.Name,
			erased.Name))
	case !overdue.IsDeleted() && g.isDealtBefore(undated, overdue):
		w.Violate(model.Violated("D12 in order", "group %s hands out %s before %s, which was due earlier", g.Name,
			undated.Name, overdue.Name))
	case isCancelled:
		w.Checked("D12 cancelled")
	}
}

// isDealtBefore says whether the first deal of an event was before that of another event of its stream, which has one.
func (g *groupModel) isDealtBefore(r, other *model.Record) bool {
	if len(g.fate(r).leases) == 0 {
		return false
	}
	first, second := g.fate(r).leases[0], g.fate(other).leases[0]
	indexOf := func(r *model.Record) int {
		return slices.IndexFunc(first.events, func(h *handed) bool { return h.Record == r })
	}
	return first.at < second.at || first == second && indexOf(r) < indexOf(other)
}

// demandJobsKept demands that a retention policy for the streams of a group with AFTER DUE is refused, and once that is
// forced, a job that would expire.
func (t *Team) demandJobsKept(g *groupModel) {
	w := t.w
	if !g.demand.byDueTime || !t.isSteady() {
		return
	}
	w.Checked("D12 job kept")
	const stream = jobStream + "kept"
	o := t.sendAlone("EKEEP", "STREAM", stream, "MAXLEN", "1")
	o.Expect = "INVALIDARG"
	w.RunUntil(w.Sched.Now()+drainMax, func() bool { return o.Done })
	c, day := w.Clients[0], strconv.Itoa(plan.Day)
	if w.Knobs.Deletes() && w.Insist(c, c.Gen.Understood("EKEEP", "STREAM", stream, "MAXAGE", day, "FORCE")) {
		t.scheduleWanted(g, stream, never)
		w.Insist(c, c.Gen.Understood("EKEEP", "STREAM", stream))
	}
}

// demandJobsLag demands that a group without workers announces jobs until they are due, and then counts them all as
// lag, even if they are more than it has room for.
func (t *Team) demandJobsLag(g *groupModel) {
	w := t.w
	if !g.demand.byDueTime || !t.isSteady() {
		return
	}
	const wait = 2 * lateMax
	w.Pass(lateMax)
	state := t.ask("EGROUP", "STATE", g.Name)
	began, wasIdle := w.Sched.Now(), world.Field64(&state, "lag") == 0
	jobs := t.scheduleWanted(g, jobStream+"lag", slices.Repeat([]int64{t.dueIn(wait)}, 8)...)
	isJudged := func() bool {
		return len(jobs) > 0 && !slices.ContainsFunc(jobs, (*model.Record).IsDeleted) && !w.Over()
	}
	w.Checked("D12 lag")
	state = t.ask("EGROUP", "STATE", g.Name)
	due := world.Field64(&state, "due_ms")
	isAnnounced := due > 0 && due <= uint64(millis(wait+lateMax/2)) && world.Field64(&state, "lag") == 0
	if wasIdle && w.Sched.Now() < began+wait/2 && !isAnnounced && isJudged() {
		w.Violate(model.Violated("D12 lag", "%s is not due, and group %s says %s", jobs[0].Name, g.Name, &state))
	}
	w.Pass(wait + lateMax)
	state = t.ask("EGROUP", "STATE", g.Name)
	if (world.Field64(&state, "lag") < uint64(len(jobs)) || world.Field64(&state, "lag_ms") == 0) && isJudged() {
		w.Violate(model.Violated("D12 lag", "%d jobs are overdue, and group %s says %s", len(jobs), g.Name, &state))
	}
}
