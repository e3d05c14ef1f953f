package replica

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/sorted"
	"sierradb/node/wire"
)

// Package logrepair repairs the log. This file tells it of corruption, and answers the repairs of other replicas.

// ReportUnreadable reports that an event of a bucket can't be read. If the cause is corruption, it tells the bucket's
// replica, which tries to repair the file. ReportUnreadable is for the actors that read events from the segments
// themselves.
func ReportUnreadable(env *actor.Env, b event.BucketID, err error) {
	env.Hooks.Observe(&fact.Unreadable{Err: err})
	if errors.Is(err, event.ErrCorrupt) || errors.Is(err, sorted.ErrRebuildable) {
		env.Tell(ID(b), actor.Event{Kind: CorruptionFound, Err: err})
	}
}

// unreadable reports that something stored can't be read.
func (r *Replica) unreadable(env *actor.Env, err error) {
	env.Hooks.Observe(&fact.Unreadable{Err: err})
	if errors.Is(err, event.ErrCorrupt) {
		r.repairer.NoteCorruption(env, err)
	}
}

// rereadTicks is how often a follower tries again to read an entry that it could not read, and so not send, as a
// leader.
const rereadTicks = 50

// tickRepair starts the repair of entries that Raft could not read for another member, and asks the next node if a
// request has no answer.
func (r *Replica) tickRepair(env *actor.Env) {
	rereadIsDue := !r.isLeader && !r.repairer.IsBusy() && r.ticks%rereadTicks == 0
	if lo := r.storage.unreadable; lo > 0 && rereadIsDue {
		// Nothing else reads this entry on a follower, and the replica does not lead again until a read succeeds.
		r.storage.unreadable = 0
		if lo <= r.log.Applied() {
			_, _ = r.storage.Entries(lo, r.log.Applied()+1, catchUpMessage) // Entries notes a failure itself
		}
	}
	if err := r.storage.failure; err != nil {
		r.storage.failure = nil
		if errors.Is(err, event.ErrCorrupt) && !r.repairer.IsBusy() {
			env.Hooks.Observe(&fact.Unreadable{Err: err})
		}
		r.repairer.NoteCorruption(env, err)
	}
	r.repairer.Tick(env, r.ticks)
}

// stepAskEntries sends entries to a replica that has lost them. This replica need not know that they are committed: a
// corrupt leader may have been unable to tell it. That is safe, because the asker takes only entries with the terms
// that it has applied.
func (r *Replica) stepAskEntries(env *actor.Env, node uint32, m *wire.AskEntries) {
	end := r.log.LastIndex() + 1
	if r.divergence.HasDiverged() {
		end = min(end, r.divergence.Entry())
	}
	if m.First == 0 || m.First >= end {
		return
	}
	entries, err := r.log.Entries(nil, m.First, end, int64(min(m.Bytes, wire.EntriesBytesMax)))
	if err != nil {
		r.unreadable(env, err)
		return
	}
	env.Send(actor.Send{Node: node, To: env.Self, Body: wire.Encode(wire.Entries(entries)), Bulk: true})
}
