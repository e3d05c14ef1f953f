package replica

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/wire"
)

// OldestNode is the node of the cluster that has said the lowest version of the protocol. A node that has said none
// counts as one of version 1.
type OldestNode struct {
	Node    uint32
	Version uint8
}

// OldestNode returns that node, which is this one if no other is older.
func (o *Options) OldestNode(peers actor.Versions) OldestNode {
	oldest := OldestNode{o.Node, wire.Version}
	for node := range o.Others() {
		if int(node) >= len(peers) {
			return OldestNode{node, 1}
		}
		if peers[node] < oldest.Version {
			oldest = OldestNode{node, peers[node]}
		}
	}
	return oldest
}

const upgradeNode = "start or upgrade it, or remove it from the cluster"

// RewindGate returns an error unless all nodes have said that they read format 5.
func (n OldestNode) RewindGate() error {
	if n.Version >= wire.Rewinding {
		return nil
	}
	return fmt.Errorf("%w: REWIND needs format 5, and node %d has not said that it reads that: %s",
		event.ErrUnavailable, n.Node, upgradeNode)
}

// DryRunGate returns an error unless all nodes have said that they know [CountExcess].
func (n OldestNode) DryRunGate() error {
	if n.Version >= wire.Format6 {
		return nil
	}
	return fmt.Errorf("%w: DRYRUN needs version 0.5.0 on all nodes, and node %d has not said that it runs that: %s",
		event.ErrUnavailable, n.Node, upgradeNode)
}

// NeedsFormat returns the error for a feature that a store of an older format is asked for. Clients know by its text
// whether only an operator can end it.
func (n OldestNode) NeedsFormat(format segment.StoreFormat, feature string) error {
	if wire.NewestFormat(n.Version) >= format {
		return fmt.Errorf("%w: %s needs format %d: send ECLUSTER UPGRADE, after which earlier releases can't open the store",
			event.ErrUnavailable, feature, format)
	}
	return fmt.Errorf("%w: %s needs format %d, and node %d has not said that it reads that: %s, and then send "+
		"ECLUSTER UPGRADE", event.ErrUnavailable, feature, format, n.Node, upgradeNode)
}
