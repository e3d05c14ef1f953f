package replica

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/node/replica/internal/leadership"
)

// demote gives all replicas a map in which node 0 comes first, and only some nodes are demoted.
func (c *cluster) demote(nodes ...int) {
	m := placement.Everywhere(nodeCount, 1, nodeCount).Next()
	for _, node := range nodes {
		m.Nodes[node].Demoted = true
	}
	for i := range c.nodes {
		c.turn(i, actor.Event{Kind: Remap, Body: m})
	}
	c.settle(-1)
}

// wantLeader checks that a node leads soon, and goes on leading.
func (c *cluster) wantLeader(t *testing.T, ticks, want int) {
	t.Helper()
	c.leaderWithin(t, ticks, func(node int) bool { return node == want })
	term := c.nodes[want].replica.term
	c.pass(3 * moveTicks)
	if r := c.nodes[want].replica; !r.isLeader || r.term != term {
		t.Fatalf("node %d leads in term %d, want node %d in term %d", c.leader(), r.term, want, term)
	}
}

func TestDemotion_HandsOverAndBack(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.pass(2)
	c.demote(0)
	c.wantLeader(t, 3*urgentTicks, 1)
	if reason := c.nodes[1].replica.leadership.Reason(); reason != "node 0 is demoted" {
		t.Errorf("the reason is %q", reason)
	}
	c.demote(0, 1)
	c.wantLeader(t, 3*urgentTicks, 2)
	c.demote(0, 1, 2)
	c.wantLeader(t, 3*urgentTicks, 0)
	c.demote(0)
	c.wantLeader(t, 3*moveTicks, 1)
	c.demote()
	c.wantLeader(t, 3*moveTicks, 0)
	c.finish()
}

// TestDemotion_WinsAnElection: the preferred leader can't lead, so the third voter has to.
func TestDemotion_WinsAnElection(t *testing.T) {
	c := newTestCluster(t)
	c.demote(0)
	c.nodes[1].log.badIndex = true
	c.elect(0)
	c.wantLeader(t, 3*urgentTicks, 2)
}

func TestDemotion_IsTheLastSuccessor(t *testing.T) {
	for _, c := range []struct {
		name  string
		fault func(c *cluster)
		want  int
	}{
		{"the leader stops", func(c *cluster) { c.turn(0, actor.Event{Kind: HandOver}) }, 2},
		{"the leader is slow", func(c *cluster) { c.syncSlowly(slowTicks+1, 0) }, 2},
		{"both others are slow", func(c *cluster) { c.syncSlowly(slowTicks+1, 0, 2) }, 0},
		{"both others are corrupt", func(c *cluster) {
			c.nodes[2].log.badIndex = true
			c.pass(leadership.DeclineTicks)
			c.nodes[0].log.badIndex = true
		}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := newTestCluster(t)
			cluster.elect(0)
			cluster.demote(1)
			cluster.steps++
			cluster.append(0, "s", event.Expected{}, false)
			cluster.pass(2)
			c.fault(cluster)
			cluster.wantLeader(t, 3*urgentTicks, c.want)
			if led := cluster.nodes[1].replica.leadership.LedIn(); c.want != 1 && led != 0 {
				t.Errorf("the demoted node has led in term %d", led)
			}
		})
	}
}
