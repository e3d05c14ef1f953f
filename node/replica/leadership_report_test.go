package replica

import (
	"crypto/rand"
	"io"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/vfs"
)

// leaderIs wants that a replica leads, for a reason.
func (c *cluster) leaderIs(t *testing.T, node int, reason string) {
	t.Helper()
	r := c.nodes[node].replica
	l := r.leadershipAt(c.nodes[node].env.Now)
	if l.Leader != node || l.Reason != reason || len(l.Followers) != nodeCount-1 {
		t.Errorf("node %d says %+v, want that it leads, because %q", node, l, reason)
	}
}

// TestLeadership_Reasons: whoever leads knows why, whatever became of the leader before.
func TestLeadership_Reasons(t *testing.T) {
	defer func(r io.Reader) { rand.Reader = r }(rand.Reader)
	c := newCluster(roomy, silent)
	c.elect(0)
	c.leaderIs(t, 0, "first start")

	c.tick(0, 5)
	c.settle(-1)
	c.turn(0, actor.Event{Kind: HandOver})
	c.settle(-1)
	leader := 1
	if c.nodes[2].replica.isLeader {
		leader = 2
	}
	c.leaderIs(t, leader, "node 0 was stopped")

	c.turn(0, actor.Event{Kind: actor.PeerLost, Token: uint64(leader)})
	c.turn(3-leader, actor.Event{Kind: actor.PeerLost, Token: uint64(leader)})
	c.turn(3-leader, actor.Event{Kind: actor.Tick, Token: campaignToken})
	c.settle(-1)
	leader = 3 - leader
	c.leaderIs(t, leader, "the connection to node "+string(rune('0'+3-leader))+" broke")

	c.append(leader, "s", event.Expected{}, false)
	c.sync(leader, vfs.ErrIO)
	c.settle(-1)
	c.turn(3-leader, actor.Event{Kind: actor.Tick, Token: campaignToken})
	c.settle(-1)
	c.leaderIs(t, 3-leader, "node "+string(rune('0'+leader))+" can write no more")
	if l := c.nodes[leader].replica.leadershipAt(0); l.Leader != -1 {
		t.Errorf("a replica that has halted knows a leader: %+v", l)
	}
}

// TestLeadership_Lag: a follower is behind since the first entry that it lacks, and not behind when it
// has all.
func TestLeadership_Lag(t *testing.T) {
	defer func(r io.Reader) { rand.Reader = r }(rand.Reader)
	c := newCluster(roomy, silent)
	c.elect(0)
	want := func(behind int64, least, most actor.Instant) {
		t.Helper()
		f := c.nodes[0].replica.leadershipAt(c.nodes[0].env.Now).Followers
		if f[0] != (status.Follower{Node: 1}) || f[1].Node != 2 || f[1].Behind != behind ||
			f[1].For < least || f[1].For > most {
			t.Errorf("the followers are %+v, want node 2 to lack %d entries for %d to %d", f, behind, least, most)
		}
	}
	later := func(ticks int) {
		for range ticks {
			c.tick(0, 1)
			c.settle(2)
		}
	}
	later(7)
	want(0, 0, 0)
	c.cut[0][2] = true
	for c.steps = range 3 {
		c.append(0, "s", event.Expected{}, false)
		c.settle(2)
	}
	later(5)
	want(3, 5*tickEvery, 6*tickEvery)
	c.cut[0][2] = false
	c.settle(-1)
	later(1)
	c.settle(-1)
	want(0, 0, 0)
}
