package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func drawZone(t *rapid.T, zones int) string {
	return string(rune('a' + rapid.IntRange(0, zones-1).Draw(t, "zone")))
}

// drawCluster returns the founders of a cluster in some zones, which the map does not have yet.
func drawCluster(t *rapid.T, zones, bucketsMax int) *cluster {
	founders := rapid.SampledFrom([]int{1, 3, 5}).Draw(t, "founders")
	c := newCluster(t, founders, rapid.IntRange(1, bucketsMax).Draw(t, "buckets"), 3)
	for i := range c.v.Nodes {
		c.v.Nodes[i].Zone = drawZone(t, zones)
	}
	return c
}

// TestZones_Converge: whatever operators do, the replicas end up spread over the zones, and evenly within each.
func TestZones_Converge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		zones := rapid.IntRange(1, 6).Draw(t, "zones")
		c := drawCluster(t, zones, 16)
		for range rapid.IntRange(1, 10).Draw(t, "changes") {
			node := rapid.IntRange(0, len(c.m.Nodes)-1).Draw(t, "node")
			switch kind := ChangeKind(rapid.IntRange(0, int(Abandon)).Draw(t, "kind")); kind {
			case 0:
				c.v.Nodes[node].Zone = drawZone(t, zones)
			case Join:
				for range rapid.IntRange(1, 4).Draw(t, "joining") {
					c.joinIn(drawZone(t, zones))
				}
			case Abandon:
				for ; node < len(c.m.Nodes) && c.m.Count(Active) > 1; node += rapid.IntRange(1, 4).Draw(t, "next") {
					c.v.Nodes[node] = lostNode
					c.mustChange(Change{Kind: Abandon, Nodes: []int{node}})
				}
			default:
				factor := rapid.SampledFrom([]int{3, 5, 1}).Draw(t, "factor")
				_ = c.change(Change{Kind: kind, Nodes: []int{node}, Factor: factor})
			}
			c.settle()
			c.wantSpread()
		}
	})
}

// lagging is a cluster whose leaders follow the map step by step, as in node/replica/regroup.go.
type lagging struct {
	*cluster
	rand    *rand.Rand
	members [][]Member // by bucket, also while it has no leader
}

