package replica

import (
	"fmt"
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica/internal/leadership"
	"sierradb/sim/mutants"
)

const (
	ms = actor.Millisecond
	// instant is the step of a timedCluster's clock, and the least time that a message or a sync takes.
	instant = 5 * ms
	// electionSlack is the time in an election for the random delay of the campaign, and for syncs.
	electionSlack = leadership.CampaignDelay + 10*instant
)

// timedCluster is a cluster with a clock. Its messages take time, and its timers fire when they are due.
type timedCluster struct {
	*cluster
	now       actor.Instant
	roundTrip actor.Instant
	phases    [nodeCount]actor.Instant // of the timer ticks
	underWay  []timedSend              // in the order of arrival
	hung      int
}

type timedSend struct {
	actor.Send
	from    int
	arrival actor.Instant
}

// newTimedCluster returns a cluster whose leader, node 0, hangs from now on. The seed decides on all timers.
func newTimedCluster(t *testing.T, roundTrip actor.Instant, seed uint64) *timedCluster {
	c := &timedCluster{cluster: newTestCluster(t), hung: -1}
	c.elect(0)
	random := actor.NewRand(seed)
	for i, n := range c.nodes {
		n.env.Rand = random
		c.phases[i] = instant * actor.Instant(random.Uint64n(uint64(tickEvery/instant)))
	}
	for c.roundTrip < roundTrip { // a sudden delay would seem like silence
		c.roundTrip += 2 * instant
		c.advance()
	}
	c.runUntil(roundTrip+2*tickEvery, func() bool { return false })
	c.hung = 0
	return c
}

// runUntil lets time pass until a condition holds, or for a limit. It returns how much time has passed.
func (c *timedCluster) runUntil(limit actor.Instant, holds func() bool) actor.Instant {
	began := c.now
	for !holds() && c.now < began+limit {
		c.advance()
	}
	return c.now - began
}

func (c *timedCluster) advance() {
	c.now += instant
	for i, n := range c.nodes {
		n.env.Now = c.now
		if i == c.hung {
			continue
		}
		c.sync(i, nil)
		if c.now%tickEvery == c.phases[i] {
			c.turn(i, actor.Event{Kind: actor.Tick, Token: tickToken})
		}
		if n.replica.leadership.IsCampaignScheduled() && n.campaignAt <= c.now {
			c.turn(i, actor.Event{Kind: actor.Tick, Token: campaignToken})
		}
	}
	for len(c.underWay) > 0 && c.underWay[0].arrival <= c.now {
		s := c.underWay[0]
		c.underWay = c.underWay[1:]
		if int(s.Node) != c.hung {
			c.deliver(s.from, int(s.Node), s.Send)
		}
	}
	for from := range c.links {
		for to, sends := range c.links[from] {
			for _, s := range sends {
				c.underWay = append(c.underWay, timedSend{s, from, c.now + c.roundTrip/2})
			}
			c.links[from][to] = nil
		}
	}
}

// elects says whether a follower of node 0 has become the leader.
func (c *timedCluster) elects() bool {
	return c.nodes[1].replica.isLeader || c.nodes[2].replica.isLeader
}

// expectLeader returns an error unless a successor of node 0 is elected in time, and is the lasting leader of a term.
func (c *timedCluster) expectLeader(within actor.Instant, term uint64) error {
	took := c.runUntil(10*actor.Second, c.elects)
	c.runUntil(2*c.roundTrip+tickEvery, func() bool { return false })
	got := max(c.nodes[1].replica.term, c.nodes[2].replica.term)
	if took > within || got != term || c.successorOf(0) < 0 {
		return fmt.Errorf("with a round trip of %d ms, node %d leads in term %d after %d ms; want term %d within %d ms",
			millis(c.roundTrip), c.successorOf(0), got, millis(took), term, millis(within))
	}
	return nil
}

// failOver wants a hung leader replaced by one election. The last heartbeat travels for half a round trip, and the
// pre-votes and the votes take a whole one each. The replica with precedence may notice the silence a tick later.
func failOver(t *testing.T) error {
	for _, roundTrip := range []actor.Instant{10 * ms, 150 * ms, 300 * ms, RoundTripMax} {
		for seed := range uint64(20) {
			c := newTimedCluster(t, roundTrip, seed)
			within := DefaultLeaderTimeout + tickEvery + 5*roundTrip/2 + electionSlack
			if err := c.expectLeader(within, c.nodes[0].replica.term+1); err != nil {
				return fmt.Errorf("seed %d: %w", seed, err)
			}
		}
	}
	return nil
}

// splitVotes makes both followers candidates of one term, as older releases do, and wants the next election to begin in
// the tick after the refusals.
func splitVotes(t *testing.T) error {
	for _, roundTrip := range []actor.Instant{10 * ms, 300 * ms, RoundTripMax} {
		for seed := range uint64(5) {
			c := newTimedCluster(t, roundTrip, seed)
			c.underWay = nil
			term := c.nodes[0].replica.term
			for i := 1; i < nodeCount; i++ {
				r := c.nodes[i].replica
				_ = r.raft.Step(&pb.Message{Type: pb.MsgTimeoutNow.Enum(), From: ptr(r.leader), To: ptr(r.ID()), Term: &term})
				c.turn(i)
			}
			if err := c.expectLeader(3*roundTrip+tickEvery+electionSlack, term+2); err != nil {
				return fmt.Errorf("seed %d: %w", seed, err)
			}
		}
	}
	return nil
}

