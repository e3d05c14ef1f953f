package replica

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/node/replica/internal/leadership"
	"sierradb/node/wire"
	"sierradb/sim/mutants"
)

// pass lets time pass for all nodes, and campaigns as their timers would.
func (c *cluster) pass(ticks int) {
	for range ticks {
		for i, n := range c.nodes {
			c.tick(i, 1)
			if n.replica.leadership.IsCampaignScheduled() {
				c.turn(i, actor.Event{Kind: actor.Tick, Token: campaignToken})
			}
		}
		c.settle(-1)
	}
}

func (c *cluster) leader() int {
	return slices.IndexFunc(c.nodes[:], func(n *testNode) bool { return n.replica.isLeader && n.replica.canAppend() })
}

// TestTakeover_BetweenTwo cuts the leader off from one of two others: the third node reaches both.
func TestTakeover_BetweenTwo(t *testing.T) {
	for _, oneWay := range []bool{false, true} {
		c := newTestCluster(t)
		c.elect(0)
		c.pass(2)
		c.cut[0][1], c.cut[1][0] = true, !oneWay
		c.pass(complaintTicks)
		if got := c.leader(); got != 0 {
			t.Errorf("one way %v: node %d leads before anybody could be sure", oneWay, got)
		}
		c.pass(2*electTicks + complaintTicks + 2*rankTicks)
		c.pass(10 * moveTicks)
		if got := c.leader(); got != 2 {
			t.Errorf("one way %v: node %d leads, expected the one that reaches both others", oneWay, got)
		}
		c.append(0, "a", event.Expected{}, false)
		c.steps++
		c.append(1, "b", event.Expected{}, false)
		c.settle(-1)
		for _, o := range c.ops {
			if !o.done || o.err != nil {
				t.Errorf("one way %v: %s is answered %v", oneWay, o, o.err)
			}
		}
		c.finish()
	}
}

// TestTakeover_ForLaggingFollower lets only small messages pass from the leader to a follower that lacks entries. That
// one can't be elected, so the third node has to lead.
func TestTakeover_ForLaggingFollower(t *testing.T) { takeOverForLagging(t, nil) }

// TestTakeover_ByVoterThatMoves: the third node does so even if its replica is being moved to another node.
func TestTakeover_ByVoterThatMoves(t *testing.T) {
	m := placement.Everywhere(3, 1, 3)
	m.Number, m.Buckets[0].Homes = 1, []int{0, 1, 3}
	takeOverForLagging(t, m)
}

func takeOverForLagging(t *testing.T, m *placement.Map) {
	c := newTestCluster(t)
	c.elect(0)
	c.pass(2)
	c.nodes[2].replica.o.Map = m
	hasEntries := func(s actor.Send) bool { return s.Bulk }
	c.append(1, "a", event.Expected{}, false)
	for tick := 0; c.leader() != 2; tick++ {
		if tick > restingTicks+complaintTicks+8*rankTicks {
			t.Fatalf("node %d leads after %d ticks", c.leader(), tick)
		}
		if c.ops[len(c.ops)-1].done {
			c.append(1, "a", event.Expected{}, false)
		}
		for i := range c.nodes {
			c.tick(i, 1)
		}
		for range 4 {
			c.links[0][1] = slices.DeleteFunc(c.links[0][1], hasEntries)
			for from := range c.nodes {
				for to := range c.nodes {
					queue := c.links[from][to]
					c.links[from][to] = nil
					for _, s := range queue {
						c.deliver(from, to, s)
					}
				}
				c.sync(from, nil)
			}
		}
	}
	c.nodes[2].replica.o.Map = nil
	c.finish()
}

// TestTakeover_CountsNoWithheldVote: a replica with amnesia would not vote for a log that is only as long as its own.
// A follower that counted on it would depose the leader in vain, and not try again for a long time.
func TestTakeover_CountsNoWithheldVote(t *testing.T) {
	c := leaveOneReplica(t)
	c.pass(2)
	asker := c.nodes[2].replica
	ask := wire.AskEnd{Nonce: asker.readNonce, Replica: asker.ID()}
	c.turn(1, actor.Event{Kind: actor.Received, Token: 2, Body: wire.Encode(ask)})
	answer, err := wire.Decode[wire.End](c.links[1][2][0].Body)
	if err != nil || !asker.logEnd().isBefore(position{answer.Term, answer.Index}) {
		t.Errorf("the log of node 2 ends at %v, and node 1 answers %+v: %v", asker.logEnd(), answer, err)
	}
}

