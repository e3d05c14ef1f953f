package status

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/sim/mutants"
)

// fourNodes has one bucket on the nodes 0 to 2, led by node 0, as node 3 sees it.
func fourNodes() *Cluster {
	m := placement.Everywhere(3, 1, 3).Next()
	m.Nodes = append(m.Nodes, placement.Node{State: placement.Active})
	c := &Cluster{Node: 3, Map: m, Leaders: []Leadership{{Leader: 0}}, RepairAfter: 60 * AwayAfter}
	var members []placement.Member
	for node := range 3 {
		members = append(members, placement.Member{Node: node, Role: placement.Voter})
	}
	for range 3 {
		b := BucketState{Served: true, Bytes: 1000, Placed: 1, Members: members}
		c.Nodes = append(c.Nodes, NodeState{Condition: Up, Free: 1 << 30, Buckets: []BucketState{b}})
	}
	c.Nodes = append(c.Nodes, NodeState{Condition: Up, Free: 1 << 30, Buckets: []BucketState{{Absent: true}}})
	return c
}

// TestCluster_Holders: the leader's log says who votes, and the map only while there is no leader.
func TestCluster_Holders(t *testing.T) {
	c := fourNodes()
	if !slices.Equal(c.Holders(0), []int{0, 1, 2}) || c.Lacks() != "" || !c.Outlook().Settled {
		t.Errorf("at rest: holders %v, lacks %q, %+v", c.Holders(0), c.Lacks(), c.Outlook())
	}
	c.Map.Buckets[0].Homes = []int{0, 1, 3}
	if !slices.Equal(c.Holders(0), []int{0, 1, 2, 3}) || !c.CountsOn(0, 2) || c.CountsOn(0, 3) ||
		!slices.Equal(c.Outlook().Moving, []int{0}) {
		t.Errorf("during a move: holders %v, %+v", c.Holders(0), c.Outlook())
	}
	c.Nodes[0].Condition = Lost
	if c.Leading(0) != nil || c.CountsOn(0, 2) || !c.CountsOn(0, 3) || !strings.Contains(c.Lacks(), "no leader") {
		t.Errorf("without a leader: lacks %q", c.Lacks())
	}
}

// TestCluster_LacksWithoutMap: a node that has no replica and has lost its map knows of no holder. That is no proof
// that all of them are broken.
func TestCluster_LacksWithoutMap(t *testing.T) {
	c := &Cluster{Map: new(placement.Map), Leaders: []Leadership{{Leader: -1}}, Nodes: []NodeState{
		{Condition: Up, Buckets: []BucketState{{Absent: true, Leadership: Leadership{Leader: -1}}}}, {},
	}}
	if !strings.Contains(c.Lacks(), "no leader") {
		t.Errorf("it lacks %q", c.Lacks())
	}
}

// TestCluster_LacksVote: a node with all events is not ready for another one to stop before it votes.
func TestCluster_LacksVote(t *testing.T) {
	c := fourNodes()
	c.Node, c.Nodes[2].Buckets[0].Voteless = 2, true
	if !strings.Contains(c.Lacks(), "no vote") {
		t.Fatalf("it lacks %q", c.Lacks())
	}
	mutants.Plant(t, "ready-without-vote")
	if c.Lacks() != "" {
		t.Error("the planted bug is not found")
	}
}

// TestCluster_View: a bucket is weak while one of its votes is of no use.
func TestCluster_View(t *testing.T) {
	if v := fourNodes().View(6); v.Buckets[0].Weak || len(v.Nodes) != 6 || v.Nodes[1].Used != 1000 {
		t.Errorf("at rest: %+v", v)
	}
	for what, change := range map[string]func(*Cluster){
		"is not heard":   func(c *Cluster) { c.Nodes[2] = NodeState{} },
		"is not known":   func(c *Cluster) { c.Nodes = c.Nodes[:2] },
		"has no copy":    func(c *Cluster) { c.Nodes[2].Buckets[0].Absent = true },
		"has a new disk": func(c *Cluster) { c.Nodes[2].Buckets[0].Voteless = true },
		"has halted":     func(c *Cluster) { c.Nodes[2].Buckets[0].Err = event.ErrReadOnly },
	} {
		c := fourNodes()
		change(c)
		if !c.View(4).Buckets[0].Weak {
			t.Errorf("the bucket is not weak though a voter %s", what)
		}
	}
}

func TestCluster_ViewCountsWhatANewDiskWillGet(t *testing.T) {
	c := fourNodes()
	n := &c.Nodes[1]
	n.Free, n.Buckets[0] = 5000, BucketState{Served: true, Absent: true, Stored: 100}
	v := c.View(4)
	if all := v.Buckets[0].Bytes; all <= 100 || v.Nodes[1].Used != all || v.Nodes[1].Free != 5100-all {
		t.Errorf("a bucket of %d bytes, of which 100 have arrived: %+v", all, v.Nodes[1])
	}
}
