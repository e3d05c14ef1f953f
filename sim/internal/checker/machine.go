package checker

import (
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/node"
	"sierradb/node/gateway"
	"sierradb/node/replica"
	"sierradb/sim/internal/damage"
	"sierradb/sim/internal/model"
	"sierradb/sim/sched"
)

// Machine is what the checkers of this package see of a machine. Its disk and its node may be replaced, so they are
// functions.
type Machine struct {
	Index   int // of the node in its cluster
	Process *sched.Process
	Disk    func() *damage.Disk
	Node    func() *node.Node               // returns nil between lives, and until recovery has succeeded
	Served  func(bucket int) *bucket.Bucket // returns nil unless the running node has the bucket
	Log     func(bucket int) *model.NodeLog // returns what the node shows of the bucket
}

// ReplicaAt returns the replica with an id, nil if there is none, or not yet.
func ReplicaAt(p *sched.Process, id actor.ID) *replica.Replica {
	if h, ok := p.Actor(id).(*gateway.Gateway); ok {
		return h.Replica()
	}
	return nil
}
