package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/wire"
	"sierradb/sim/mutants"
)

// isolate cuts a node off from the others, or connects it again.
func (c *cluster) isolate(i int, cut bool) {
	for j := range c.nodes {
		c.cut[i][j], c.cut[j][i] = cut && i != j, cut && i != j
	}
}

// leaveOneReplica returns a cluster in which node 0 is cut off, and has the only copy of an acknowledged event: node 1
// has confirmed it, and lost it.
func leaveOneReplica(t *testing.T) *cluster {
	c := newTestCluster(t)
	c.elect(0)
	c.pass(2)
	c.isolate(2, true)
	c.append(0, "a", event.Expected{}, false)
	c.settle(-1)
	if o := c.ops[0]; !o.done || o.err != nil {
		t.Fatalf("%s is answered %v", o, o.err)
	}
	c.links = [nodeCount][nodeCount][]actor.Send{}
	c.causeAmnesia(1, 1, false)
	c.isolate(2, false)
	c.isolate(0, true)
	if got, whole := c.nodes[1].log.LastIndex(), c.nodes[0].log.LastIndex(); got != whole-1 {
		t.Fatalf("node 1 has %d of %d entries", got, whole)
	}
	return c
}

func TestAmnesia_WaitsWithoutTimer(t *testing.T) {
	c := leaveOneReplica(t)
	c.pass(6000) // ten minutes
	r := c.nodes[1].replica
	if got := c.leader(); got >= 0 || !slices.Equal(r.awaited(), []int{0}) {
		t.Fatalf("node %d leads, and node 1 waits for %v; expected no leader, and a wait for node 0", got, r.awaited())
	}
	if s := r.State(c.nodes[1].env.Now); !s.Waiting || !strings.Contains(s.Reason, "waits for node 0") {
		t.Errorf("the state of node 1 is %+v", s)
	}
	c.isolate(0, false)
	c.pass(10 * electTicks)
	if c.leader() < 0 || r.Waits() {
		t.Errorf("node 0 is back, but node %d leads, and node 1 waits for %v", c.leader(), r.awaited())
	}
	c.finish() // the event is on all nodes
}

func TestAmnesia_AcceptLoss(t *testing.T) {
	c := leaveOneReplica(t)
	c.pass(100)
	c.nodes[1].replica.AcceptLoss(c.nodes[1].env)
	c.pass(10 * electTicks)
	if r := c.nodes[1].replica; !slices.ContainsFunc(c.nodes[1:], func(n *testNode) bool { return n.replica.isLeader }) ||
		r.Waits() {
		t.Errorf("nodes 1 and 2 have no leader, or node 1 waits for %v", r.awaited())
	}
}

// Of five voters, three could elect a log that lacks what the fourth has reported.
func TestAmnesia_AcceptLossKeepsWhatOthersHave(t *testing.T) {
	c := leaveOneReplica(t)
	c.pass(100)
	r := c.nodes[1].replica
	own := r.logEnd()
	longer := position{own.term, own.index + 1}
	r.amnesia.answers[0].end = longer
	r.AcceptLoss(c.nodes[1].env)
	if r.mayVote(own) || !r.mayVote(longer) || r.Waits() {
		t.Errorf("votes for its own log: %v, for the longer one: %v, waits: %v", r.mayVote(own), r.mayVote(longer), r.Waits())
	}
}

// votesWithStaleMembers says what goes wrong in a replica whose log is cut before the last changes of members. The
// answers of the voters that it still knows are not enough.
func votesWithStaleMembers(t *testing.T) error {
	for _, known := range [][]int{{2}, {1, 2}} {
		c := leaveOneReplica(t)
		r, lagging := c.nodes[1].replica, c.nodes[2].replica
		r.group.conf = &pb.ConfState{}
		for _, node := range known {
			r.group.conf.Voters = append(r.group.conf.Voters, c.nodes[node].replica.ID())
		}
		r.amnesia.answers, r.amnesia.waited = nil, int(WaitingAfter/tickEvery)
		end := lagging.logEnd()
		r.stepEnd(c.nodes[1].env, 2, &wire.End{
			Nonce: r.readNonce, Replica: lagging.ID(), Term: end.term, Index: end.index, Voters: lagging.group.voterSets(),
		})
		if r.mayVote(end) || !slices.Equal(r.awaited(), []int{0}) {
			return fmt.Errorf("with the voters %v, node 1 votes for a log without the event: %t, and waits for %v",
				known, r.mayVote(end), r.awaited())
		}
	}
	return nil
}

