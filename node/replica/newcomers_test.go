package replica

import (
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/wire"
)

// TestNewcomers_StaleRead: a node that was alone is one of three now. Power is cut while it writes, and it asks what it
// has lost. Both others say that they have no vote, so it leads. Reads that have waited must not be answered before
// what it had acknowledged is applied.
func TestNewcomers_StaleRead(t *testing.T) {
	l := roomy
	l.grows = true
	c := newCluster(l, t.Logf)
	c.settle(-1)
	c.append(0, "s", event.Expected{}, false)
	c.settle(-1)
	if c.known != 1 {
		t.Fatal("the append is not acknowledged")
	}
	c.crash(0, true, true)
	c.read(0)
	for range 40 {
		for i := range c.nodes {
			c.tick(i, 1)
		}
		for i := 1; i < nodeCount; i++ { // messages to node 0 arrive; its sync takes a moment
			for _, s := range c.links[i][0] {
				c.deliver(i, 0, s)
			}
			c.links[i][0] = nil
		}
	}
	c.settle(-1)
}

// TestNewcomers_AppendWaits: an append comes while the change that gives nodes 1 and 2 their votes is being synced. If
// they got it before they know that the change is committed, and node 0 lost it, nobody could lead: node 0 would have
// the shorter log, and the others no vote that they know of.
func TestNewcomers_AppendWaits(t *testing.T) {
	l := roomy
	l.grows = true
	c := newCluster(l, t.Logf)
	c.settle(-1)
	r := c.nodes[0].replica
	for i := 0; len(r.group.conf.Learners) < 2 || r.changeIndex <= r.log.Applied(); i++ {
		if i == 300 {
			t.Fatal("no change")
		}
		c.settle(-1)
		c.tick(i%nodeCount, 1)
	}
	c.append(0, "s", event.Expected{}, false)
	if r.lastIndex != r.changeIndex {
		t.Errorf("the append is proposed as entry %d, and the change is entry %d", r.lastIndex, r.changeIndex)
	}
	c.finish()

	history := []step{
		{settleAll, 1, 2, 10}, {tick, 2, 0, 6}, {tick, 1, 2, 14}, {deliver, 1, 0, 6}, {settleAll, 2, 1, 8},
		{tick, 0, 0, 7}, {appends, 0, 1, 2}, {appends, 2, 0, 4}, {kill, 0, 1, 10},
	}
	if wrong := play(l, history, t.Logf); wrong != "" {
		t.Error(wrong)
	}
}

// TestNewcomers_TornWrite: the first node loses power while the others join. One of them has an entry already that the
// first one had not synced yet. Nobody has a vote but the first one, so it must lead again.
func TestNewcomers_TornWrite(t *testing.T) {
	l := roomy
	l.grows = true
	history := []step{
		{tick, 1, 2, 5}, {settleAll, 2, 0, 2}, {appends, 0, 1, 4}, {tick, 2, 0, 1}, {overtake, 2, 0, 2}, {kill, 0, 1, 13},
	}
	if wrong := play(l, history, t.Logf); wrong != "" {
		t.Error(wrong)
	}
}

// newGrown returns three nodes of which the first was alone when it had one entry.
func newGrown(t *testing.T) *cluster {
	t.Helper()
	l := roomy
	l.grows = true
	c := newCluster(l, t.Logf)
	c.settle(-1)
	for i := 0; !c.nodes[0].replica.Votes() || !c.nodes[1].replica.Votes() || !c.nodes[2].replica.Votes(); i++ {
		if i == 200 {
			t.Fatal("not all have a vote")
		}
		for j := range c.nodes {
			c.tick(j, 1)
		}
		c.settle(-1)
	}
	c.append(0, "s", event.Expected{}, false)
	c.settle(-1)
	return c
}

// TestNewcomers_TwoHaveAmnesia: a node that was alone is one of three now, and has lost all that came after that.
// Before the others can tell it, the second one loses the end of its log, too, and asks both. The first one does not
// know that there are others, and has to answer all the same: nobody is elected before.
func TestNewcomers_TwoHaveAmnesia(t *testing.T) {
	c := newGrown(t)
	for i, later := range []uint64{100, 200, 0} { // terms: it abstains in them, since it has lost how it voted
		d := &c.nodes[i].durable
		if i == 0 {
			d.entries = d.entries[:1]
		}
		d.state.Commit = min(d.state.Commit, uint64(len(d.entries)))
		if i < 2 {
			d.state.Term += later
			d.state.Amnesia, d.state.Lost = d.state.Term, true
		}
		c.crash(i, true, false)
		c.nodes[i].hadAmnesia = i < 2
	}
	c.finish()
}

