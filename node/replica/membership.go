package replica

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/node/wire"
)

// How a replica joins a group that exists, and leaves it.
//
// It asks all nodes, again and again, until it is a member. The leader makes it a learner, which gets the whole log;
// regroup.go says when it gets a vote, and when it loses it. A learner whose node is not assigned the bucket says when
// it is needed no more. Then the leader removes it, and tells it so: only that lets a node delete a replica.

const (
	// joinTicks is how often a replica asks to join, and how often a leader notes where its log ends. A learner has
	// to reach these marks, so that a round trip may be between.
	joinTicks = roundTripTicks
	// joinBehind is how many entries a learner may lack to get a vote.
	joinBehind = 256
)

// askToJoin asks the others for a place in the group.
func (r *Replica) askToJoin(env *actor.Env) {
	r.sendToOthers(env, r.joinRequest(0))
}

// joinRequest is the message that this replica has no vote. nonce is that of the question, 0 if nobody has asked.
func (r *Replica) joinRequest(nonce uint64) []byte {
	return wire.Encode(wire.Join{Replica: r.group.self, Last: r.log.LastIndex(), Nonce: nonce})
}

// askVotes asks who has no vote. What the others have said before this life may not be true any more.
func (r *Replica) askVotes(env *actor.Env) {
	r.sendToOthers(env, wire.Encode(wire.AskVotes{Nonce: r.readNonce}))
	if r.o.Map.Known() { // the nodes that have not answered may be removed by now
		r.countNewcomers(env)
	}
}

// noteNewcomer notes that a node whose log ends with last has no vote. If all others say so, no change that added them
// was committed: a majority with their votes would have it, and one of them belongs to it.
//
// A longer log has what was lost here, and that may be the change. It counts only once an operator has accepted the
// loss.
func (r *Replica) noteNewcomer(env *actor.Env, node uint32, last uint64) {
	g := &r.group
	mayHaveLostEntries := last > r.log.LastIndex() && (r.amnesia != nil || !r.log.IsWhole())
	if !g.mayHaveOthers() || slices.Contains(g.newcomers, node) || mayHaveLostEntries {
		return
	}
	g.newcomers = append(g.newcomers, node)
	r.countNewcomers(env)
}

// countNewcomers lets the replica go on alone if all nodes have answered, assigned or not: the change that it has lost
// may have named any of them.
func (r *Replica) countNewcomers(env *actor.Env) {
	g := &r.group
	if r.o.Map != nil && !r.o.Map.Known() || r.lostOnlyReplica() {
		return
	}
	for node := range r.o.Others() {
		if r.mayHaveVote(node) {
			return
		}
	}
	g.hadOthers = false
	if r.amnesia != nil {
		r.endAmnesia(env, true) // nobody else has confirmed anything
	}
}

// mayHaveVote says whether nothing shows that a node has no vote.
func (r *Replica) mayHaveVote(node uint32) bool {
	return !slices.Contains(r.group.newcomers, node) && r.o.Map.State(int(node)) != placement.Joining
}

// stepJoin takes the request of a replica to join, or its answer that it has no vote.
func (r *Replica) stepJoin(env *actor.Env, node uint32, join *wire.Join) {
	m := event.Member{ID: join.Replica, Node: node}
	r.noteStranger(m)
	if join.Nonce == r.readNonce {
		r.noteNewcomer(env, node, join.Last)
	}
	r.admit(env, m)
}

// admit makes a replica a learner that is no member yet.
func (r *Replica) admit(env *actor.Env, m event.Member) {
	if !r.canAppend() || m.ID == 0 || r.group.names(m.ID) {
		return
	}
	if r.o.Map != nil && r.group.hasLeft(m.ID) { // its node may have deleted it, and with it what it had confirmed
		r.sendRemoved(env, m)
		return
	}
	if node, ok := r.group.nodeOf(m.ID); ok && node != m.Node {
		return // somebody uses an id that was another's
	}
	changes := []*pb.ConfChangeSingle{noVote(m.ID)}
	for _, id := range r.group.conf.Learners {
		if node, _ := r.group.nodeOf(id); node == m.Node {
			// It came to the same node before, and its disk is lost as well.
			changes = append(changes, removal(id))
		}
	}
	env.Hooks.Sometimes("replica: learner added")
	r.changeMembers(&pb.ConfChangeV2{Changes: changes, Context: memberContext(m)})
}

// stepLeave takes the question of a replica whether it is still a member. One that never was becomes one first: only
// the log can say for good that an id has left.
func (r *Replica) stepLeave(env *actor.Env, node uint32, m *wire.Leave) {
	switch {
	case !r.canAppend() || !r.o.Map.Known():
	case !r.group.names(m.Replica):
		r.admit(env, event.Member{ID: m.Replica, Node: node})
	case m.Ready && r.group.learns(m.Replica) && !r.o.Map.IsHome(int(r.o.Bucket), int(node)):
		env.Hooks.Sometimes("replica: learner left")
		r.changeMembers(&pb.ConfChangeV2{Changes: []*pb.ConfChangeSingle{removal(m.Replica)}})
	}
}

// sendRemoved tells a replica that it is no member. One that would be deleted is not told while the group lacks votes.
func (r *Replica) sendRemoved(env *actor.Env, m event.Member) {
	if b := int(r.o.Bucket); r.o.Map.Known() && !r.o.Map.IsHome(b, int(m.Node)) &&
		len(r.group.conf.Voters) < len(r.o.Map.Buckets[b].Voting()) {
		return
	}
	env.Send(actor.Send{Node: m.Node, To: env.Self, Body: wire.Encode(wire.Removed{Replica: m.ID, Term: r.term})})
}

// tickMembership does what is next.
func (r *Replica) tickMembership(env *actor.Env) {
	r.ticks++
	g, due := &r.group, r.ticks%joinTicks == 0
	if due && g.mayHaveOthers() {
		r.askVotes(env)
	}
	switch {
	case g.forced:
		r.recordForce()
	case !g.votes(g.self):
		// Without a map, the others tell from these requests which disks were replaced.
		asks := due
		if r.o.Map != nil {
			isLedLearner := g.learns(g.self) && r.leader != 0
			asks = (due || r.ticks == 1) && !isLedLearner
		}
		if asks {
			r.askToJoin(env)
		}
	case !r.canAppend() || r.changeIndex > r.log.Applied():
	case len(g.conf.VotersOutgoing) == 0:
		r.regroup(env)
	case due && r.raft.ProposeConfChange(&pb.ConfChangeV2{}) == nil:
		// Raft gave up leaving the joint state while leadership was handed over.
		r.lastIndex++
		r.changeIndex = r.lastIndex
	}
	if due {
		r.regrouping.mark(r.lastIndex)
	}
}