func TestAmnesia_StaleMembers(t *testing.T) {
	if err := votesWithStaleMembers(t); err != nil {
		t.Error(err)
	}
}

// knowingVoters returns a replica that has waited for long and knows some voters, and a function that gives it the
// answer of a replica which names all three voters, and whose log is longer than its own by some entries.
func knowingVoters(t *testing.T, voters ...int) (*cluster, *Replica, func(node uint32, id, more uint64) position) {
	c := leaveOneReplica(t)
	r := c.nodes[1].replica
	all := c.nodes[2].replica.toldVoters()
	r.group.conf = &pb.ConfState{}
	for _, node := range voters {
		r.group.conf.Voters = append(r.group.conf.Voters, c.nodes[node].replica.ID())
	}
	r.amnesia.answers, r.amnesia.waited = nil, int(WaitingAfter/tickEvery)
	return c, r, func(node uint32, id, more uint64) position {
		end := position{r.logEnd().term, r.logEnd().index + more}
		r.stepEnd(c.nodes[1].env, node, &wire.End{
			Nonce: r.readNonce, Replica: id, Term: end.term, Index: end.index, Voters: all,
		})
		return end
	}
}

// The replica knows only one of the two other voters.
func TestAmnesia_WaitsForAVoterThatOthersName(t *testing.T) {
	c, r, answer := knowingVoters(t, 2)
	shorter := answer(2, c.nodes[2].replica.ID(), 1)
	if r.mayVote(shorter) || !slices.Equal(r.awaited(), []int{0}) {
		t.Fatalf("after one answer, node 1 votes: %t, and waits for %v", r.mayVote(shorter), r.awaited())
	}
	if longest := answer(0, c.nodes[0].replica.ID(), 2); r.mayVote(shorter) || !r.mayVote(longest) {
		t.Errorf("after both answers, node 1 votes for logs from %v on, want %v", r.amnesia.lostUpTo, longest)
	}
}

// The empty replica on a new disk does not answer for the voter that the node had.
func TestAmnesia_ReplacedDiskDoesNotAnswer(t *testing.T) {
	c, r, answer := knowingVoters(t, 0, 1, 2)
	answer(0, 77, 0)
	if end := answer(2, c.nodes[2].replica.ID(), 1); r.mayVote(end) || !slices.Equal(r.awaited(), []int{0}) {
		t.Errorf("node 1 votes: %t, and waits for %v", r.mayVote(end), r.awaited())
	}
}

// Each of the longest logs names voters, whichever answers last, but none that has left since.
func TestAmnesia_PossibleVoters(t *testing.T) {
	r := leaveOneReplica(t).nodes[1].replica
	end := position{r.logEnd().term + 1, 1}
	newer, older := []event.Member{{ID: 71}, {ID: 72}}, []event.Member{{ID: 70}, {ID: 71}}
	r.group.left = []uint64{70}
	r.amnesia.answers = []endAnswer{{end: end, voters: [][]event.Member{newer, older}}, {end: end}}
	want := append(r.group.voterSets(), newer)
	if got := r.possibleVoters(); !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("the voters are %v, want %v", got, want)
	}
}

func TestAmnesia_StaleMembersShowBug(t *testing.T) {
	mutants.Plant(t, "amnesia-knows-voters")
	if votesWithStaleMembers(t) == nil {
		t.Error("the planted bug is not found")
	}
}

