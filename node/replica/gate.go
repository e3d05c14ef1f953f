package replica

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/wire"
)

// The first event in the bucket's own partition begins format 3 in its log.

// isStamped says whether the own partition has an event, counting those that this leader has proposed. If damage hides
// them, a stamp of another event tells.
func (r *Replica) isStamped() bool {
	own := event.PartitionID(r.o.Partitions)
	return event.IsOwn(own, r.o.Partitions) &&
		(r.log.NextSequence(own) > 0 || r.uncommitted.sequences[own] > 0 || !r.log.IsWhole() && r.log.Stored() > 0)
}

// gate refuses that first event while some node could not read it.
func (r *Replica) gate(env *actor.Env, p event.PartitionID) error {
	if !event.IsOwn(p, r.o.Partitions) || r.isStamped() {
		return nil
	}
	for node := range r.o.Others() {
		if err := r.tooOld(env, node); err != nil {
			return err
		}
	}
	return nil
}

// keepOwnFromOlder refuses the queued appends to the own partition, if the leader knows of none.
func (r *Replica) keepOwnFromOlder(env *actor.Env) {
	leader, _ := r.group.nodeOf(r.leader)
	r.queue = slices.DeleteFunc(r.queue, func(q request) bool {
		if !event.IsOwn(q.append.Transaction.Partition, r.o.Partitions) || r.isStamped() {
			return false
		}
		err := r.tooOld(env, leader)
		if err != nil {
			r.replyAppend(env, q, err)
		}
		return err != nil
	})
}

// tooOld returns an error unless a node has said that it reads format 3.
func (r *Replica) tooOld(env *actor.Env, node uint32) error {
	if int(node) < len(env.Peers) && env.Peers[node] >= wire.Forgetting {
		return nil
	}
	env.Hooks.Sometimes("replica: format 3 has to wait")
	return fmt.Errorf("bucket %d: %w: deletions and groups need format 3, and node %d has not said that it reads that: "+
		"start or upgrade it, or remove it from the cluster", r.o.Bucket, event.ErrUnavailable, node)
}

// RewindGate returns an error unless all nodes have said that they read format 5.
func (o *Options) RewindGate(peers actor.Versions) error {
	for node := range o.Others() {
		if int(node) >= len(peers) || peers[node] < wire.Rewinding {
			return fmt.Errorf("%w: REWIND needs format 5, and node %d has not said that it reads that: "+
				"start or upgrade it, or remove it from the cluster", event.ErrUnavailable, node)
		}
	}
	return nil
}