// TestNewcomers_SilentLeader: a node that was alone is one of three now, and has lost the change that says
// so. It hears of a leader, which then is silent. It must give that up, and vote for the third node.
func TestNewcomers_SilentLeader(t *testing.T) {
	c := newGrown(t)
	d := &c.nodes[0].durable
	d.state.Commit, d.state.Amnesia = 1, d.state.Term
	d.entries = d.entries[:provenByChanges(d.entries)-1]
	c.cut[0], c.cut[1][0], c.cut[2][0] = [nodeCount]bool{true, true, true}, true, true
	c.crash(0, true, false)
	c.nodes[0].replica.endAmnesia(c.nodes[0].env, true) // it had asked the others
	c.elect(1)
	c.cut = [nodeCount][nodeCount]bool{}
	c.tick(1, 1)
	for _, s := range c.links[1][0] {
		if !s.Bulk { // a heartbeat
			c.deliver(1, 0, s)
		}
	}
	if r := c.nodes[0].replica; r.leader != c.nodes[1].replica.group.self || !r.group.mayHaveOthers() {
		t.Fatalf("node 0 follows %d, members %v", r.leader, r.group.conf)
	}
	c.links = [nodeCount][nodeCount][]actor.Send{}
	c.cut[1], c.cut[0][1], c.cut[2][1] = [nodeCount]bool{true, true, true}, true, true
	c.leaderWithin(t, 60, func(node int) bool { return node == 2 })
}

// TestNewcomers_PowerCut: a node that was alone is one of three now. All lose power, and it loses all that came after
// that. The others have to know that they have a vote.
func TestNewcomers_PowerCut(t *testing.T) {
	c := newGrown(t)
	for i := range c.nodes {
		d := &c.nodes[i].durable
		d.state.Commit = c.nodes[i].log.synced
		if i == 0 { // what was not synced is lost
			d.entries, d.state.Commit, d.state.Amnesia = d.entries[:1], 1, d.state.Term
		}
		c.crash(i, true, false)
	}
	c.nodes[0].hadAmnesia = true
	c.leaderWithin(t, 60, func(node int) bool { return node > 0 })
	c.finish()
}

// TestNewcomers_OldChangeRequest: a node that was alone is one of three now, and loses all that came after that. What
// the others had sent when they asked to join arrives only now. They have a vote meanwhile, so it must not take itself
// for the only voter.
func TestNewcomers_OldChangeRequest(t *testing.T) {
	c := newGrown(t)
	d := &c.nodes[0].durable
	d.entries, d.state.Commit, d.state.Amnesia = d.entries[:1], 1, d.state.Term
	c.crash(0, true, false)
	c.nodes[0].hadAmnesia = true
	for i := 1; i < nodeCount; i++ {
		n := c.nodes[i]
		// The replica joins with an empty log, and nobody had asked.
		c.deliver(i, 0, actor.Send{Body: wire.Encode(wire.Join{Replica: n.replica.group.self})})
	}
	if !c.nodes[0].replica.group.mayHaveOthers() {
		t.Error("the node takes itself for the only voter")
	}
	c.finish()
}

// TestNewcomers_LearnerGivesUp: a replica without a vote may have been removed, and not have heard it. It must not go
// on believing in its leader, or it would never ask.
func TestNewcomers_LearnerGivesUp(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.nodes[0].replica.changeMembers(&pb.ConfChangeV2{Changes: []*pb.ConfChangeSingle{noVote(c.nodes[1].replica.ID())}})
	c.turn(0)
	c.settle(-1)
	r := c.nodes[1].replica
	if r.Votes() || !r.KnowsLeader() {
		t.Fatalf("members %v, leader %d", r.group.conf, r.leader)
	}
	c.tick(1, electTicks+1)
	if r.KnowsLeader() {
		t.Error("it still knows a leader")
	}
}

// TestNewcomers_ShrunkAfterAmnesia: a replica has got over its amnesia, and then becomes the only voter. The others may
// never hear that they have no vote any more, so it must not wait for them to say so.
func TestNewcomers_ShrunkAfterAmnesia(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.settle(-1)
	d := &c.nodes[0].durable
	d.state.Amnesia = d.state.Term
	c.crash(0, true, false)
	c.pass(4 * electTicks)
	c.elect(0)
	r := c.nodes[0].replica
	if !r.group.hadOthers || r.amnesia != nil || !r.isLeader {
		t.Fatalf("had others: %v, amnesia: %+v, leads: %v", r.group.hadOthers, r.amnesia, r.isLeader)
	}
	for i := 1; i < nodeCount; i++ {
		c.remove(0, c.nodes[i].replica.ID())
		c.settle(-1)
	}
	if !r.group.alone() {
		t.Errorf("the voters are %v, and it may have others: %v", r.group.conf.Voters, r.group.mayHaveOthers())
	}
}