// outlastRival wants node 2 elected, although node 1 has precedence and asks for pre-votes again and again. Node 1 gets
// none of the answers.
func outlastRival(t *testing.T) error {
	const roundTrip = 150 * ms
	c := newTimedCluster(t, roundTrip, 1)
	c.runUntil(3*actor.Second, func() bool {
		for i, s := range c.underWay {
			if m, err := decodeRaft(s.Body[1:]); err == nil && s.Node == 1 && m.GetType() == pb.MsgPreVoteResp {
				c.underWay[i].Node = uint32(c.hung)
			}
		}
		if n := c.nodes[1]; n.replica.ticks%3 == 0 {
			n.replica.complain(n.env)
		}
		c.turn(1)
		return c.elects()
	})
	return c.expectLeader(0, c.nodes[0].replica.term+1)
}

// awaitWinner wants a voter to begin no election while the candidate that has its vote may be winning.
func awaitWinner(t *testing.T) error {
	c := newTimedCluster(t, RoundTripMax, 1)
	voter := c.nodes[2].replica
	c.runUntil(10*actor.Second, func() bool { return voter.term > c.nodes[0].replica.term })
	voter.campaign(c.nodes[2].env)
	c.turn(2)
	if e := voter.election; e.term > voter.term {
		return fmt.Errorf("node 2 has voted in term %d, and asks for pre-votes for term %d", voter.term, e.term)
	}
	return c.expectLeader(RoundTripMax, voter.term)
}

// A rival may ask for pre-votes for the next term while this replica still waits for its votes.
func TestElection_RivalLeavesTheCandidacyAlone(t *testing.T) {
	c := newTimedCluster(t, 300*ms, 1)
	n := c.nodes[2]
	r, term := n.replica, n.replica.term
	_ = r.raft.Step(&pb.Message{Type: pb.MsgTimeoutNow.Enum(), From: ptr(r.leader), To: ptr(r.ID()), Term: &term})
	c.turn(2)
	end := r.logEnd()
	request := &pb.Message{
		Type: pb.MsgPreVote.Enum(), From: ptr(c.nodes[1].replica.ID()), Term: ptr(term + 2),
		LogTerm: &end.term, Index: ptr(end.index + 1),
	}
	r.election.hear(n.env, request, r.isRival(request))
	if e := r.election; e.rival.term != term+2 || e.term != term+1 || len(e.requests) != 2 {
		t.Errorf("the candidate of term %d has the election %+v", term+1, e)
	}
}

var electionCases = []struct {
	name  string
	finds []string // planted bugs
	play  func(t *testing.T) error
}{
	{"failover", []string{"election-aborted", "rival-ignored"}, failOver},
	{"split votes", []string{"split-vote-unnoticed"}, splitVotes},
	{"a rival that can't win", []string{"yields-for-ever"}, outlastRival},
	{"a voter waits", []string{"voter-campaigns"}, awaitWinner},
}

func TestElection(t *testing.T) {
	for _, test := range electionCases {
		t.Run(test.name, func(t *testing.T) {
			if err := test.play(t); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestElection_FindsBugs(t *testing.T) {
	for _, test := range electionCases {
		for _, bug := range test.finds {
			t.Run(bug, func(t *testing.T) {
				mutants.Plant(t, bug)
				err := test.play(t)
				if err == nil {
					t.Fatalf("the case %q does not find it", test.name)
				}
				t.Log(err)
			})
		}
	}
}

// typesSent returns the types of Raft's messages that wait on the links from a node.
func (c *cluster) typesSent(from int) (types []string) {
	for _, s := range slices.Concat(c.links[from][:]...) {
		if h, ok := RaftHeaderOf(s.Body); ok {
			types = append(types, h.Type)
		}
	}
	return types
}

func TestElection_VotesAreAskedForAfterTheSync(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.append(0, "s", event.Expected{}, false)
	c.settle(1)
	for _, s := range c.links[0][1] { // the sync of these entries hangs, and the new term waits behind it
		c.deliver(0, 1, s)
	}
	c.links[0][1] = nil
	c.links[1] = [nodeCount][]actor.Send{}
	r := c.nodes[1].replica
	_ = r.raft.Step(&pb.Message{Type: pb.MsgTimeoutNow.Enum(), From: ptr(r.leader), To: ptr(r.ID()), Term: ptr(r.term)})
	c.turn(1)
	r.campaign(c.nodes[1].env)
	c.tick(1, 5)
	if sent := c.typesSent(1); !r.leadership.IsCandidate() || len(sent) > 0 {
		t.Fatalf("a candidate (%t) whose term is not durable has sent %v", r.leadership.IsCandidate(), sent)
	}
	c.sync(1, nil)
	if sent := c.typesSent(1); !slices.Contains(sent, "MsgVote") {
		t.Fatalf("after its sync the candidate has sent %v", sent)
	}
	c.settle(-1)
	if !r.isLeader {
		t.Error("the candidate is not elected")
	}
}
