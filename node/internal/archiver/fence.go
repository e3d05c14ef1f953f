package archiver

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
)

// probesMax is how many jobs of fences run at a time.
const probesMax = 3

// stepFence lets the fence go on. Only the leader of bucket 0 has one.
func (a *Archiver) stepFence(env *actor.Env) {
	p := &a.points
	if p.fence == nil {
		return
	}
	if history := p.fence.NextHistory(env.Rand); history != 0 {
		a.appendHistory(env, history)
	}
	if a.ask.State.Warnings[status.ArchiveLocked] != "" {
		p.fence.NoteLock()
	}
	if p.probes == probesMax {
		return
	}
	if next := p.fence.Step(env.Now); next != nil {
		p.probes++
		a.start(env, job{Job: next, fence: p.fence})
	}
}

func (a *Archiver) probeEnded(env *actor.Env, j job) {
	a.points.probes--
	j.fence.Finish(j.Job, env.Now)
	if j.fence.Unconfirmed() != 0 {
		a.visit(env, &a.buckets[0])
	}
}

// confirmProbe takes a visit that has found this node to lead bucket 0 in the term of its fence.
func (a *Archiver) confirmProbe(env *actor.Env, v *visit) {
	fence := a.points.fence
	wasPaused, wasContested := fence.IsPaused(), fence.IsContested()
	fence.Confirm(v.probe, min(max(env.Wall, 0), event.TimestampMax))
	if fence.IsPaused() != wasPaused { // another server may change whatever the writer knows
		a.newWriter(env)
	}
	if fence.IsContested() != wasContested { // that server may have written before the contest, and during it
		a.points.writer.Suspect()
	}
}

// noteFence takes what an ask says about the fence. A leader that has just started learns the holder from the others.
func (a *Archiver) noteFence(ask *archive.Ask) {
	a.holder = a.holder.Older(ask.Holder)
	if !ask.Ready && ask.Holder != a.holder {
		a.report.Holder = a.holder
	}
	a.wasFenced = archive.IsFenced(ask.History) || a.wasFenced && !ask.Ready
}

// hasReleased releases the lease of a single server that stops, and says whether the stop may go on. In a cluster, the
// other nodes keep the lease.
func (a *Archiver) hasReleased(env *actor.Env) bool {
	if fence := a.points.fence; fence == nil || len(a.o.Peers()) > 0 || fence.Release() {
		return true
	}
	a.stepFence(env)
	return false
}

// outwaitClaim gives a single server that stops the time to take its lease. Otherwise a program that opens its store
// only for moments would never ship again after a crash.
func (a *Archiver) outwaitClaim(now actor.Instant) {
	for _, f := range a.finishing {
		if !f.isComparing && a.ask.IsPaused && len(a.o.Peers()) == 0 {
			f.deadline = min(now, f.began+archive.ClaimMax) + FinishMax
		}
	}
}
