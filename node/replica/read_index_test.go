package replica

import (
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/node/wire"
)

// Most of the conditions matter only in rare histories, or with more than three nodes. So these scripts put a replica
// into the state, and look at how the leader reacts to a request.

const (
	atOnce       = "ReadIndexResp 1+1"
	byHeartbeats = "Heartbeat 0"
)

// askAfter returns a script in which node 1 asks for a read index, after a change to the leader or to the follower. The
// script describes what the leader sends to node 1 then.
func askAfter(change func(leader, follower *Replica)) func(*cluster) string {
	return func(c *cluster) string {
		change(c.nodes[0].replica, c.nodes[1].replica)
		c.read(1)
		c.deliverAtOnce(1, 0)
		return c.onLink(0, 1)
	}
}

func readIndexRequest(from, to, term uint64) *pb.Message {
	return &pb.Message{Type: pb.MsgReadIndex.Enum(), From: &from, To: &to, LogTerm: &term, Entries: []*pb.Entry{{}}}
}

func received(node uint64, m *pb.Message) actor.Event {
	return actor.Event{Kind: actor.Received, Token: node, Body: encodeRaft(m)}
}

var readIndexScripts = []messageScript{
	{"two of three voters", "", atOnce, askAfter(func(_, _ *Replica) {})},
	{"five voters", "direct-read-among-five", byHeartbeats, askAfter(func(leader, _ *Replica) {
		leader.group.conf.Voters = []uint64{11, 12, 13, 14, 15}
	})},
	{"a learner asks", "direct-read-for-learner", byHeartbeats, askAfter(func(leader, _ *Replica) {
		leader.group.conf = &pb.ConfState{Voters: []uint64{11, 13, 14}, Learners: []uint64{12}}
	})},
	{"the leader has lost its vote", "direct-read-without-vote", byHeartbeats, askAfter(func(leader, _ *Replica) {
		leader.group.conf = &pb.ConfState{Voters: []uint64{12, 13, 14}, Learners: []uint64{11}}
	})},
	{"a joint change", "direct-read-while-joint", byHeartbeats, askAfter(func(leader, _ *Replica) {
		leader.group.conf.VotersOutgoing = []uint64{11, 13, 14}
	})},
	{"a pending change", "direct-read-during-change", byHeartbeats, askAfter(func(leader, _ *Replica) {
		leader.changeIndex = leader.lastIndex + 1
	})},
	{"a forced recovery", "direct-read-while-forced", byHeartbeats, askAfter(func(leader, _ *Replica) {
		leader.group.forced = true
	})},
	{"the follower has amnesia", "direct-read-with-amnesia", byHeartbeats, askAfter(func(_, follower *Replica) {
		follower.amnesia = &amnesia{lostUpTo: position{9, 9}}
	})},
	{"the leader has amnesia", "direct-read-by-amnesiac", byHeartbeats, askAfter(func(leader, _ *Replica) {
		leader.amnesia = &amnesia{lostUpTo: position{9, 9}}
	})},
	{"the leader hands over", "direct-read-during-transfer", byHeartbeats, askAfter(func(leader, _ *Replica) {
		leader.raft.TransferLeader(13)
	})},
	{"the follower names no term", "", byHeartbeats, func(c *cluster) string {
		m := readIndexRequest(12, 11, 0)
		m.LogTerm = nil
		c.turn(0, received(1, m))
		return c.onLink(0, 1)
	}},
	{"the follower is in a later term", "direct-read-in-any-term", byHeartbeats, func(c *cluster) string {
		c.turn(0, received(1, readIndexRequest(12, 11, 2)))
		return c.onLink(0, 1)
	}},
	{"the leader is deposed in the same turn", "direct-read-by-deposed", "", func(c *cluster) string {
		later := &pb.Message{Type: pb.MsgAppResp.Enum(), From: ptr(uint64(13)), To: ptr(uint64(11)), Term: ptr(uint64(2))}
		c.turn(0, received(2, later), received(1, readIndexRequest(12, 11, 1)))
		return c.onLink(0, 1)
	}},
	{"the leader has committed nothing yet", "direct-read-before-commit", "", func(c *cluster) string {
		c.transfer(2)
		for range 2 {
			c.deliverAtOnce(0, 2)
			c.deliverAtOnce(2, 1)
			c.deliverAtOnce(1, 2)
		}
		if !c.nodes[2].replica.isLeader {
			return "node 2 is not elected"
		}
		c.links[2][1] = nil
		c.turn(2, received(1, readIndexRequest(12, 13, 2)))
		return c.onLink(2, 1)
	}},
	{"the leader has not applied what is committed", "direct-read-of-applied", "ReadIndexResp 2+1",
		func(c *cluster) string {
			c.appendAt(0)
			for follower := 1; follower < nodeCount; follower++ {
				c.deliverAtOnce(0, follower)
				c.sync(follower, nil)
				c.deliverAtOnce(follower, 0)
			}
			c.links[0][1] = nil
			return askAfter(func(_, _ *Replica) {})(c)
		}},
	{"a request is passed on", "term-named-for-others", "unnamed", func(c *cluster) string {
		c.turn(1, received(2, readIndexRequest(13, 12, 0)))
		if body := c.links[1][0][0].Body; body[0] != wire.KindRaft || decodeUsual(body[1:]).GetLogTerm() != 0 {
			return "named"
		}
		return "unnamed"
	}},
}

func TestReadIndex_MessagesOfARead(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	before := c.sent
	c.read(1)
	c.settle(-1)
	if got := c.sent - before; got != 2 || !c.ops[0].done || c.ops[0].err != nil {
		t.Errorf("a read at a follower takes %d messages, want 2: %s", got, c.ops[0])
	}
}
