package replica

import (
	"errors"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica/internal/leadership"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// syncSlowly makes an append whose sync takes some ticks on some nodes.
func (c *cluster) syncSlowly(ticks int, nodes ...int) {
	c.steps++
	leader := c.leader()
	c.append(leader, "s", event.Expected{}, false)
	var held [nodeCount][]actor.Barrier
	for _, i := range nodes {
		sends := c.links[leader][i]
		c.links[leader][i] = nil
		for _, s := range sends {
			c.deliver(leader, i, s)
		}
		held[i], c.nodes[i].barrier = c.nodes[i].barrier, nil
	}
	c.pass(ticks)
	for _, i := range nodes {
		c.nodes[i].barrier = held[i]
	}
	c.settle(-1)
}

func TestSlowDisk_LeaderHandsOverAndRests(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.syncSlowly(slowTicks, 0)
	c.pass(moveTicks)
	if c.leader() != 0 {
		t.Fatalf("node %d leads after a sync of one second", c.leader())
	}
	c.syncSlowly(slowTicks+1, 0)
	c.leaderWithin(t, 3*urgentTicks, func(node int) bool { return node != 0 })
	next := c.nodes[c.leader()].replica
	if reason := next.leadership.Reason(); reason != "the disk of node 0 is slow" {
		t.Errorf("the reason is %q", reason)
	}
	c.pass(slowRestTicks - moveTicks)
	if !next.isLeader || next.leadership.Offers() > 0 {
		t.Fatalf("node %d leads, and the slow node has got %d offers", c.leader(), next.leadership.Offers())
	}
	c.leaderWithin(t, leadership.SlowBelievedTicks+3*moveTicks, func(node int) bool { return node == 0 })
	c.finish()
}

// TestSlowDisk_AllAreSlow: the leader stays, until it can't go on.
func TestSlowDisk_TimeoutNamesTheDisk(t *testing.T) {
	b := newBench(t, 1<<20)
	b.r.leadership.NoteSlowSync()
	a := appendTo("s", event.Expected{})
	b.r.giveUp(b.env, inForwarded, request{from: asker, append: a})
	if !errors.Is(a.Err, event.ErrTimeout) || !strings.Contains(a.Err.Error(), "the disk of this node is too slow") {
		t.Errorf("got %v", a.Err)
	}
}

func TestSlowDisk_AllAreSlow(t *testing.T) {
	for name, fault := range map[string]func(c *cluster){
		"stops":      func(c *cluster) { c.turn(0, actor.Event{Kind: HandOver}) },
		"is corrupt": func(c *cluster) { c.nodes[0].log.badIndex = true },
		"is full": func(c *cluster) {
			c.nodes[0].log.reserveErr = vfs.ErrNoSpace
			c.steps++
			c.append(0, "s", event.Expected{}, false)
		},
	} {
		c := newTestCluster(t)
		c.elect(0)
		term := c.nodes[0].replica.term
		c.syncSlowly(2*slowTicks, 0, 1, 2)
		c.pass(3 * moveTicks)
		if r := c.nodes[0].replica; r.term != term || !r.leadership.IsSlow() || !c.nodes[1].replica.leadership.IsSlow() {
			t.Fatalf("the term has gone from %d to %d, or the rests have ended", term, r.term)
		}
		fault(c)
		c.pass(2 * urgentTicks)
		if c.leader() <= 0 {
			t.Errorf("node 0 %s, and node %d leads", name, c.leader())
		}
	}
}

// TestSlowDisk_RefusesAnOffer: the leader has not heard yet that the follower is slow.
func TestSlowDisk_RefusesAnOffer(t *testing.T) {
	c := newTestCluster(t)
	c.elect(1)
	c.pass(2)
	c.nodes[0].replica.leadership.NoteSlowSync()
	leader := c.nodes[1]
	policy := leader.replica.leadership
	leader.replica.carryOut(leader.env, policy.LookForSuccessor(leader.env.Hooks))
	c.turn(1)
	c.settle(-1)
	if c.leader() != 1 || policy.Offers() != 1 || leader.replica.raft.BasicStatus().LeadTransferee != 0 {
		t.Errorf("node %d leads after %d offers, or still hands over", c.leader(), policy.Offers())
	}
	c.deliver(1, 0, actor.Send{Body: []byte{wire.KindDeclined}})
	if c.nodes[0].replica.leadership.IsSlow() {
		t.Error("the follower rests though its leader has asked for relief")
	}
}

// TestSlowDisk_OffersBecomeRarer: the preferred leader answers heartbeats, but never takes over.
func TestSlowDisk_OffersBecomeRarer(t *testing.T) {
	c := newTestCluster(t)
	c.elect(1)
	leader := c.nodes[1].replica
	var offeredAt []int
	for range 17 * moveTicks {
		before := leader.leadership.Offers()
		c.tick(1, 1)
		if leader.leadership.Offers() > before {
			c.links[1][0] = nil
			offeredAt = append(offeredAt, leader.ticks/moveTicks)
		}
		c.settle(-1)
	}
	if want := []int{1, 2, 4, 8, 16}; !slices.Equal(offeredAt, want) {
		t.Errorf("the leadership is offered at the looks %v, want %v", offeredAt, want)
	}
}

// The only candidate needs a vote that takes four seconds to save. Its first election must not end before that.
func TestSlowDisk_CandidateWaitsForTheVote(t *testing.T) {
	for _, knownAsSlow := range []bool{false, true} {
		c := newTestCluster(t)
		c.elect(0)
		candidate, voter := c.nodes[1].replica, c.nodes[2].replica
		if knownAsSlow {
			voter.leadership.NoteSlowSync()
		}
		c.do(step{do: isolate, a: 0})
		c.turn(2, actor.Event{Kind: actor.PeerLost, Token: 0})
		c.do(step{do: campaign, a: 1})
		c.do(step{do: deliver, a: 1, b: 2})
		c.do(step{do: deliver, a: 2, b: 1})
		voter.disk.beginBarrier() // the vote waits behind this sync
		voter.disk.syncing = []*pb.Message{{}}
		term := candidate.term
		for range 40 {
			for _, link := range [][2]int{{1, 2}, {2, 1}} {
				for len(c.links[link[0]][link[1]]) > 0 {
					c.do(step{do: deliver, a: link[0], b: link[1]})
				}
			}
			if knownAsSlow {
				c.turn(1, actor.Event{Kind: actor.Tick, Token: campaignToken})
			}
			c.tick(2, 1)
			c.tick(1, 1)
		}
		c.turn(2, actor.Event{Kind: actor.BarrierDone, Token: voter.disk.token})
		c.settle(-1)
		if !candidate.isLeader || candidate.term != term {
			t.Errorf("known as slow %t: the candidate of term %d is in term %d, and leads: %t",
				knownAsSlow, term, candidate.term, candidate.isLeader)
		}
	}
}
