package replica

import (
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/segment"
)

// turnApplyReads is after how many reads the applying of entries goes on in the next turn, so that many deletions in a
// row don't hold up heartbeats. So many take a quarter of a second on a network disk.
const turnApplyReads = 256

// apply adds committed entries to the index, which makes their events visible. It answers the appends that wait for
// these entries, and wakes subscriptions. The entries for which the turn has no room left stay in m.
func (r *Replica) apply(env *actor.Env, m *pb.Message) {
	// The node's logical clock must pass these entries before any answer tells of them (contract D13).
	env.PassTick(r.log.LastTick())
	entries, n := m.GetEntries(), 0
	for ; n < len(entries) && r.mayApplyMore(); n++ {
		entry := toLog(entries[n])
		err := r.log.Apply(entry)
		if err == nil && entry.Kind == segment.ConfChange {
			err = r.applyChange(env, entry)
		}
		if err != nil {
			r.feed.Wake(env) // the entries before this one are acknowledged
			// The same entry would fail on every replica, so a panic would take down all nodes. Only the bucket halts.
			r.halt(env, fmt.Errorf("apply entry %d: %w", entry.Index, err))
			return
		}
		r.countApplied(entry)
		r.countApplyReads(env)
		r.completeWaiters(env, entry)
		r.answerLanded(env, entry)
		r.feed.Applied(entry)
	}
	r.evaluator.DropApplied()
	r.feed.Wake(env)
	if n > 0 {
		r.storage.dropApplied(entries[n-1].GetIndex())
	}
	for _, resp := range m.GetResponses() {
		resp.Entries = entries[:n] // Raft refuses a change of members until it knows that the last one is applied
		r.stepRaft(resp)
	}
	m.Entries = entries[n:]
}

// countApplyReads counts the reads of the entry that was just applied.
func (r *Replica) countApplyReads(env *actor.Env) {
	reads := r.log.AppliedReads()
	if reads > 0 && env.Hooks.Buggify("replica/apply-in-parts") {
		reads = turnApplyReads
	}
	r.disk.applyReads += reads
}
