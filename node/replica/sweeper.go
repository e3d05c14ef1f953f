package replica

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/forget"
)

// Each replica sweeps its own segments. The work is done by its indexer, at the turns that the node's [Pacer] gives.

const (
	// sweepBytes are copied in one step, which takes some milliseconds.
	sweepBytes = 256 << 10
	sweepToken = 1 // of the indexer's timer for that
	// sweepTicks is how often a replica looks for work, sweepRetryTicks how long it waits after a failure. Each
	// further one doubles that up to sweepRetryMax, since a try may copy most of a segment.
	sweepTicks, sweepRetryTicks, sweepRetryMax = 5, 10, 320
)

// tickSweep looks for work now and then.
func (r *Replica) tickSweep(env *actor.Env) {
	if r.ticks >= r.sweepAt {
		r.sweepAt, r.overdue = r.ticks+sweepTicks, r.log.Overdue(env.Wall, r.o.patience())
		r.sendWork(env, r.log.NextWork(env.Wall, r.o.patience()))
	}
}

func (r *Replica) sendWork(env *actor.Env, w forget.Work) {
	if w != nil {
		env.Tell(IndexerID(r.o.Bucket), actor.Event{Kind: workRequest, Body: w})
	}
}

// stepWorked takes work back.
func (r *Replica) stepWorked(env *actor.Env, w forget.Work, failed error) {
	next, err := r.log.WorkDone(w, failed)
	r.sendWork(env, next)
	if err == nil {
		r.sweepAt, r.sweepRetry = r.ticks, 0
		return
	}
	env.Hooks.Sometimes("sweep: failed")
	r.sweepRetry = min(max(sweepRetryTicks, 2*r.sweepRetry), sweepRetryMax)
	if r.sweepAt = r.ticks + r.sweepRetry; errors.Is(err, event.ErrDamaged) {
		r.unreadable(env, err)
	} else if r.halted == "" {
		env.Hooks.Observe(&event.SweepFailed{Bucket: r.o.Bucket, Err: err})
	}
}

// workOn does a step of the work.
func (x *Indexer) workOn(env *actor.Env) {
	if x.work == nil {
		return
	}
	n := int64(sweepBytes)
	if env.Hooks.Buggify("indexer/small-steps") {
		n = 1 + int64(env.Rand.Intn(1024))
	}
	if done, err := x.work.Step(n); done || err != nil {
		env.Tell(ID(x.Bucket), actor.Event{Kind: workReply, Body: x.work, Err: err})
		x.work = nil
		return
	}
	if !x.awaitsTurn {
		x.awaitsTurn = true
		env.Tell(SweepPacerID, actor.Event{Kind: turnRequest, Token: sweepBytes, Body: uint64(sweepToken)})
	}
}
