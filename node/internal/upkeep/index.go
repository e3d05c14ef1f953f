package upkeep

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/internal/base/job"
)

// indexRetryTicks is after how many ticks a job that failed is tried again.
const indexRetryTicks = 100

// TickIndex sends work on the index to the worker.
func (p *Planner) TickIndex(env *actor.Env) {
	if p.replica.Ticks() < p.indexPause {
		return
	}
	merges := p.replica.Ticks() >= p.mergePause
	for j := p.log.NextIndexJob(merges); j != nil; j = p.log.NextIndexJob(merges) {
		ended := func(env *actor.Env, err error) { p.stepIndexed(env, j, err) }
		p.send(env, &job.Job{Purpose: job.Indexing, Run: j.Run}, ended) // the index closes the files of its jobs
	}
}

// stepIndexed takes a job back. The next start uses a file only if raft.state says that what it has is committed, so
// that has to be durable, too.
func (p *Planner) stepIndexed(env *actor.Env, j *index.Job, failure error) {
	err := p.log.IndexJobDone(j)
	if failure != nil || err != nil {
		// The index has all that the job was to write. A disk that is full, or fails, is noticed by appends.
		env.Hooks.Sometimes("replica: index file not written")
		if errors.Is(failure, event.ErrCorrupt) || failure != nil && j.Flaw() != nil { // requests wait for a rebuild
			p.replica.Unreadable(env, failure)
		}
		if j.HasCorruptInput() { // a pause would delay the rebuild
			return
		}
		p.mergePause = p.replica.Ticks() + indexRetryTicks
		if !j.IsMerge() {
			p.indexPause = p.mergePause
		}
		return
	}
	if p.replica.IsHalted() {
		return
	}
	env.Hooks.Sometimes("replica: index file written")
	p.replica.SaveApplied(env)
}

// ResumeMerges ends the pause after a failed merge, which may have waited for a repair.
func (p *Planner) ResumeMerges() { p.mergePause = p.replica.Ticks() }
