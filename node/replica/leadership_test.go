package replica

import (
	"crypto/rand"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica/internal/leadership"
	"sierradb/vfs"
)

// Short names for the periods of the policy by which these tests let time pass.
const (
	moveTicks      = leadership.MoveTicks
	urgentTicks    = leadership.UrgentMoveTicks
	heardTicks     = leadership.HeardTicks
	restingTicks   = leadership.RestingTicks
	rankTicks      = leadership.RankTicks
	complaintTicks = leadership.ComplaintTicks
	slowRestTicks  = leadership.SlowRestTicks
)

// leaderWithin lets time pass until a node leads that is wanted, and returns how many ticks that took.
func (c *cluster) leaderWithin(t *testing.T, ticks int, wanted func(node int) bool) int {
	t.Helper()
	for tick := range ticks {
		for i, n := range c.nodes {
			if n.replica.isLeader && n.replica.canAppend() && wanted(i) {
				return tick
			}
		}
		for i := range c.nodes {
			c.tick(i, 1)
		}
		c.settle(-1)
	}
	t.Fatalf("no such leader within %d ticks", ticks)
	return 0
}

func newTestCluster(t *testing.T) *cluster {
	source := rand.Reader
	t.Cleanup(func() { rand.Reader = source })
	return newCluster(roomy, t.Logf)
}

// TestLeadership_GoesBack elects a node that should not lead in the long run.
func TestLeadership_GoesBack(t *testing.T) {
	c := newTestCluster(t)
	c.elect(1)
	c.leaderWithin(t, 2*moveTicks, func(node int) bool { return node == 0 })
}

// TestLeadership_LeavesCorruptIndex: a leader that can't find all events refuses appends that may repeat them. Another
// node finds them.
func TestLeadership_LeavesCorruptIndex(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.nodes[0].log.badIndex = true
	c.leaderWithin(t, 2*urgentTicks, func(node int) bool { return node != 0 })
	for range 2 * moveTicks { // and it does not come back
		for i := range c.nodes {
			c.tick(i, 1)
		}
		c.settle(-1)
	}
	if c.nodes[0].replica.isLeader {
		t.Error("the node leads again")
	}
	if r := c.nodes[0].replica; r.Serves() || !r.State(0).Mending {
		t.Errorf("the replica serves its node: %t; it reports the repair: %t", r.Serves(), r.State(0).Mending)
	}
	c.nodes[0].log.badIndex = false
	c.leaderWithin(t, 2*moveTicks, func(node int) bool { return node == 0 })
}

// TestLeadership_LeavesFullDisk fills the disk of the node that should lead.
func TestLeadership_LeavesFullDisk(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.nodes[0].log.appendErr, c.nodes[0].log.reserveErr = vfs.ErrNoSpace, vfs.ErrNoSpace
	c.append(0, "a", event.Expected{}, false)
	c.settle(-1)
	ticks := c.leaderWithin(t, 10, func(node int) bool { return node != 0 })
	t.Logf("another node leads after %d ticks", ticks)
	for range 3 * moveTicks {
		for i := range c.nodes {
			c.tick(i, 1)
		}
		c.settle(-1)
		if c.nodes[0].replica.isLeader {
			t.Fatal("the node with a full disk leads again")
		}
	}
	c.nodes[0].log.appendErr, c.nodes[0].log.reserveErr = nil, nil
	c.leaderWithin(t, 2*moveTicks, func(node int) bool { return node == 0 })
	c.finish()
}

// TestLeadership_ReliefEndsRests: a leader that can store nothing must find a successor though both others rest.
func TestLeadership_ReliefEndsRests(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		c := newTestCluster(t)
		c.elect(0)
		leader := c.nodes[0]
		for _, n := range c.nodes[1:] {
			n.replica.leadership.NoteDeposed()
			leader.replica.leadership.Decline(n.replica.ID(), leadership.RestTicks)
		}
		if !hangs {
			leader.log.appendErr, leader.log.reserveErr = vfs.ErrNoSpace, vfs.ErrNoSpace
		}
		c.append(0, "a", event.Expected{}, false)
		leader.barrier = nil // it never ends
		c.pass(hangTicks - 1)
		if c.leader() != 0 {
			t.Errorf("sync hangs %t: node %d leads before that is needed", hangs, c.leader())
		}
		c.leaderWithin(t, 3*leadership.DeclinedTicks, func(node int) bool { return node != 0 })
	}
}

// TestLeadership_GivenUp makes the leader deaf: it notices after two election timeouts, and the others
// must not need another one.
func TestLeadership_GivenUp(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.cut[1][0], c.cut[2][0] = true, true
	for range 2*electTicks + 1 {
		for i := range c.nodes {
			c.tick(i, 1)
		}
		c.settle(-1)
		for i := 1; i < nodeCount; i++ {
			c.turn(i, actor.Event{Kind: actor.Tick, Token: campaignToken})
			c.settle(-1)
			if c.nodes[i].replica.isLeader {
				return
			}
		}
	}
	t.Error("the others still wait for a leader that has given up")
}

// TestLeadership_OneTimer loses the leader and hears from it again, several times before the first campaign.
func TestLeadership_OneTimer(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	n, timers := c.nodes[1], 0
	for range 3 {
		n.replica.Step(n.env, &actor.Event{Kind: actor.PeerLost, Token: 0})
		timers += len(n.env.Out.Timers)
		c.turn(1)
		c.tick(0, 1)
		c.settle(-1)
		if !n.replica.followsLeader() {
			t.Fatal("the leader is not found again")
		}
	}
	if timers != 1 {
		t.Errorf("%d timers for campaigns are set, expected 1", timers)
	}
}

// TestLeadership_CutOffBeforeHandOver cuts a leader off some ticks before it would hand over to the replica that should
// lead. Raft begins to count anew when it is asked to do that.
func TestLeadership_CutOffBeforeHandOver(t *testing.T) {
	for before := 1; before < electTicks; before++ {
		c := newTestCluster(t)
		c.elect(1)
		for range moveTicks - before {
			c.tick(1, 1)
			c.settle(-1)
		}
		c.cut[0][1], c.cut[1][0], c.cut[1][2], c.cut[2][1] = true, true, true, true
		c.tick(1, 2*electTicks+heardTicks)
		if c.nodes[1].replica.isLeader {
			t.Errorf("cut off %d ticks before it looks for a successor, it leads %d ticks later", before,
				2*electTicks+heardTicks)
		}
	}
}

// A read error that has passed must not keep a replica from leading for the rest of its life.
func TestLeadership_ComesBackAfterReadError(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.pass(2)
	n := c.nodes[0]
	n.log.entriesErr, n.replica.storage.unreadable = vfs.ErrIO, 1
	c.pass(20 * rereadTicks)
	if c.leader() <= 0 {
		t.Fatalf("node %d leads while node 0 can't read", c.leader())
	}
	n.log.entriesErr = nil
	c.pass(20 * rereadTicks)
	if c.leader() != 0 {
		t.Errorf("node %d leads, though node 0 reads again", c.leader())
	}
}