// wrongQuorum returns the answers of five voters that a replica with amnesia judges wrongly, "" if there are none. In
// each string the other four are sure (s), may have lost entries themselves (u), or are silent (-).
func wrongQuorum() string {
	for _, c := range []struct {
		answers string
		enough  bool
	}{{"ssss", true}, {"sss-", true}, {"ss--", false}, {"ssu-", false}, {"ssuu", true}, {"uuuu", true}} {
		r := &Replica{amnesia: &amnesia{}}
		r.group.self = 1
		for i, a := range c.answers {
			if a != '-' {
				r.amnesia.answers = append(r.amnesia.answers, endAnswer{replica: uint64(i + 2), unsure: a == 'u'})
			}
		}
		if r.enoughOf([]uint64{1, 2, 3, 4, 5}) != c.enough {
			return c.answers
		}
	}
	return ""
}

func TestAmnesia_FiveVoters(t *testing.T) {
	if answers := wrongQuorum(); answers != "" {
		t.Errorf("the answers %q are judged wrongly", answers)
	}
}

func TestAmnesia_FiveVotersShowBug(t *testing.T) {
	mutants.Plant(t, "unsure-answers-count")
	if wrongQuorum() == "" {
		t.Error("the planted bug is not found")
	}
}

// leftAlone returns a cluster whose only voter, node 0, has crashed before the others got their votes.
func leftAlone(t *testing.T) *cluster {
	l := roomy
	l.grows = true
	c := newCluster(l, func(string, ...any) {})
	c.settle(-1)
	c.append(0, "a", event.Expected{}, false)
	c.settle(-1)
	if o := c.ops[0]; !o.done || o.err != nil {
		t.Fatalf("%s is answered %v", o, o.err)
	}
	return c
}

// wantWayOut demands that node 0 waits for some nodes however long it takes, and leads after ACCEPT-LOSS.
func wantWayOut(t *testing.T, c *cluster, awaited ...int) {
	t.Helper()
	c.pass(1200)
	n := c.nodes[0]
	if s := n.replica.State(n.env.Now); n.replica.isLeader || !s.Waiting || !slices.Equal(n.replica.awaited(), awaited) {
		t.Fatalf("node 0 waits for %v, and its state is %+v", n.replica.awaited(), s)
	}
	n.replica.AcceptLoss(n.env)
	c.pass(10 * electTicks)
	if !n.replica.isLeader {
		t.Errorf("node 0 does not lead after ACCEPT-LOSS: %+v", n.replica.State(n.env.Now))
	}
}

func TestAmnesia_OnlyVoterWaitsForSilentNode(t *testing.T) {
	c := leftAlone(t)
	c.isolate(2, true)
	c.crash(0, true, true)
	wantWayOut(t, c, 2)
}

// A node that has missed the change which took its vote says only where its log ends.
func TestAmnesia_OnlyVoterBesideFormerVoter(t *testing.T) {
	c := leftAlone(t)
	c.isolate(2, true)
	c.crash(0, true, true)
	c.pass(2 * electTicks)
	r := c.nodes[0].replica
	end := wire.End{Nonce: r.readNonce, Replica: c.nodes[2].replica.ID(), Term: 1, Index: 1}
	c.turn(0, actor.Event{Kind: actor.Received, Token: 2, Body: wire.Encode(end)})
	c.pass(10 * electTicks)
	if !r.isLeader {
		t.Errorf("node 0 does not lead: %+v", r.State(c.nodes[0].env.Now))
	}
}

// Only the small messages of the leader arrive. A replica that has found no evidence of a loss must vote in the end,
// or the third one could never take over.
func TestAmnesia_PrecautionEndsBesideAStarvingLeader(t *testing.T) {
	for _, precaution := range []bool{true, false} {
		c := leaveOneReplica(t)
		c.pass(1)
		r, env := c.nodes[1].replica, c.nodes[1].env
		r.disk.saved.Precaution, r.leader = precaution, c.nodes[0].replica.ID()
		for tick := range restingTicks + 1 {
			r.tickAmnesia(env)
			if r.amnesia == nil && tick < precautionTicks {
				t.Fatalf("the replica has waited for its leader's entries for %d ticks only", tick)
			}
		}
		if (r.amnesia == nil) != precaution {
			t.Errorf("the amnesia is a precaution: %t, and is %+v now", precaution, r.amnesia)
		}
	}
}

