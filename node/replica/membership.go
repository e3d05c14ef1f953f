package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/wire"
)

// How a replica joins a group that exists: on a node that has lost its disk, or in a cluster that
// grows.
//
// It asks all nodes, again and again, until it votes. The leader makes it a learner, which gets the
// whole log. Once it has nearly all of it, one change gives it a vote and takes that of the replica
// whose place it has. New nodes get their votes together, so that the number of voters stays odd.
// What is to be done next follows from the present members alone, so that any leader can go on.

const (
	// joinTicks is how often a replica asks to join, and how often a leader looks what is next. What a learner has to
	// have then was there the last time, so that a round trip may be between.
	joinTicks = roundTripTicks
	// joinBehind is how many entries a learner may lack to get a vote.
	joinBehind = 256
)

// askToJoin asks the others for a place in the group.
func (r *Replica) askToJoin(env *actor.Env) {
	r.sendToOthers(env, r.wish(0))
}

// wish is the message that this replica has no vote. nonce is that of the question, 0 if nobody has asked.
func (r *Replica) wish(nonce uint64) []byte {
	return wire.Join{Replica: r.group.self, Last: r.log.LastIndex(), Nonce: nonce}.Encode()
}

// askVotes asks who has no vote. What the others have said before this life may not be true any more.
func (r *Replica) askVotes(env *actor.Env) {
	r.sendToOthers(env, wire.AskVotes{Nonce: r.readNonce}.Encode())
}

// noteNewcomer notes that a node whose log ends with last has no vote. If all others say so, no change that added them
// was committed: a majority with their votes would have it, and one of them belongs to it.
//
// A longer log has what was lost here, and that may be the change. But once the amnesia is over, it counts as a write
// that a crash tore: a leader alone commits nothing before it is synced.
func (r *Replica) noteNewcomer(env *actor.Env, node uint32, last uint64) {
	g := &r.group
	if !g.mayHaveOthers() || slices.Contains(g.newcomers, node) ||
		last > r.log.LastIndex() && (r.amnesia != nil || !r.log.IsWhole()) {
		return
	}
	if g.newcomers = append(g.newcomers, node); len(g.newcomers) < r.o.Nodes-1 {
		return
	}
	g.hadOthers = false
	if r.amnesia != nil {
		r.endAmnesia(env, true) // nobody else has confirmed anything
	}
}

// stepJoin takes the wish of a replica to join, or its answer that it has no vote.
func (r *Replica) stepJoin(env *actor.Env, node uint32, wish *wire.Join) {
	m := event.Member{ID: wish.Replica, Node: node}
	r.noteStranger(m)
	if wish.Nonce == r.readNonce {
		r.noteNewcomer(env, node, wish.Last)
	}
	if !r.isLeader || !r.canAppend() || m.ID == 0 || r.group.votes(m.ID) || r.group.learns(m.ID) {
		return
	}
	if node, ok := r.group.nodeOf(m.ID); ok && node != m.Node {
		return // somebody uses an id that was another's
	}
	changes := []*pb.ConfChangeSingle{{Type: pb.ConfChangeAddLearnerNode.Enum(), NodeId: ptr(m.ID)}}
	for _, id := range r.group.conf.Learners {
		if node, _ := r.group.nodeOf(id); node == m.Node {
			// It came to the same node before, and its disk is lost as well.
			changes = append(changes, &pb.ConfChangeSingle{Type: pb.ConfChangeRemoveNode.Enum(), NodeId: ptr(id)})
		}
	}
	env.Hooks.Sometimes("replica: learner added")
	r.changeMembers(&pb.ConfChangeV2{Changes: changes, Context: memberContext(m)})
}

// changeMembers proposes a change, unless one is under way.
func (r *Replica) changeMembers(c *pb.ConfChangeV2) {
	if r.changeIndex > r.log.Applied() || len(r.group.conf.VotersOutgoing) > 0 {
		return
	}
	if err := r.raft.ProposeConfChange(c); err == nil {
		r.lastIndex++
		r.changeIndex = r.lastIndex
	}
}

// promoteLearners gives a vote to learners that have caught up.
func (r *Replica) promoteLearners(env *actor.Env) {
	var replaced, added []*pb.ConfChangeSingle
	for _, id := range r.group.conf.Learners {
		node, _ := r.group.nodeOf(id)
		if !r.hasCaughtUp(env, id) {
			continue
		}
		vote := &pb.ConfChangeSingle{Type: pb.ConfChangeAddNode.Enum(), NodeId: ptr(id)}
		if old := r.group.voterOn(node); old != 0 {
			replaced = []*pb.ConfChangeSingle{vote, {Type: pb.ConfChangeRemoveNode.Enum(), NodeId: ptr(old)}}
		} else {
			added = append(added, vote)
		}
	}
	switch {
	case replaced != nil:
		env.Hooks.Sometimes("replica: member replaced")
		r.changeMembers(&pb.ConfChangeV2{Changes: replaced})
	case len(added) > 0 && (len(r.group.conf.Voters)+len(added))%2 == 1:
		env.Hooks.Sometimes("replica: members added")
		r.changeMembers(&pb.ConfChangeV2{Changes: added})
	}
}

// hasCaughtUp says whether a member has nearly the whole log.
func (r *Replica) hasCaughtUp(env *actor.Env, member uint64) (ok bool) {
	behind := uint64(joinBehind)
	if env.Hooks.Buggify("replica/join-when-level") {
		behind = 0
	}
	r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == member {
			// Under load, more than that is always on its way.
			ok = p.RecentActive && p.State == tracker.StateReplicate && p.Match+behind >= r.lastAtTick
		}
	})
	return ok
}

// tickMembership does what is next.
func (r *Replica) tickMembership(env *actor.Env) {
	if r.ticks++; r.ticks%joinTicks != 0 {
		return
	}
	defer func() { r.lastAtTick = r.lastIndex }()
	if r.group.mayHaveOthers() {
		r.askVotes(env)
	}
	switch {
	case !r.group.votes(r.group.self) && r.o.Nodes > 1:
		r.askToJoin(env)
	case r.isLeader && r.canAppend() && len(r.group.conf.VotersOutgoing) > 0 && r.changeIndex <= r.log.Applied():
		if r.raft.ProposeConfChange(&pb.ConfChangeV2{}) == nil { // Raft gave up leaving it while leadership was handed over
			r.lastIndex++
			r.changeIndex = r.lastIndex
		}
	case r.isLeader && r.canAppend() && len(r.group.conf.Learners) > 0:
		r.promoteLearners(env)
	}
}

// applyChange makes a committed change of members. That it is committed has to be durable: after a power cut of all
// nodes, only those elect that know that they have a vote.
func (r *Replica) applyChange(e segment.Entry) error {
	if e.Term <= r.group.restoredAt {
		return nil
	}
	change, err := r.group.decodeChange(e)
	if err == nil {
		err = r.group.replay(e)
	}
	switch {
	case err != nil && !r.log.IsWhole():
		return nil // see replay
	case err != nil:
		return err
	}
	r.group.conf = r.raft.ApplyConfChange(change)
	return r.saveApplied()
}
