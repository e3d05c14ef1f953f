package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/uuid"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/node/wire"
)

// TestReceived_Nonsense: messages that no replica sends, and that Raft would panic on.
func TestReceived_Nonsense(t *testing.T) {
	term := func(c *cluster, i int) *uint64 { return ptr(c.nodes[i].replica.term) }
	for name, f := range map[string]func(c *cluster) (from, to int, m *pb.Message){ //det:ok one after the other
		"short context": func(c *cluster) (int, int, *pb.Message) {
			return 1, 0, &pb.Message{
				Type: pb.MsgHeartbeatResp.Enum(), From: ptr(uint64(12)), To: ptr(uint64(11)), Term: term(c, 0), Context: []byte{1},
			}
		},
		"high context": func(c *cluster) (int, int, *pb.Message) {
			return 1, 0, &pb.Message{
				Type: pb.MsgHeartbeatResp.Enum(), From: ptr(uint64(12)), To: ptr(uint64(11)), Term: term(c, 0),
				Context: []byte{1, 1, 1, 1, 1, 1, 1, 1},
			}
		},
		"read index with a term": func(c *cluster) (int, int, *pb.Message) {
			return 1, 2, &pb.Message{
				Type: pb.MsgReadIndex.Enum(), From: ptr(uint64(12)), To: ptr(uint64(13)), Term: term(c, 2),
				Entries: []*pb.Entry{{Data: []byte("x")}},
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(roomy, func(string, ...any) {})
			c.elect(0)
			from, to, m := f(c)
			b, err := proto.Marshal(m)
			if err != nil {
				t.Fatal(err)
			}
			c.turn(to, actor.Event{Kind: actor.Received, Token: uint64(from), Body: append([]byte{wire.KindRaft}, b...)})
			c.settle(-1)
			if !c.nodes[0].replica.isLeader {
				t.Error("the leader has given up")
			}
		})
	}
}

// appendLarge appends n events that take a message each.
func appendLarge(c *cluster, n, without int) {
	large := make([]byte, 600<<10)
	for i := range n {
		c.steps++
		id := uuid.UUID{1, byte(c.steps >> 16), byte(c.steps >> 8), byte(c.steps)}
		ev := event.NewEvent{ID: id, Stream: "s", Name: "n", Payload: append(fmt.Appendf(nil, "e%d", i), large...)}
		c.send(&operation{
			append: &event.Append{
				Transaction: event.Transaction{ID: id, Key: route.KeyOf("key"), Partition: 1, Events: []event.NewEvent{ev}},
			},
		})
		c.settle(without)
	}
}

// TestReceived_ManyAtOnce: a replica that is behind gets several messages of its leader in one turn, and takes them
// all.
func TestReceived_ManyAtOnce(t *testing.T) {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	c.settle(-1)
	for i := range 2 {
		c.cut[i][2], c.cut[2][i] = true, true
	}
	const n = 40
	appendLarge(c, n, 2)
	c.cut = [nodeCount][nodeCount]bool{}
	sent := 0
	for round := 0; c.nodes[2].log.LastIndex() < c.nodes[0].log.LastIndex(); round++ {
		if round == 100 {
			t.Fatalf("the replica has %d of %d entries", c.nodes[2].log.LastIndex(), c.nodes[0].log.LastIndex())
		}
		if round%5 == 0 {
			c.tick(0, 1)
		}
		for to := range c.nodes {
			for from := range c.nodes {
				var events []actor.Event
				for _, s := range c.links[from][to] {
					m := new(pb.Message)
					if to == 2 && s.Body[0] == wire.KindRaft && proto.Unmarshal(s.Body[1:], m) == nil {
						sent += len(m.GetEntries())
					}
					events = append(events, actor.Event{Kind: actor.Received, Token: uint64(from), Body: s.Body})
				}
				c.links[from][to] = nil
				if len(events) > 0 {
					c.turn(to, events...)
				}
			}
			if len(c.nodes[to].barrier) > 0 {
				c.sync(to, nil)
			}
		}
	}
	if sent > 2*n {
		t.Errorf("%d entries were sent %d times", n, sent)
	}
}

// TestSend_AppendsKeepOrder: small messages overtake large ones, on a connection of their own. None of those with which
// a leader replicates its log may, or its followers refuse it, and get their entries twice.
func TestSend_AppendsKeepOrder(t *testing.T) {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	c.settle(-1)
	answers := 0
	for range 50 {
		c.steps++
		c.append(0, "s", event.Expected{}, false)
		for _, bulk := range []bool{false, false, true} {
			for from := range c.nodes {
				for to := range c.nodes {
					all := c.links[from][to]
					c.links[from][to] = nil
					for _, s := range all {
						m := new(pb.Message)
						if s.Body[0] == wire.KindRaft && proto.Unmarshal(s.Body[1:], m) == nil && m.GetType() == pb.MsgAppResp {
							answers++
							if m.GetReject() {
								t.Fatalf("node %d refuses what follows entry %d: it has %d", from, m.GetIndex(), m.GetRejectHint())
							}
						}
						if s.Bulk == bulk {
							c.deliver(from, to, s)
						} else {
							c.links[from][to] = append(c.links[from][to], s)
						}
					}
				}
			}
		}
		for i := range c.nodes {
			c.sync(i, nil)
		}
	}
	if answers < 50 {
		t.Errorf("%d answers", answers)
	}
}

// TestReceived_CommitAhead: a message that Raft can't take, since entries before it are missing, says nothing of these.
// They may be in the next one.
func TestReceived_CommitAhead(t *testing.T) {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	c.settle(-1)
	c.append(0, "s", event.Expected{}, false)
	c.settle(2)
	var events []actor.Event
	for _, s := range slices.Backward(c.links[0][2]) {
		events = append(events, actor.Event{Kind: actor.Received, Token: 0, Body: s.Body})
	}
	c.links[0][2] = nil
	if len(events) < 2 {
		t.Fatalf("%d messages, expected an entry and that it is committed", len(events))
	}
	last := c.nodes[2].replica.lastIndex
	c.turn(2, events...)
	if c.nodes[2].replica.lastIndex != last+1 {
		t.Errorf("the last entry is %d, expected %d", c.nodes[2].replica.lastIndex, last+1)
	}
}

// TestDetectLostEntries_Another: a node has a new disk, and its leader still sends heartbeats to the replica that was
// there before. The new one has lost nothing.
func TestDetectLostEntries_Another(t *testing.T) {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	appendLarge(c, 20, -1)
	c.loseDisk(2)
	for range 60 {
		for i := range c.nodes {
			c.tick(i, 1)
		}
		for range 2 { // some messages between two ticks
			for i := range c.nodes {
				for j := range c.nodes {
					q := c.links[i][j]
					n := min(len(q), 3)
					c.links[i][j] = q[n:]
					for _, s := range q[:n] {
						c.deliver(i, j, s)
						c.sync(j, nil)
					}
				}
				c.sync(i, nil)
			}
		}
		if c.nodes[2].replica.amnesia != nil {
			t.Fatal("the new replica asks what it has forgotten")
		}
	}
}
