package replica

import (
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/sim/mutants"
	"sierradb/vfs"
)

// TestMembership_LeavesJoint: the leader tries to hand its leadership over, in vain, at the moment when a change of
// members is applied. Raft can't leave the joint configuration then, and tries again with the next entry only. An idle
// bucket must not stay in it.
func TestMembership_LeavesJoint(t *testing.T) {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	c.append(0, "s", event.Expected{}, false)
	c.settle(-1)
	c.loseDisk(2)
	n0 := c.nodes[0].replica
	for i := 0; !(len(n0.group.conf.Learners) > 0 && n0.changeIndex > c.nodes[0].log.applied); i++ {
		if i == 200 {
			t.Fatal("no change")
		}
		c.settle(-1)
		for j := range c.nodes {
			c.tick(2-j, 1)
		}
	}
	c.nodes[1].replica.disk.shortage = vfs.ErrNoSpace // node 1 declines
	c.nodes[1].log.reserveErr = vfs.ErrNoSpace
	n0.raft.TransferLeader(12)
	c.settle(-1)
	c.nodes[1].log.reserveErr = nil
	for range 300 {
		for i := range c.nodes {
			c.tick(i, 1)
		}
		c.settle(-1)
	}
	if out := n0.group.conf.VotersOutgoing; len(out) > 0 {
		t.Errorf("the replaced member still has a say: %v", out)
	}
}

func TestMembership_OfferIsDeclinedWhileAChangeIsNotApplied(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	leader := c.nodes[0].replica
	leader.changeMembers(&pb.ConfChangeV2{Changes: []*pb.ConfChangeSingle{noVote(13)}})
	c.turn(0)
	c.settle(1)
	c.deliverAll(0, 1) // node 1 applies the change only after its sync
	c.transfer(1)
	offer := &pb.Message{
		Type: pb.MsgTimeoutNow.Enum(), From: ptr(leader.ID()), To: ptr(c.nodes[1].replica.ID()), Term: ptr(leader.term),
	}
	c.deliver(0, 1, actor.Send{Body: encodeRaft(offer)})
	c.deliverAll(1, 0)
	if to := leader.raft.BasicStatus().LeadTransferee; to != 0 || !leader.isLeader {
		t.Errorf("node 0 leads: %t, and hands over to %d", leader.isLeader, to)
	}
}

// voteMove returns the change with which a leader moves the vote of member 12 to the learner 13.
func voteMove() []*pb.ConfChangeSingle {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	n0 := c.nodes[0].replica
	n0.changeMembers(&pb.ConfChangeV2{Changes: []*pb.ConfChangeSingle{noVote(13)}})
	c.turn(0)
	c.settle(-1)
	n0.o.Map = &placement.Map{Number: 1, Buckets: []placement.Bucket{{Homes: []int{0, 2, 3}}}}
	return n0.nextVotes(&actor.Env{Hooks: actor.NoHooks{}})
}

// A voter becomes a learner before it leaves, so that it learns what became of the appends that it has forwarded.
func TestMembership_MovedVoterStaysAsLearner(t *testing.T) {
	if got := voteMove(); len(got) != 2 || got[1].GetNodeId() != 12 || got[1].GetType() != pb.ConfChangeAddLearnerNode {
		t.Errorf("the vote moves by %v", got)
	}
}

func TestMembership_MovedVoterShowsBug(t *testing.T) {
	mutants.Plant(t, "removed-at-once")
	if got := voteMove(); len(got) != 2 || got[1].GetType() != pb.ConfChangeRemoveNode {
		t.Errorf("the planted bug is not found: %v", got)
	}
}

// remove lets a leader take the vote of a member.
func (c *cluster) remove(leader int, id uint64) {
	c.nodes[leader].replica.changeMembers(&pb.ConfChangeV2{
		Changes: []*pb.ConfChangeSingle{{Type: pb.ConfChangeRemoveNode.Enum(), NodeId: &id}},
	})
	c.turn(leader)
}

// deliverAll delivers what is under way between two nodes.
func (c *cluster) deliverAll(from, to int) {
	q := c.links[from][to]
	c.links[from][to] = nil
	for _, s := range q {
		c.deliver(from, to, s)
	}
}

// goesOnWithout demands that the others take appends without a member that was removed.
func (c *cluster) goesOnWithout(t *testing.T, i int) {
	t.Helper()
	removed := c.nodes[i].replica
	if removed.isLeader || removed.group.votes(removed.group.self) {
		t.Errorf("the removed replica leads: %t, votes: %t", removed.isLeader, removed.group.votes(removed.group.self))
	}
	c.elect((i + 1) % nodeCount)
	c.steps++ // another event
	c.append((i+1)%nodeCount, "s", event.Expected{}, false)
	c.settle(i)
	if o := c.ops[len(c.ops)-1]; !o.done || o.err != nil {
		t.Errorf("an append without the removed replica: done: %t, %v", o.done, o.err)
	}
}

