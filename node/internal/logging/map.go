package logging

import (
	"sierradb/core/fact"
	"sierradb/core/placement"
)

// placement logs what becomes of the nodes of the cluster, and of this node's replicas.
func (j *EventLogger) placement(observed any) {
	switch f := observed.(type) {
	case *fact.Remapped:
		j.remapped(f)
	case *fact.MapUnsaved:
		j.log.Error("the new placement map can't be stored; retrying", "error", f.Err)
	case *fact.ReplicaFailed:
		j.log.Error("a replica of the bucket can't be created; retrying", "bucket", f.Bucket, "error", f.Err)
	case *fact.ReplicaDropped:
		if f.Err != nil {
			j.log.Error("the replica of the bucket is no longer needed, but can't be deleted",
				"bucket", f.Bucket, "error", f.Err)
		} else {
			j.log.Info("the replica of the bucket is deleted: other nodes hold the bucket", "bucket", f.Bucket)
		}
	case *fact.Forced:
		j.log.Warn("the bucket resumes from this node's replica alone: events that only the lost nodes had are discarded",
			"bucket", f.Bucket, "last_entry", f.Last, "note", "later events are lost, and later deletions are undone")
	default:
		j.groups(observed)
	}
}

func (j *EventLogger) remapped(f *fact.Remapped) {
	before, m := f.Before, f.Map
	if before.Known() && before.Factor != m.Factor {
		j.log.Info("the replication factor has changed", "factor", m.Factor)
	}
	for node := range m.Nodes {
		state, was := m.State(node), before.State(node)
		if state == was || !before.Known() && state == placement.Active {
			continue
		}
		j.log.Info("a node of the cluster has changed its state", "node", node, "state", state.String())
		if node == f.Node && state == placement.Removed {
			j.remove.Do(func() { close(j.removed) })
		}
	}
	for node := range m.Nodes {
		if m.State(node).Belongs() && m.IsDemoted(node) != before.IsDemoted(node) {
			j.log.Info("the demotion of a node has changed", "node", node, "demoted", m.IsDemoted(node))
		}
	}
	if before.Known() && before.Zoned() != m.Zoned() {
		j.log.Info("the use of zones has changed", "placed_by_zone", m.Zoned())
	}
	for b := range m.Buckets {
		if before.Known() && before.Buckets[b].Move.Why != placement.NoMove && before.Buckets[b].Move.To == f.Node &&
			!m.IsHome(b, f.Node) {
			j.log.Warn("the move of a replica to this node is canceled: its disk is too full, it was unreachable, "+
				"or the move is no longer needed", "bucket", b)
		}
		move := m.Buckets[b].Move
		if move.Why == placement.NoMove || before.Known() && before.Buckets[b].Move == move {
			continue
		}
		if move.Why == placement.Shortage && move.To == f.Node {
			j.log.Info("this node gets an additional replica of the bucket", "bucket", b)
		} else if move.Why != placement.Shortage && (move.From == f.Node || move.To == f.Node) {
			j.log.Info("a replica of the bucket is moving", "bucket", b, "from_node", move.From, "to_node", move.To,
				"reason", move.Why.String())
		}
	}
}

// Removed returns a channel that is closed when a map says that this node is removed.
func (j *EventLogger) Removed() <-chan struct{} { return j.removed }