// A corrupt journal leaves such a note. The answers of nodes without a vote can't show that nothing is missing.
func TestAmnesia_OnlyVoterHasLostSyncedEntries(t *testing.T) {
	c := leftAlone(t)
	log := c.nodes[0].log
	if err := log.SaveState(log.HardState().WithLoss(), true); err != nil {
		t.Fatal(err)
	}
	c.crash(0, false, false)
	wantWayOut(t, c)
}

// A replica has lost entries, and more than one term with them. In an idle bucket it only gets heartbeats, which count
// on those entries.
func TestAmnesia_HeartbeatOfALaterTerm(t *testing.T) {
	c := newTestCluster(t)
	for _, leader := range []int{0, 2, 0, 2, 0} {
		c.elect(leader)
		c.pass(2)
	}
	st := &c.nodes[1].durable.state
	st.Term, st.Vote, st.Commit = st.Term-3, 0, 0
	c.causeAmnesia(1, 4, false)
	if r := c.nodes[1].replica; r.term >= c.nodes[0].replica.term || r.lastIndex >= c.nodes[0].log.Applied() {
		t.Fatalf("node 1 still has term %d and %d entries", r.term, r.lastIndex)
	}
	c.pass(10 * electTicks)
	if r := c.nodes[1].replica; r.leader == 0 || r.lastIndex != c.nodes[0].replica.lastIndex {
		t.Fatalf("node 1 follows %d, and has %d of %d entries", r.leader, r.lastIndex, c.nodes[0].replica.lastIndex)
	}
	c.finish()
}

// Nodes 1 and 2 vote, and the learner on node 0 has the longest log. Node 1 waits for that log only if something may
// have been committed without node 2, and an operator can end the wait.
func TestAmnesia_TwoVotersAndALearner(t *testing.T) {
	for name, doubt := range map[string]func(r, partner *Replica){
		"": func(_, _ *Replica) {},
		"a change is not applied": func(_, partner *Replica) {
			partner.storage.unapplied = []*pb.Entry{{Type: pb.EntryConfChangeV2.Enum()}}
		},
		"a change is of the last term": func(_, partner *Replica) {
			entries := partner.log.(*fakeLog).entries
			entries[len(entries)-1].Kind = segment.ConfChange
		},
		"the voters were forced": func(r, _ *Replica) { r.disk.saved.Amnesia += ForceTerms },
	} {
		c, r, _ := knowingVoters(t, 1, 2)
		learner, partner, env := c.nodes[0].replica, c.nodes[2].replica, c.nodes[1].env
		r.group.conf.Learners = []uint64{learner.ID()}
		learner.group.conf, partner.group.conf = r.group.conf, r.group.conf
		doubt(r, partner)
		for _, other := range []*Replica{partner, learner} {
			end := other.logEnd()
			r.stepEnd(env, other.o.Node, &wire.End{
				Nonce: r.readNonce, Replica: other.ID(), Term: end.term, Index: end.index, Voters: other.toldVoters(),
			})
		}
		if votes := r.mayVote(partner.logEnd()); votes != (name == "") || !votes && !slices.Equal(r.awaited(), []int{0}) {
			t.Errorf("with the doubt %q, node 1 votes for node 2: %t, and waits for %v", name, votes, r.awaited())
		}
		r.AcceptLoss(env)
		if !r.mayVote(partner.logEnd()) {
			t.Errorf("with the doubt %q, node 1 still waits after ACCEPT-LOSS", name)
		}
	}
}

// A voter that restarts before it has applied the loss of its vote must not commit with only one of the two others.
func TestAmnesia_TwoOfThreeVotersRemainByAJointChange(t *testing.T) {
	for voters, want := range map[int]bool{2: false, 3: true, 4: false} {
		g := group{conf: &pb.ConfState{Voters: []uint64{1, 2, 3, 4}[:voters]}}
		leaves, joint := g.changeOfVotes([]*pb.ConfChangeSingle{noVote(1)}).EnterJoint()
		if joint != want || leaves != want {
			t.Errorf("one of %d voters leaves: the change is joint: %t, and ends by itself: %t", voters, joint, leaves)
		}
	}
}