// TestMembership_RemovedCandidate: a replica hears that it was removed while its vote for itself waits for a sync.
func TestMembership_RemovedCandidate(t *testing.T) {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	c.remove(0, 13)
	c.deliverAll(0, 2)
	c.sync(2, nil) // it has the change, and does not know that it is committed
	c.append(0, "s", event.Expected{}, false)
	c.deliverAll(0, 2) // an append is being synced there, and the vote waits for the same disk
	n2 := c.nodes[2].replica
	n2.disk.durableCommit = n2.lastIndex // as if the sync of the commit index had come first
	_ = n2.raft.ForgetLeader()
	_ = n2.raft.Campaign()
	c.turn(2)
	c.deliverAll(0, 1)
	c.sync(1, nil)
	c.sync(0, nil)
	c.deliverAll(1, 0)
	c.deliverAll(0, 2) // now it does know
	if n2.group.votes(13) || !n2.disk.barrierInFlight {
		t.Fatalf("the change is applied: %t, a sync is under way: %t", !n2.group.votes(13), n2.disk.barrierInFlight)
	}
	c.sync(2, nil)
	c.settle(-1)
	c.goesOnWithout(t, 2)
}

// TestMembership_RemovedLeader: the same of a leader whose own copy of an entry waits for a sync.
func TestMembership_RemovedLeader(t *testing.T) {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	c.remove(0, 11)
	c.sync(0, nil)
	c.append(0, "s", event.Expected{}, false)
	n0 := c.nodes[0].replica
	n0.disk.durableCommit = n0.lastIndex // as if the sync of the commit index had come first
	for _, i := range []int{1, 2} {
		c.deliverAll(0, i)
		c.sync(i, nil)
		c.deliverAll(i, 0)
	}
	if n0.group.votes(11) || !n0.disk.barrierInFlight {
		t.Fatalf("the change is applied: %t, a sync is under way: %t", !n0.group.votes(11), n0.disk.barrierInFlight)
	}
	c.sync(0, nil)
	c.settle(-1)
	c.goesOnWithout(t, 0)
}

func TestMembership_ChangeWaitsForItsCommitIndex(t *testing.T) {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	c.remove(0, 13)
	c.sync(0, nil)
	n0 := c.nodes[0]
	change := n0.replica.lastIndex
	c.append(0, "s", event.Expected{}, false) // its sync keeps the disk busy
	c.deliverAll(0, 1)
	c.sync(1, nil)
	c.deliverAll(1, 0)
	if n0.replica.disk.commit < change || n0.log.Applied() >= change {
		t.Fatalf("change %d: committed up to %d, applied up to %d", change, n0.replica.disk.commit, n0.log.Applied())
	}
	c.sync(0, nil)
	if n0.log.synced < change || n0.log.Applied() < change {
		t.Errorf("change %d: the durable commit index is %d, applied up to %d", change, n0.log.synced, n0.log.Applied())
	}
}

// TestReplica_Votes: a replica counts only if the group has a majority with it, whichever other one is lost.
func TestReplica_Votes(t *testing.T) {
	for _, c := range []struct {
		what  string
		group group
		lost  bool // it may have lost what it confirmed
		want  bool
	}{
		{"a member", group{conf: &pb.ConfState{Voters: []uint64{1, 2, 3}}}, false, true},
		{"the only one", group{conf: &pb.ConfState{Voters: []uint64{1}}}, false, true},
		{"the only one that it knows", group{conf: &pb.ConfState{Voters: []uint64{1}}, hadOthers: true}, false, false},
		{"a learner", group{conf: &pb.ConfState{Voters: []uint64{2, 3, 4}, Learners: []uint64{1}}}, false, false},
		{"one whose forerunner still votes",
			group{conf: &pb.ConfState{Voters: []uint64{1, 2, 3}, VotersOutgoing: []uint64{2, 3, 4}}}, false, false},
		{"a member while another one is replaced",
			group{conf: &pb.ConfState{Voters: []uint64{1, 2, 3}, VotersOutgoing: []uint64{1, 2, 4}}}, false, true},
		{"one with amnesia", group{conf: &pb.ConfState{Voters: []uint64{1, 2, 3}}}, true, false},
	} {
		r := &Replica{group: c.group}
		r.group.self = 1
		if c.lost {
			r.amnesia = new(amnesia)
		}
		if r.Votes() != c.want {
			t.Errorf("%s: votes: %t", c.what, !c.want)
		}
	}
}

// While the sync of an only voter hangs, each heartbeat adds a message for its learners.
func TestHoldBack_IsBounded(t *testing.T) {
	r := leftAlone(t).nodes[0].replica
	app := &pb.Message{Type: pb.MsgApp.Enum(), Index: ptr(r.disk.synced), Entries: []*pb.Entry{{}}}
	for range 10 * heldMax {
		if !r.holdBack(app) {
			t.Fatal("an entry that is not synced may leave the only voter")
		}
	}
	if len(r.disk.held) != heldMax {
		t.Errorf("%d messages are held", len(r.disk.held))
	}
}

// A leader whose disk hangs stays in a joint configuration. If it overlooked that the outgoing voter declines, it would
// make all its offers to that voter.
func TestMembership_OutgoingVoterDeclines(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	leader, outgoing := c.nodes[0].replica, c.nodes[2].replica.ID()
	conf := leader.group.conf
	conf.VotersOutgoing = conf.Voters
	conf.Voters = slices.DeleteFunc(slices.Clone(conf.Voters), func(id uint64) bool { return id == outgoing })
	leader.stepDeclined(2)
	if !leader.leadership.HasDeclined(outgoing) {
		t.Error("the leader would offer the leadership to that voter again")
	}
}
