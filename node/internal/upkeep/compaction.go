package upkeep

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/job"
)

// Each replica compacts, packs and unpacks its own segments. The work is done by its worker, at the turns that the
// node's [Pacer] gives.

const (
	// compactionBytes are copied in one step, which takes some milliseconds.
	compactionBytes = 256 << 10
	compactionToken = 1 // of the worker's timer for that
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

// PackingFailed reports that a segment could not be compressed. It stays as it is, and is tried again.
type PackingFailed struct {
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
	work := p.compactor.Next(env.Wall, p.o.Patience)
	if p.permit == permitNeeded {
		p.announcePermit(env, permitRequested)
	}
	isIdle := work == nil && p.permit == permitNone
	if isIdle && p.packing.isDue(p.replica.Ticks()) && !p.replica.IsRepairing() {
		work = p.compactor.NextPacking()
	}
	p.sendWork(env, work)
	p.noteDue(env)
}

func (p *Planner) sendWork(env *actor.Env, work *job.Job) {
	if work != nil {
		p.isWorking = true
		if work.Purpose.ServesDeletions() {
			// The files that it writes name the last record, and a start believes them only if it applies that record.
			p.replica.SaveApplied(env)
		}
		env.Tell(WorkerID(p.o.Bucket), actor.Event{Kind: workRequest, Body: work})
	}
}

// stepWorked takes work back.
func (p *Planner) stepWorked(env *actor.Env, work *job.Job, failed error) {
	next, err := p.compactor.End(work, failed)
	p.isWorking = false
	p.sendWork(env, next)
	switch purpose := work.Purpose; {
	case purpose.ServesDeletions() || purpose == job.Inventory:
		p.compactionEnded(env, err)
	case purpose == job.Leftovers:
		p.compaction.setDue(p.replica.Ticks())
	case next != nil:
	case purpose == job.Packing:
		p.packingEnded(env, err)
	case purpose == job.Unpacking:
		p.unpacking.noteResult(p.replica.Ticks(), err)
		p.replica.UnpackingEnded(env, err)
	}
	p.useOrReturnPermit(env, err)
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

// compactionEnded decides when to look for work again, after a part of the work for deletions.
func (p *Planner) compactionEnded(env *actor.Env, err error) {
	if p.compaction.pause == 0 {
		p.dueSince = env.Now
	}
	p.compaction.noteResult(p.replica.Ticks(), err)
	if err == nil {
		p.compaction.setDue(p.replica.Ticks())
		return
	}
	env.Hooks.Sometimes("compaction: failed")
	if errors.Is(err, event.ErrCorrupt) {
		p.replica.Unreadable(env, err)
	} else if !p.replica.IsHalted() {
		env.Hooks.Observe(&event.CompactionFailed{Bucket: p.o.Bucket, Err: err})
	}
}

// StartUnpacking begins the unpacking that a repair has asked for, unless unpacking pauses after a failure.
func (p *Planner) StartUnpacking(env *actor.Env) {
	if p.unpacking.isDue(p.replica.Ticks()) {
		p.sendWork(env, p.compactor.NextUnpacking())
	}
}

// IsCompactionOverdue says whether deleted content had stayed too long when the planner last looked for work.
func (p *Planner) IsCompactionOverdue() bool { return p.compactionOverdue }

// workOn does a step of the work.
func (w *Worker) workOn(env *actor.Env) {
	if w.work == nil {
		return
	}
	if w.work.Purpose != job.Leftovers { // that search may repeat for good
		w.Activity.note(w.Bucket, env.Now)
	}
	n := int64(compactionBytes)
	if env.Hooks.Buggify("indexer/small-steps") {
		n = 1 + int64(env.Rand.Intn(1024))
	}
	if done, err := w.work.Step(n); done {
		env.Tell(replicaID(w.Bucket), actor.Event{Kind: WorkReply, Body: w.work, Err: err})
		w.work = nil
		return
	}
	if !w.awaitsTurn {
		w.awaitsTurn = true
		env.Tell(CompactionPacerID, actor.Event{Kind: turnRequest, Token: compactionBytes, Body: uint64(compactionToken)})
	}
}

// dropWork leaves the files of the work to the bucket, which abandons it when it is closed.
func (w *Worker) dropWork() {
	if w.work != nil {
		w.work.Task().Stop()
		w.work = nil
	}
}
