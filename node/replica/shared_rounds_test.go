package replica

import (
	"fmt"

	"sierradb/core/actor"
)

// neighbour stands for the leader of another bucket on node 0.
type neighbour struct {
	c      *cluster
	rounds *SharedRounds
	voters nodeSet
	env    actor.Env
}

// newNeighbour returns a neighbour whose voters are on some nodes.
func newNeighbour(c *cluster, nodes ...uint32) *neighbour {
	n := &neighbour{c: c, rounds: new(SharedRounds), env: actor.Env{Self: ID(1), Hooks: actor.NoHooks{}}}
	for _, node := range nodes {
		n.voters = n.voters.with(node)
	}
	c.nodes[0].replica.o.Rounds = n.rounds
	return n
}

// propose proposes enough batches for a wait. It returns their round, which is late after 10 ms, unless one was open.
func (n *neighbour) propose() *sharedRound { return n.proposeBatches(sharedBatchesMin) }

func (n *neighbour) proposeBatches(count int) *sharedRound {
	n.env.Now = n.c.nodes[0].env.Now
	round := n.rounds.begin(&n.env, n.voters, 10*ms)
	for range count - 1 {
		n.rounds.begin(&n.env, n.voters, 10*ms)
	}
	return round
}

// deliver gives node 0 what the neighbour has told it.
func (n *neighbour) deliver() {
	for _, t := range n.env.Out.Tells {
		if t.To == n.c.nodes[0].env.Self {
			n.c.turn(0, t.Ev)
		}
	}
	n.env.Out.Reset()
}

// waitsAfter says whether the neighbour's appends would wait, after a pause. Its waiter asks for no event, because the
// cluster could deliver none.
func (n *neighbour) waitsAfter(pause actor.Instant) bool {
	n.c.nodes[0].env.Now += pause
	n.env.Now = n.c.nodes[0].env.Now
	return n.rounds.await(&n.env, n.voters, &roundWaiter{isTold: true}) != nil
}

var sharedRoundScripts = []messageScript{
	{"appends wait for a late batch of their node", "shared-round-wakes-nobody", "App 1+2 commit 1",
		func(c *cluster) string {
			n := newNeighbour(c, 0, 1, 2)
			round := n.propose()
			c.appendEach(11*ms, ms)
			n.rounds.end(&n.env, round)
			n.deliver()
			return c.onLink(0, 1)
		}},
	{"one wake-up is on its way, and the next round brings another", "shared-round-wakes-twice", "1 1",
		func(c *cluster) string {
			n := newNeighbour(c, 0, 1, 2)
			wakeUpsOf := func(rounds int) int {
				defer n.deliver()
				for range rounds {
					round := n.propose()
					c.appendEach(11 * ms)
					n.rounds.end(&n.env, round)
					c.turn(0)
					c.settle(-1)
				}
				return len(n.env.Out.Tells)
			}
			return fmt.Sprint(wakeUpsOf(2), wakeUpsOf(1))
		}},
	{"appends go on after their own bucket's late batch", "", "App 2+1 commit 2, App 3+2 commit 3",
		func(c *cluster) string {
			n := newNeighbour(c, 0, 1, 2)
			c.commitIn(10 * ms)
			c.appendEach(0)
			n.propose()
			c.appendEach(21*ms, 10*ms)
			c.deliverAtOnce(0, 2)
			c.sync(2, nil)
			c.deliverAtOnce(2, 0)
			return c.onLink(0, 1)
		}},
	{"appends follow a batch of their node that is in time", "shared-round-always-late", "App 1+1 commit 1",
		func(c *cluster) string {
			newNeighbour(c, 0, 1, 2).propose()
			c.appendEach(10 * ms)
			return c.onLink(0, 1)
		}},
	{"appends don't wait on a node with few batches", "lone-batch-awaited", "App 1+1 commit 1", func(c *cluster) string {
		newNeighbour(c, 0, 1, 2).proposeBatches(sharedBatchesMin - 1)
		c.appendEach(11 * ms)
		return c.onLink(0, 1)
	}},
	{"appends don't wait for other followers", "shared-round-of-any-voters", "App 1+1 commit 1", func(c *cluster) string {
		newNeighbour(c, 0, 1, 3).propose()
		c.appendEach(11 * ms)
		return c.onLink(0, 1)
	}},
	{"appends wait for one batch of their node", "shared-rounds-starve", "App 1+1 commit 1", func(c *cluster) string {
		n := newNeighbour(c, 0, 1, 2)
		round := n.propose()
		c.appendEach(11 * ms)
		n.rounds.end(&n.env, round)
		n.propose()
		c.nodes[0].env.Now += 11 * ms
		n.deliver()
		return c.onLink(0, 1)
	}},
	{"appends wait for their node until the next tick", "shared-round-outlasts-tick", "Heartbeat 0, App 1+1 commit 1",
		func(c *cluster) string {
			newNeighbour(c, 0, 1, 2).propose()
			c.appendEach(11 * ms)
			c.tick(0, 1)
			return c.onLink(0, 1)
		}},
	{"a round that is too long is given up", "shared-round-kept", "App 1+1 commit 1", func(c *cluster) string {
		n := newNeighbour(c, 0, 1, 2)
		n.propose()
		c.appendEach(11 * ms)
		n.waitsAfter(sharedRoundMax)
		n.deliver()
		return c.onLink(0, 1)
	}},
	{"the end of a round that was given up leaves the next one open", "", "true", func(c *cluster) string {
		n := newNeighbour(c, 0, 1, 2)
		round := n.propose()
		c.nodes[0].env.Now += sharedRoundMax
		n.propose()
		n.rounds.end(&n.env, round)
		return fmt.Sprint(n.waitsAfter(11 * ms))
	}},
	{"others wait from the time when a batch is late until its commit", "shared-round-not-ended", "false true false",
		func(c *cluster) string {
			n := newNeighbour(c, 0, 1, 2)
			c.commitIn(10 * ms)
			c.appendAt(0)
			n.propose()
			inTime, late := n.waitsAfter(20*ms), n.waitsAfter(ms)
			c.settle(-1)
			return fmt.Sprint(inTime, late, n.waitsAfter(0))
		}},
	{"others wait at once after a late round, and no longer after one in time", "", "true false", func(c *cluster) string {
		n := newNeighbour(c, 0, 1, 2)
		c.commitIn(10 * ms)
		c.commitIn(21 * ms)
		c.appendAt(0)
		n.propose()
		afterLate := n.waitsAfter(15 * ms)
		c.settle(-1)
		c.appendAt(0)
		n.propose()
		return fmt.Sprint(afterLate, n.waitsAfter(15*ms))
	}},
	{"nobody waits for a slow bucket", "slow-bucket-shares-round", "false", func(c *cluster) string {
		n := newNeighbour(c, 0, 1, 2)
		c.commitIn(ms)
		c.commitIn(sharedRoundMax)
		c.appendAt(0)
		n.propose()
		return fmt.Sprint(n.waitsAfter(10 * ms))
	}},
}
