package upkeep

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/job"
)

// Each replica compacts, packs and unpacks its own segments. The work is done by its worker, at the turns that the
// node's [Pacer] gives.

const (
	// compactionTicks is how often a planner looks for work.
	compactionTicks = 5
	// compactionRetryMax is the longest pause after a compaction has failed. A try may copy most of a segment.
	compactionRetryMax = 320
	// packingRetryMax is the longest pause after packing has failed. It is longer, since nobody waits for packing.
	packingRetryMax = 3000
	// unpackingRetryMax is the longest pause after unpacking has failed. It is short, because readers wait for the
	// repair, and a try for which the disk has no room writes nothing.
	unpackingRetryMax = 50
)

// PackingFailed reports that a segment could not be compressed. It stays as it is, and is tried again. That is no
// failure of a compaction, because EDELETED and its alert must tell only whether deleted data has left the disk.
type PackingFailed struct {
	Bucket event.BucketID
	Err    error
}

// RebuildFailed reports that a file which the log can rebuild was not written, and that no deletion waits for it.
// It is tried again.
type RebuildFailed struct {
	Bucket event.BucketID
	Err    error
}

// TickCompaction looks for work now and then. A repair comes first, and packing last.
func (p *Planner) TickCompaction(env *actor.Env) {
	p.StartUnpacking(env)
	if p.compaction.isDue(p.replica.Ticks()) {
		p.lookForWork(env)
	}
}

func (p *Planner) lookForWork(env *actor.Env) {
	p.compaction.setDue(p.replica.Ticks() + compactionTicks)
	p.compactionOverdue = p.compactor.Overdue(env.Wall, p.o.Patience)
	p.compactor.AwaitArchive(p.replica.Unshipped())
	j := p.compactor.Next(env.Wall, p.o.Patience)
	if p.permit == permitNeeded {
		p.announcePermit(env, permitRequested)
	}
	switch {
	case j != nil && j.Purpose == job.Leftovers: // its success must not end the pauses of a failing compaction
		p.sendWork(env, j, func(*actor.Env, error) { p.compaction.setDue(p.replica.Ticks()) })
	case j != nil:
		p.sendWork(env, j, func(env *actor.Env, err error) { p.compactionEnded(env, j.Purpose, err) })
	case p.permit == permitNone && p.packing.isDue(p.replica.Ticks()) && !p.replica.IsRepairing():
		p.sendWork(env, p.compactor.NextPacking(), p.packingEnded)
	}
	p.noteDue(env)
}

// sendWork has the worker run a job of the compactor, which may be nil, and those that follow from it.
func (p *Planner) sendWork(env *actor.Env, j *job.Job, ended ending) {
	if j == nil {
		return
	}
	p.isWorking = true
	if j.Purpose.ServesDeletions() {
		// The files that it writes name the last record, and a start believes them only if it applies that record.
		p.replica.SaveApplied(env)
	}
	p.send(env, j, func(env *actor.Env, failed error) {
		next, err := p.compactor.End(j, failed)
		if next != nil {
			p.sendWork(env, next, ended)
			return
		}
		p.isWorking = false
		ended(env, err)
		p.useOrReturnPermit(env, err)
	})
}

// packingEnded goes on with the next segment at once, because there may be thousands. A failure delays only packing.
func (p *Planner) packingEnded(env *actor.Env, err error) {
	p.compaction.setDue(p.replica.Ticks())
	p.packing.noteResult(p.replica.Ticks(), err)
	if err == nil {
		if !p.replica.IsHalted() {
			p.TickCompaction(env)
		}
		return
	}
	env.Hooks.Sometimes("compaction: packing failed")
	if errors.Is(err, event.ErrCorrupt) {
		p.replica.Unreadable(env, err)
	} else if !p.replica.IsHalted() {
		env.Hooks.Observe(&PackingFailed{Bucket: p.o.Bucket, Err: err})
	}
}

// compactionEnded decides when to look for work again, after a job for deletions or the inventory.
func (p *Planner) compactionEnded(env *actor.Env, purpose job.Purpose, err error) {
	if p.compaction.pause == 0 {
		p.dueSince = env.Now
	}
	p.compaction.noteResult(p.replica.Ticks(), err)
	if err == nil {
		p.compaction.setDue(p.replica.Ticks())
		return
	}
	env.Hooks.Sometimes("compaction: failed")
	switch {
	case errors.Is(err, event.ErrCorrupt):
		p.replica.Unreadable(env, err)
	case p.replica.IsHalted():
	case purpose == job.Compaction || p.compactor.IsAwaited(env.Wall, p.o.Patience):
		env.Hooks.Observe(&fact.CompactionFailed{Bucket: p.o.Bucket, Err: err})
	default:
		env.Hooks.Observe(&RebuildFailed{Bucket: p.o.Bucket, Err: err})
	}
}

// StartUnpacking begins the unpacking that a repair has asked for, unless unpacking pauses after a failure.
func (p *Planner) StartUnpacking(env *actor.Env) {
	if p.unpacking.isDue(p.replica.Ticks()) {
		p.sendWork(env, p.compactor.NextUnpacking(), p.unpackingEnded)
	}
}

func (p *Planner) unpackingEnded(env *actor.Env, err error) {
	p.unpacking.noteResult(p.replica.Ticks(), err)
	p.replica.UnpackingEnded(env, err)
}

// IsCompactionOverdue says whether deleted content had stayed too long when the planner last looked for work.
func (p *Planner) IsCompactionOverdue() bool { return p.compactionOverdue }
