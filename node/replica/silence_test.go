package replica

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/node/replica/internal/leadership"
)

const defaultTimeoutTicks = int(DefaultLeaderTimeout / tickEvery)

// setLeaderTimeout changes the setting of a replica that has not known a leader yet.
func setLeaderTimeout(r *Replica, timeout actor.Instant) {
	r.leadership = leadership.New(leadershipFacts{host{r}}, timeout, true)
}

// passWithout lets ticks pass while a node hangs. What is sent to that node waits.
func (c *cluster) passWithout(hung, ticks int) {
	for range ticks {
		for i, n := range c.nodes {
			if i == hung {
				continue
			}
			c.tick(i, 1)
			if n.replica.leadership.IsCampaignScheduled() {
				c.turn(i, actor.Event{Kind: actor.Tick, Token: campaignToken})
			}
			c.settle(hung)
		}
	}
}

// successorOf returns the node other than old that leads, -1 if there is none.
func (c *cluster) successorOf(old int) int {
	for i, n := range c.nodes {
		if i != old && n.replica.canAppend() {
			return i
		}
	}
	return -1
}

func TestSilence_LeaderIsReplacedAfterTheTimeout(t *testing.T) {
	for _, test := range []struct {
		setting actor.Instant
		ticks   int
	}{{0, 4}, {LeaderTimeoutMin, 2}, {750 * actor.Millisecond, 8}} {
		c := newTestCluster(t)
		for _, n := range c.nodes {
			setLeaderTimeout(n.replica, test.setting)
		}
		c.elect(0)
		c.passWithout(0, test.ticks)
		if c.nodes[1].replica.leader == 0 || c.successorOf(0) >= 0 {
			t.Fatalf("the leader is given up within %d ticks", test.ticks)
		}
		c.passWithout(0, 1)
		if c.successorOf(0) < 0 {
			t.Fatalf("no other node leads after %d ticks", test.ticks+1)
		}
		c.leaderIs(t, c.successorOf(0), "node 0 missed its heartbeats")
		c.finish()
	}
}

func TestSilence_LongestTimeoutLeavesItToRaft(t *testing.T) {
	c := newTestCluster(t)
	r := c.nodes[1].replica
	setLeaderTimeout(r, LeaderTimeoutMax)
	c.elect(0)
	c.tick(1, 2*electTicks)
	if l := r.leadershipAt(0); l.Leader >= 0 || l.Reason != "no word from node 0" {
		t.Errorf("the follower says %+v", l)
	}
}

// One follower misses the heartbeats again and again. It can't depose the leader, and waits longer each time.
func TestSilence_TimeoutDoublesForAWhile(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	r, term := c.nodes[1].replica, c.nodes[0].replica.term
	miss := func(ticks, want int) {
		t.Helper()
		c.cut[0][1] = true
		c.pass(ticks)
		c.cut[0][1] = false
		c.pass(leadership.ComplaintPauseTicks + 1)
		if got := r.leadership.TimeoutTicks(); got != want || r.term != term || !r.followsLeader() {
			t.Fatalf("after %d silent ticks the timeout has %d ticks, want %d; the term is %d", ticks, got, want, r.term)
		}
	}
	miss(defaultTimeoutTicks-1, defaultTimeoutTicks)
	miss(defaultTimeoutTicks+1, 2*defaultTimeoutTicks)
	r.ticks += leadership.DoubledTicks - 100
	miss(defaultTimeoutTicks+1, 2*defaultTimeoutTicks)
	r.ticks += 200
	miss(0, 2*defaultTimeoutTicks)
	miss(2*defaultTimeoutTicks+1, 4*defaultTimeoutTicks)
	r.ticks += leadership.DoubledTicks
	miss(0, 2*defaultTimeoutTicks)
	r.ticks += leadership.DoubledTicks
	miss(0, defaultTimeoutTicks)
}

// A longer timeout would only have kept a leader that is back soon.
func TestSilence_OnlyAShortHangDoublesTheTimeout(t *testing.T) {
	for _, test := range []struct{ hang, want int }{
		{defaultTimeoutTicks + 2, 2 * defaultTimeoutTicks}, {2 * electTicks, defaultTimeoutTicks},
	} {
		c := newTestCluster(t)
		c.elect(0)
		c.passWithout(0, test.hang)
		next := c.nodes[c.successorOf(0)].replica
		c.pass(1)
		if got := next.leadership.TimeoutTicks(); got != test.want {
			t.Errorf("after a hang of %d ticks the timeout has %d ticks, want %d", test.hang, got, test.want)
		}
	}
}

// The timers of paused followers fire before they have read the heartbeats that wait for them.
func TestSilence_PausedFollowersKeepTheLeader(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.tick(0, electTicks-1)
	for i := 1; i < nodeCount; i++ {
		c.nodes[i].env.Now = c.nodes[0].env.Now
		c.tick(i, 1)
		if !c.nodes[i].replica.followsLeader() {
			t.Errorf("node %d gives up the leader after a pause of its own", i)
		}
	}
}
