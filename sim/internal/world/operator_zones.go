package world

import (
	"slices"

	"sierradb/core/placement"
)

// The machines of some spread clusters stand in zones. Their nodes are told so from the start, or the founders only
// when they restart after the faults have begun. The simulator counts by itself which placements the zones allow.

// mostInZone returns the most of some nodes that a map has in one zone.
func mostInZone(m *placement.Map, nodes []int) (most int) {
	counts := make(map[string]int)
	for _, node := range nodes {
		counts[m.Zone(node)]++
		most = max(most, counts[m.Zone(node)])
	}
	return most
}

// survivesZone says whether voters keep their quorum without any one zone of a map.
func survivesZone(m *placement.Map, voters []int) bool { return 2*mostInZone(m, voters) < len(voters) }

// activeNodes returns the nodes that a map gives replicas to.
func activeNodes(m *placement.Map) (nodes []int) {
	for node := range m.Nodes {
		if m.State(node) == placement.Active {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// fewestInZone tries all ways to give so many replicas to some nodes, and returns the best result of mostInZone.
func fewestInZone(m *placement.Map, nodes []int, replicas int) int {
	fewest := replicas
	for subset := range 1 << len(nodes) {
		var chosen []int
		for i, node := range nodes {
			if subset>>i&1 == 1 {
				chosen = append(chosen, node)
			}
		}
		if len(chosen) == replicas {
			fewest = min(fewest, mostInZone(m, chosen))
		}
	}
	return fewest
}

// hasSafePlacement says whether some nodes can take so many replicas that any one zone may be lost.
func hasSafePlacement(m *placement.Map, nodes []int, replicas int) bool {
	return 2*fewestInZone(m, nodes, replicas) < replicas
}

// keepNodesForZones lets the operator give up each drain that the cluster refuses, because a zone needs the node.
func (o *operator) keepNodesForZones() {
	m := o.w.Placed
	for node, leaves := range o.Leaves {
		if !leaves || !m.Zoned() || m.State(node) != placement.Active || o.w.Machines[node].diskLost {
			continue
		}
		others := slices.DeleteFunc(activeNodes(m), func(other int) bool { return other == node })
		if hasSafePlacement(m, activeNodes(m), m.Factor) && !hasSafePlacement(m, others, m.Factor) {
			o.Leaves[node] = false
		}
	}
}

// giveUpLostZone lets the operator drain the lost only active node of a zone, once another drain waits for that. A lost
// zone is not rebuilt in the others before it is drained, so the replicas of a node that drains there have nowhere to
// go.
func (o *operator) giveUpLostZone() {
	p := o.w.Placed
	lost := slices.IndexFunc(o.w.Machines, (*Machine).IsMissed)
	if !o.w.Healed || lost < 0 || !p.Zoned() {
		return
	}
	sharesZone := func(node int) bool { return node != lost && p.Zone(node) == p.Zone(lost) }
	if slices.ContainsFunc(activeNodes(p), sharesZone) {
		return
	}
	for node, load := range p.Loads() {
		if load > 0 && p.State(node) == placement.Draining && sharesZone(node) {
			o.Leaves[lost] = true
		}
	}
	if p.IsHome(0, lost) && o.drainAwaitsShrinking() {
		o.Leaves[lost] = true
	}
}

// drainAwaitsShrinking says whether a drain waits only for bucket 0 to go from five replicas to three. It does not
// while one of the three would be on a lost node. The votes count too, since the map may have changed just before the
// node was missed.
func (o *operator) drainAwaitsShrinking() bool {
	p := o.w.Placed
	holders := slices.Clone(p.Buckets[0].Homes)
	voters := o.w.Checkers.Placement.votersOf(0)
	for _, node := range voters {
		if len(voters) > len(p.Buckets[0].Homes) && !p.IsHome(0, node) {
			holders = append(holders, node)
		}
	}
	waits := func(node int) bool {
		hasOthers := slices.ContainsFunc(p.Buckets[1:], func(b placement.Bucket) bool {
			return slices.Contains(b.Homes, node)
		})
		return p.State(node) == placement.Draining && !hasOthers
	}
	mustShrink := len(holders) > p.Factor && !hasSafePlacement(p, activeNodes(p), len(holders))
	return mustShrink && slices.ContainsFunc(holders, waits)
}

// Unsettle lets the map change again, until the next call of [operator.Settle].
func (o *operator) Unsettle() { o.settled = nil }
