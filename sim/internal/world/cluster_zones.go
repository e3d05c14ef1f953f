package world

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/placement"
	"sierradb/sim/plan"
)

// The machines of some spread clusters stand in zones. Their nodes are told so from the start, or the founders only
// when they restart after the faults have begun. The simulator counts by itself which placements the zones allow.

// nextZone returns the zone in the settings of the machine's next life.
func (m *Machine) nextZone() string {
	w := m.World
	isEarly := w.Knobs.ZonesLate && !w.Begun && m.Index < w.Knobs.Founders
	if isEarly || w.settled != nil && !w.settled.Zoned() { // the last phases expect that no replica moves
		return ""
	}
	return w.Knobs.Zone(m.Index)
}

// prolongForZones lets the first phase last until the faults of zones have struck, and the map has followed them.
func (w *World) prolongForZones() {
	for _, f := range w.Plan.Faults {
		if f.Class == plan.ZoneClassName {
			w.rivalsUntil = max(w.rivalsUntil, w.began+f.At+f.For+4*actor.Second)
		}
	}
}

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
func (w *World) keepNodesForZones() {
	m := w.Placed
	for node, leaves := range w.Operator.Leaves {
		if !leaves || !m.Zoned() || m.State(node) != placement.Active || w.Machines[node].diskLost {
			continue
		}
		others := slices.DeleteFunc(activeNodes(m), func(other int) bool { return other == node })
		if hasSafePlacement(m, activeNodes(m), m.Factor) && !hasSafePlacement(m, others, m.Factor) {
			w.Operator.Leaves[node] = false
		}
	}
}

// giveUpLostZone lets the operator drain the lost only active node of a zone, once another drain waits for that. A lost
// zone is not rebuilt in the others before it is drained, so the replicas of a node that drains there have nowhere to
// go.
func (w *World) giveUpLostZone() {
	p := w.Placed
	lost := slices.IndexFunc(w.Machines, (*Machine).IsMissed)
	if !w.Healed || lost < 0 || !p.Zoned() {
		return
	}
	sharesZone := func(node int) bool { return node != lost && p.Zone(node) == p.Zone(lost) }
	if slices.ContainsFunc(activeNodes(p), sharesZone) {
		return
	}
	for node, load := range p.Loads() {
		if load > 0 && p.State(node) == placement.Draining && sharesZone(node) {
			w.Operator.Leaves[lost] = true
		}
	}
	if p.IsHome(0, lost) && w.drainAwaitsShrinking() {
		w.Operator.Leaves[lost] = true
	}
}

// drainAwaitsShrinking says whether a drain waits only for bucket 0 to go from five replicas to three. It does not
// while one of the three would be on a lost node. The votes count too, since the map may have changed just before the
// node was missed.
func (w *World) drainAwaitsShrinking() bool {
	p := w.Placed
	holders := slices.Clone(p.Buckets[0].Homes)
	voters := w.votersOf(0)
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

// votersOf returns the nodes that vote in a bucket. Until the first change of members, those are the founders.
func (w *World) votersOf(bucket int) (nodes []int) {
	last := &w.Groups[bucket].Last
	for _, m := range last.Voters {
		nodes = append(nodes, int(m.Node))
	}
	if last.Index == 0 {
		for node := range w.Knobs.Founders {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// SurvivesZone says whether the map lets all buckets survive the loss of any zone.
func (w *World) SurvivesZone() bool {
	return !slices.ContainsFunc(w.Placed.Buckets, func(b placement.Bucket) bool {
		return !survivesZone(w.Placed, b.Voting())
	})
}

// Unsettle lets the map change again, until the next call of [World.Settle].
func (w *World) Unsettle() { w.settled = nil }

// unsettledInZones is the part of [World.Unsettled] for a map with zones.
func (w *World) unsettledInZones() string {
	p := w.Placed
	if missed := slices.IndexFunc(w.Machines, (*Machine).IsMissed); missed >= 0 {
		return w.unreplacedInZone(missed)
	}
	nodes := activeNodes(p)
	for b, k := range p.Buckets {
		want := min(p.Factor, len(nodes))
		if b == 0 && want > 1 && (hasSafePlacement(p, nodes, 5) || !hasSafePlacement(p, nodes, 3)) {
			want = min(5, len(nodes))
		}
		if want == 4 {
			want = 3
		}
		if len(w.Holders(b)) != want || len(k.Homes) != want || mostInZone(p, k.Homes) > fewestInZone(p, nodes, want) {
			return fmt.Sprintf("bucket %d is on the nodes %v, in the zones %s", b, k.Homes, w.Knobs.Zones)
		}
		if wrong := w.Misplaced(b); wrong != "" {
			return wrong
		}
	}
	loads := p.Loads()
	for _, x := range nodes {
		if slices.ContainsFunc(nodes, func(y int) bool { return p.Zone(x) == p.Zone(y) && loads[x] > loads[y]+1 }) {
			return fmt.Sprintf("the nodes in the zones %s have %v replicas", w.Knobs.Zones, loads)
		}
	}
	return unevenLeaders(p)
}

// unreplacedInZone names a replica of a lost machine that another one in its zone could take. The other replicas may
// have to wait for the operator.
func (w *World) unreplacedInZone(missed int) string {
	p := w.Placed
	for b := range p.Buckets {
		couldTake := func(m *Machine) bool { return p.Zone(m.Index) == p.Zone(missed) && !m.Holds(b) }
		if !p.IsHome(b, missed) {
			if wrong := w.Misplaced(b); wrong != "" {
				return wrong
			}
		} else if slices.ContainsFunc(w.Members, couldTake) {
			return fmt.Sprintf("bucket %d stays on the lost node %d, in the zones %s", b, missed, w.Knobs.Zones)
		}
	}
	return ""
}

// awaitsZones says whether the map has to take zones yet, since all of its nodes have one.
func (w *World) awaitsZones() bool {
	return !w.Placed.Zoned() && !slices.ContainsFunc(w.Machines, (*Machine).IsMissed) &&
		!slices.ContainsFunc(w.Members, func(m *Machine) bool { return m.zone == "" })
}
