package world

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/damage"
)

// BalanceChecker says whether a cluster has come to rest as it should: all replicas are where the map says, evenly,
// and nothing is left of the others. The operator waits for that ("S28 settled", "S28 demoted").
type BalanceChecker struct {
	*checker.Run
	w *World
}

// Unsettled says what is not yet as it should be in the end, "" if all is.
func (ck *BalanceChecker) Unsettled() string {
	w := ck.w
	if !w.Operator.isDone() {
		return fmt.Sprintf("the operator waits for %v, or for a machine to join", w.Operator.commandsDue())
	}
	p := w.Placed
	nodes := 0
	missed := slices.IndexFunc(w.Machines, (*Machine).IsMissed)
	for _, m := range w.Members {
		nodes++
		if !m.Up() || p.State(m.Index) != placement.Active {
			return fmt.Sprintf("node %d is not up, or is %s", m.Index, p.State(m.Index))
		}
	}
	if ck.awaitsZones() {
		return "all nodes have a zone, and the map has none"
	}
	if p.Zoned() {
		return ck.unsettledInZones()
	}
	for b := range p.Buckets {
		want := min(p.Factor, nodes)
		if b == 0 && want > 1 {
			want = min(5, nodes)
		}
		if missed >= 0 && p.IsHome(b, missed) && len(p.Buckets[b].Homes) > nodes {
			continue // its replica has nowhere to go
		}
		if want == 4 {
			want = 3
		}
		if len(w.Holders(b)) != want || len(p.Buckets[b].Homes) != want {
			return fmt.Sprintf("bucket %d has the homes %v", b, p.Buckets[b].Homes)
		}
		if wrong := ck.Misplaced(b); wrong != "" {
			return wrong
		}
	}
	loads := slices.DeleteFunc(p.Loads(), func(n int) bool { return n == 0 })
	if len(loads) < nodes {
		loads = append(loads, 0)
	}
	if missed < 0 && slices.Max(loads) > slices.Min(loads)+1 {
		return fmt.Sprintf("the nodes have %v copies", p.Loads())
	}
	if missed < 0 {
		return unevenLeaders(p)
	}
	return ""
}

// unevenLeaders names a bucket that one of its other assigned nodes should lead, since that leads two fewer.
func unevenLeaders(p *placement.Map) string {
	leads := make([]int, len(p.Nodes))
	for _, b := range p.Buckets {
		leads[b.Homes[0]]++
	}
	for i, b := range p.Buckets {
		if len(b.Homes) > 2 && slices.ContainsFunc(b.Homes, func(n int) bool { return leads[n]+2 <= leads[b.Homes[0]] }) {
			return fmt.Sprintf("bucket %d has the homes %v, and the nodes lead %v", i, b.Homes, leads)
		}
	}
	return ""
}

// Misplaced says how the replicas of a bucket differ from the map.
func (ck *BalanceChecker) Misplaced(b int) string {
	w := ck.w
	want, g := &w.Placed.Buckets[b], &w.Checkers.Placement.Groups[b]
	var voters []int
	for _, m := range g.Last.Voters {
		voters = append(voters, int(m.Node))
	}
	slices.Sort(voters)
	if want.Move.Why != placement.NoMove || g.Last.Index > 0 &&
		(!slices.Equal(voters, slices.Sorted(slices.Values(want.Voting()))) || len(g.Members()) != len(want.Homes)) {
		return fmt.Sprintf("bucket %d should be %v, and has %+v", b, *want, g.Last)
	}
	leader := w.LeaderOf(b)
	if leader.Index != rightfulLeader(w.Placed, b) && ck.Plan.Mode == "calm" && ck.Knobs.LinkInOrder {
		return fmt.Sprintf("bucket %d has the homes %v, and node %d leads it", b, want.Homes, leader.Index)
	}
	for _, m := range w.Members {
		has := slices.ContainsFunc(m.Disk.Names(), func(name string) bool {
			return !strings.HasSuffix(name, "/") && strings.HasPrefix(name, "buckets/") && damage.BucketOf(name) == b
		})
		if has != m.Holds(b) {
			return fmt.Sprintf("bucket %d has the homes %v, and node %d has files of it: %v", b, want.Homes, m.Index, has)
		}
		if r := checker.ReplicaAt(m.Process, replica.ID(event.BucketID(b))); has && (r == nil || !r.IsMember()) {
			return fmt.Sprintf("the copy of bucket %d on node %d is no member", b, m.Index)
		}
	}
	return ""
}

// ledByDemoted returns a bucket that a demoted node leads though a voter with an intact disk is not demoted, else -1.
func (ck *BalanceChecker) ledByDemoted() int {
	w := ck.w
	isIntact := func(node int) bool { return !ck.Plan.Corrupts(node) }
	for b := range w.Placed.Buckets {
		if w.Placed.Nodes[w.LeaderOf(b).Index].Demoted && slices.ContainsFunc(undemotedVoters(w.Placed, b), isIntact) {
			return b
		}
	}
	return -1
}

// SurvivesZone says whether the map lets all buckets survive the loss of any zone.
func (ck *BalanceChecker) SurvivesZone() bool {
	return !slices.ContainsFunc(ck.w.Placed.Buckets, func(b placement.Bucket) bool {
		return !survivesZone(ck.w.Placed, b.Voting())
	})
}

// unsettledInZones is the part of [BalanceChecker.Unsettled] for a map with zones.
func (ck *BalanceChecker) unsettledInZones() string {
	p := ck.w.Placed
	if missed := slices.IndexFunc(ck.w.Machines, (*Machine).IsMissed); missed >= 0 {
		return ck.unreplacedInZone(missed)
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
		if len(ck.w.Holders(b)) != want || len(k.Homes) != want || mostInZone(p, k.Homes) > fewestInZone(p, nodes, want) {
			return fmt.Sprintf("bucket %d is on the nodes %v, in the zones %s", b, k.Homes, ck.Knobs.Zones)
		}
		if wrong := ck.Misplaced(b); wrong != "" {
			return wrong
		}
	}
	loads := p.Loads()
	for _, x := range nodes {
		if slices.ContainsFunc(nodes, func(y int) bool { return p.Zone(x) == p.Zone(y) && loads[x] > loads[y]+1 }) {
			return fmt.Sprintf("the nodes in the zones %s have %v replicas", ck.Knobs.Zones, loads)
		}
	}
	return unevenLeaders(p)
}

// unreplacedInZone names a replica of a lost machine that another one in its zone could take. The other replicas may
// have to wait for the operator.
func (ck *BalanceChecker) unreplacedInZone(missed int) string {
	p := ck.w.Placed
	for b := range p.Buckets {
		couldTake := func(m *Machine) bool { return p.Zone(m.Index) == p.Zone(missed) && !m.Holds(b) }
		if !p.IsHome(b, missed) {
			if wrong := ck.Misplaced(b); wrong != "" {
				return wrong
			}
		} else if slices.ContainsFunc(ck.w.Members, couldTake) {
			return fmt.Sprintf("bucket %d stays on the lost node %d, in the zones %s", b, missed, ck.Knobs.Zones)
		}
	}
	return ""
}

// awaitsZones says whether the map has to take zones yet, since all of its nodes have one.
func (ck *BalanceChecker) awaitsZones() bool {
	return !ck.w.Placed.Zoned() && !slices.ContainsFunc(ck.w.Machines, (*Machine).IsMissed) &&
		!slices.ContainsFunc(ck.w.Members, func(m *Machine) bool { return m.zone == "" })
}