func (c *lagging) voters(b int) (nodes []int) {
	for _, m := range c.members[b] {
		if m.Role == Voter {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

// fill lets the learners of a bucket come, catch up and go. It returns those that are ready for a vote.
func (c *lagging) fill(b int) (ready []int) {
	members := slices.DeleteFunc(c.members[b], func(m Member) bool { return m.Role != Voter && !c.m.IsHome(b, m.Node) })
	for _, node := range c.m.Buckets[b].Homes {
		if c.v.Nodes[node].Up && !slices.ContainsFunc(members, func(m Member) bool { return m.Node == node }) {
			members = append(members, Member{node, Filling})
		}
	}
	for i := range members {
		switch m := &members[i]; {
		case m.Role == Voter:
		case !c.v.Nodes[m.Node].Up:
			m.Role = Filling
		case m.Role == Filling && c.rand.IntN(2) == 0:
			m.Role = Learner
		case m.Role == Learner && slices.Contains(c.m.Buckets[b].Voting(), m.Node):
			ready = append(ready, m.Node)
		}
	}
	c.members[b] = members
	return ready
}

// regroup makes the next change of a bucket's voters that the zones allow.
func (c *lagging) regroup(b int) {
	ready := c.fill(b)
	voters, wanted := c.voters(b), c.m.Buckets[b].Voting()
	var surplus []int
	staying := 0
	for _, node := range voters {
		if !slices.Contains(wanted, node) {
			surplus = append(surplus, node)
		} else if c.v.Nodes[node].Up {
			staying++
		}
	}
	c.rand.Shuffle(len(surplus), func(i, j int) { surplus[i], surplus[j] = surplus[j], surplus[i] })
	if len(surplus) > 0 && c.rand.IntN(3) == 0 {
		surplus = surplus[1:] // the leader itself, which hands over first
	}
	n := len(voters)
	for i := range ready {
		for j := range surplus {
			if n > 1 && c.tryVotes(b, ready[i:i+1], surplus[j:j+1]) {
				return
			}
		}
	}
	switch {
	case len(ready) > 1 && n%2 == 1 && n+2 <= len(wanted):
		c.tryVotes(b, ready[:2], nil)
	case len(ready) > 0 && (n%2 == 0 || n == 1 && !slices.Contains(wanted, voters[0])):
		c.tryVotes(b, ready[:1], nil)
	case len(surplus) > 0 && staying == len(wanted):
		c.tryVotes(b, nil, surplus)
	}
}

func (c *lagging) tryVotes(b int, in, out []int) bool {
	before := c.voters(b)
	after := slices.DeleteFunc(slices.Concat(before, in), func(node int) bool { return slices.Contains(out, node) })
	if !c.m.MayRegroup(b, before, after) {
		return false
	}
	for i := range c.members[b] {
		m := &c.members[b][i]
		m.Role = min(m.Role, Learner)
		if slices.Contains(after, m.Node) {
			m.Role = Voter
		}
	}
	return true
}

// round lets some leaders act, or all, and then the planner. It reports whether anything is left to do.
func (c *lagging) round(all bool) (busy bool) {
	for b := range c.members {
		voters, now := c.voters(b), &c.v.Buckets[b]
		up := slices.DeleteFunc(slices.Clone(voters), func(node int) bool { return !c.v.Nodes[node].Up })
		if 2*len(up) <= len(voters) {
			now.Members = nil
		} else if all || c.rand.IntN(2) == 0 {
			c.regroup(b)
			now.Members, now.Placed = slices.Clone(c.members[b]), c.m.Number
		}
		busy = busy || !now.Settled(&c.m.Buckets[b])
	}
	if len(c.v.Buckets[0].Members) == 0 {
		return true
	}
	next, held := Plan(c.m, &c.v)
	c.held = held
	if next == nil {
		return busy
	}
	for b, k := range next.Buckets {
		before := &c.m.Buckets[b]
		isTakenBack := before.Move.Why != NoMove && !next.IsHome(b, before.Move.To)
		if next.CanSurvive(next.Factor) && next.isSafe(before.Voting()) && !next.isSafe(k.Voting()) && !isTakenBack {
			c.t.Fatalf("bucket %d goes from %+v to %+v among %+v", b, *before, k, next.Nodes)
		}
	}
	c.m = next
	return true
}

// TestZones_StaySafe lets operators, failures, the planner and the leaders act in any order. No map makes a safe bucket
// unsafe, and the rule for votes keeps no move from ending.
func TestZones_StaySafe(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		zones := rapid.IntRange(3, 5).Draw(t, "zones")
		c := &lagging{cluster: drawCluster(t, zones, 6), rand: rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))}
		for _, b := range c.v.Buckets {
			c.members = append(c.members, slices.Clone(b.Members))
		}
		for _, zone := range "abc"[:rapid.IntRange(0, 3).Draw(t, "further")] {
			c.joinIn(string(zone))
		}
		for range rapid.IntRange(1, 14).Draw(t, "changes") {
			for range rapid.IntRange(0, 12).Draw(t, "rounds") {
				c.round(false)
			}
			c.disturb(t, zones)
		}
		for i := range c.v.Nodes {
			c.v.Nodes[i] = NodeView{Up: true, Free: roomy, Zone: c.v.Nodes[i].Zone}
		}
		for i := 0; c.round(true); i++ {
			if i == 2000 {
				t.Fatalf("the cluster does not settle: %+v, %+v", c.m, c.members)
			}
		}
		c.wantSpread()
	})
}

// disturb lets an operator act, or a node or a zone fail or return.
func (c *lagging) disturb(t *rapid.T, zones int) {
	node := rapid.IntRange(0, len(c.m.Nodes)-1).Draw(t, "node")
	n := &c.v.Nodes[node]
	switch rapid.IntRange(0, 7).Draw(t, "kind") {
	case 0:
		_ = c.change(Change{Kind: DrainNode, Nodes: []int{node}})
	case 1:
		c.joinIn(drawZone(t, zones))
	case 2:
		_ = c.change(Change{Kind: Undrain, Nodes: []int{node}})
	case 3:
		c.mustChange(Change{Kind: SetFactor, Factor: rapid.SampledFrom([]int{3, 5, 1}).Draw(t, "factor")})
	case 4:
		*n = NodeView{Away: true, Lost: c.m.State(node) != Joining, Zone: n.Zone}
	case 5:
		*n = NodeView{Up: true, Free: roomy, Zone: n.Zone}
	case 6:
		n.Used, n.Free = 9, 1
	case 7:
		c.lose(n.Zone)
	}
}