// TestTakeover_CountsOutgoingVoter: the leader may fail in the middle of a change of members. A follower then needs a
// majority of the earlier voters, too, so the answer of the voter that is about to lose its vote must count.
func TestTakeover_CountsOutgoingVoter(t *testing.T) {
	const leader, self, outgoing, incoming = 11, 12, 13, 14
	takesOver := func(supporters ...uint64) bool {
		c := newTestCluster(t)
		c.elect(0)
		c.pass(2)
		r, env := c.nodes[1].replica, c.nodes[1].env
		r.group.conf.Voters = []uint64{leader, self, incoming}
		r.group.conf.VotersOutgoing = []uint64{leader, self, outgoing}
		own := r.logEnd()
		answer := func(member, index uint64) {
			r.stepEnd(env, uint32(member-leader), &wire.End{Nonce: r.readNonce, Replica: member, Term: own.term, Index: index})
		}
		for range restingTicks {
			r.ticks++
			d := r.leadership.TickFollowing(leadership.Requests{Appends: leadership.Waiting{Oldest: 1}})
			if d.Action == leadership.TakeOver {
				return true
			}
			answer(leader, own.index+1) // the leader's log is longer, so the leader would refuse its vote
			for _, member := range supporters {
				answer(member, own.index)
			}
		}
		return false
	}
	if takesOver(incoming) {
		t.Error("the follower takes over without a majority of the earlier voters")
	}
	if !takesOver(incoming, outgoing) {
		t.Error("the follower does not take over, although both majorities would elect it")
	}
}

// TestTakeover_NotForRestarts starts a voter again and again: it asks for votes, and hears the leader soon.
func TestTakeover_NotForRestarts(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.pass(2)
	for range 20 {
		c.cut[0][1], c.cut[1][0], c.cut[2][1] = true, true, true
		c.pass(2 * electTicks)
		c.cut[0][1], c.cut[1][0], c.cut[2][1] = false, false, false
		c.pass(2)
		if got := c.leader(); got != 0 {
			t.Fatalf("node %d leads", got)
		}
	}
}

// waitsLonger takes the leadership from the node that should have it, again and again. It must go back soon at first,
// and after about twice as long each time.
func waitsLonger(t *testing.T) bool {
	c := newTestCluster(t)
	c.elect(0)
	var waits []int
	for range 5 {
		c.elect(1)
		waits = append(waits, c.leaderWithin(t, 1000, func(node int) bool { return node == 0 }))
	}
	return slices.IsSorted(waits) && waits[0] <= moveTicks && waits[4] >= 15*moveTicks
}

// restsAfterTakeover lets node 2 take over from node 0, and then node 1 lead, which knows nothing of that.
func restsAfterTakeover(t *testing.T) bool {
	c := newTestCluster(t)
	c.elect(0)
	c.pass(2)
	c.cut[0][1] = true
	c.pass(2*electTicks + 2*complaintTicks + 2*rankTicks)
	c.cut[0][1] = false
	if c.leader() != 2 {
		t.Fatalf("node %d leads", c.leader())
	}
	c.pass(2)
	c.elect(1)
	c.pass(10 * moveTicks)
	return c.leader() == 1
}

// countsGivenUp says whether a request that was given up counts as unserved until another one is served.
func countsGivenUp(*testing.T) bool {
	var u Unserved
	const now = 5 * actor.Second
	o, q := &Options{Partitions: 4}, request{append: &event.Append{}, deadline: actor.Second}
	u.noteAppend(o, q, event.ErrUnavailable, 4*actor.Second)
	before := u.Waits(now, now)
	u.noteAppend(o, q, nil, now)
	return before == 4*actor.Second && u.Waits(now, now) == 0
}

// The simulator demands service, but not who leads or what status says. So these tests have to find the planted bugs.
func TestLeadership_Rules(t *testing.T) {
	for bug, holds := range map[string]func(*testing.T) bool{
		"back-at-once": waitsLonger, "never-rests": restsAfterTakeover, "refused-is-served": countsGivenUp,
	} {
		t.Run(bug, func(t *testing.T) {
			if !holds(t) {
				t.Fatal("the rule is broken without the planted bug")
			}
			mutants.Plant(t, bug)
			if holds(t) {
				t.Error("the planted bug is not found")
			}
		})
	}
}

// TestLookup_LateAnswer lets each read index take longer than the time after which it is asked for again.
func TestLookup_LateAnswer(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.pass(2)
	c.read(1)
	read := c.ops[len(c.ops)-1]
	late := make(map[int][]actor.Send) // from node 0 to node 1, by the tick in which they arrive
	for tick := range 3 * roundTripTicks {
		for i := range c.nodes {
			c.tick(i, 1)
		}
		late[tick+roundTripTicks], c.links[0][1] = c.links[0][1], nil
		for _, s := range late[tick] {
			c.deliver(0, 1, s)
		}
		for _, q := range [][2]int{{1, 0}, {0, 2}, {2, 0}} {
			for len(c.links[q[0]][q[1]]) > 0 {
				s := c.links[q[0]][q[1]][0]
				c.links[q[0]][q[1]] = c.links[q[0]][q[1]][1:]
				c.deliver(q[0], q[1], s)
			}
		}
		if read.done {
			if tick < roundTripTicks || read.err != nil {
				t.Errorf("the read is answered after %d ticks: %v", tick, read.err)
			}
			return
		}
	}
	t.Error("the read is never answered")
}
