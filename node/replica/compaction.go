package replica

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// Each replica compacts, packs and unpacks its own segments. The work is done by its indexer, at the turns that the
// node's [Pacer] gives.

const (
	// compactionBytes are copied in one step, which takes some milliseconds.
	compactionBytes = 256 << 10
	compactionToken = 1 // of the indexer's timer for that
	// compactionTicks is how often a replica looks for work, compactionRetryTicks how long it waits after a failure. Each
	// further one doubles that up to compactionRetryMax, since a try may copy most of a segment.
	compactionTicks, compactionRetryTicks, compactionRetryMax = 5, 10, 320
	// packingRetryMax is the longest pause after packing has failed. It is longer, since nobody waits for packing.
	packingRetryMax = 3000
)

// PackingFailed reports that a segment could not be compressed. It stays as it is, and is tried again.
type PackingFailed struct {
	Bucket event.BucketID
	Err    error
}

// tickCompaction looks for work now and then. A repair comes first, and packing last.
func (r *Replica) tickCompaction(env *actor.Env) {
	r.startUnpacking(env)
	if r.ticks < r.compactionAt {
		return
	}
	r.compactionAt = r.ticks + compactionTicks
	r.compactionOverdue = r.log.Overdue(env.Wall, r.o.patience())
	r.log.AwaitArchive(r.unshipped())
	w := r.log.NextWork(env.Wall, r.o.patience())
	if w == nil && r.ticks >= r.packingAt && len(r.repairs.found) == 0 {
		w = r.log.NextPacking()
	}
	r.sendWork(env, w)
}

func (r *Replica) sendWork(env *actor.Env, w deletion.Work) {
	if w != nil {
		if deletion.PurposeOf(w) == deletion.ForDeletions {
			// The files that it writes name the last record, and a start believes them only if it applies that record.
			r.wantCommit(env, r.log.Applied())
		}
		env.Tell(IndexerID(r.o.Bucket), actor.Event{Kind: workRequest, Body: w})
	}
}

// stepWorked takes work back.
func (r *Replica) stepWorked(env *actor.Env, w deletion.Work, failed error) {
	next, err := r.log.WorkDone(w, failed)
	r.sendWork(env, next)
	switch purpose := deletion.PurposeOf(w); {
	case purpose == deletion.ForDeletions || purpose == deletion.ForInventory:
		r.compactionEnded(env, err)
	case purpose == deletion.ForLeftovers:
		r.compactionAt = r.ticks
	case next != nil:
	case purpose == deletion.ForPacking:
		r.packingEnded(env, err)
	case purpose == deletion.ForRepair:
		r.unpackingEnded(env, err)
	}
}

// packingEnded goes on with the next segment at once, because there may be thousands. A failure delays only packing.
func (r *Replica) packingEnded(env *actor.Env, err error) {
	r.compactionAt = r.ticks
	if err == nil {
		r.packingRetry = 0
		if r.halted == "" {
			r.tickCompaction(env)
		}
		return
	}
	env.Hooks.Sometimes("compaction: packing failed")
	r.packingRetry = min(max(compactionRetryTicks, 2*r.packingRetry), packingRetryMax)
	r.packingAt = r.ticks + r.packingRetry
	if errors.Is(err, event.ErrCorrupt) {
		r.unreadable(env, err)
	} else if r.halted == "" {
		env.Hooks.Observe(&PackingFailed{Bucket: r.o.Bucket, Err: err})
	}
}

// compactionEnded decides when to look for work again, after a part of the work for deletions.
func (r *Replica) compactionEnded(env *actor.Env, err error) {
	if err == nil {
		r.compactionAt, r.compactionRetry = r.ticks, 0
		return
	}
	env.Hooks.Sometimes("compaction: failed")
	r.compactionRetry = min(max(compactionRetryTicks, 2*r.compactionRetry), compactionRetryMax)
	r.compactionAt = r.ticks + r.compactionRetry
	if errors.Is(err, event.ErrCorrupt) {
		r.unreadable(env, err)
	} else if r.halted == "" {
		env.Hooks.Observe(&event.CompactionFailed{Bucket: r.o.Bucket, Err: err})
	}
}

// workOn does a step of the work.
func (x *Indexer) workOn(env *actor.Env) {
	if x.work == nil {
		return
	}
	n := int64(compactionBytes)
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
		env.Tell(CompactionPacerID, actor.Event{Kind: turnRequest, Token: compactionBytes, Body: uint64(compactionToken)})
	}
}
