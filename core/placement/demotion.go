package placement

import (
	"fmt"
	"slices"
)

// A demoted node keeps its replicas and its votes, and leads a bucket only if no other voter can. The assigned nodes
// keep their order meanwhile, so that the node gets the same buckets back afterwards.

// IsDemoted reports whether any index is that of a demoted node.
func (m *Map) IsDemoted(node int) bool { return m.State(node).Belongs() && m.Nodes[node].Demoted }

// Demoted returns the demoted nodes.
func (m *Map) Demoted() (nodes []int) {
	for node := range m.Nodes {
		if m.Nodes[node].Demoted {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// PreferredLeader returns the node that should lead a bucket: the first one that should vote and is not demoted, or the
// first one if all are demoted.
func (m *Map) PreferredLeader(bucket int) int {
	voting := m.Buckets[bucket].Voting()
	return voting[max(0, slices.IndexFunc(voting, func(node int) bool { return !m.IsDemoted(node) }))]
}

// checkDemotion returns why nodes can't be demoted.
func (m *Map) checkDemotion(nodes []int, v *View) error {
	for _, node := range nodes {
		var buckets []int
		for b := range m.Buckets {
			if slices.Equal(m.Buckets[b].Voting(), []int{node}) {
				buckets = append(buckets, b)
			}
		}
		if len(buckets) > 0 {
			return fmt.Errorf("node %d has the only vote of bucket %s, so no other node can lead there: a bucket has more "+
				"voters with three nodes and ECLUSTER FACTOR 3", node, List(buckets))
		}
	}
	return nil
}
