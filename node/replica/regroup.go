package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/placement"
)

// How a leader brings the votes of its group in line with the map, one change at a time. What is next follows from the
// present members alone, so that any leader can go on.
//
// A learner that has caught up takes the vote of a replica that should have none, in one change: the group is never
// weaker than before. Further votes come in pairs, so that their number stays odd. A voter becomes a learner before it
// leaves, since its node sees in its log what became of the appends that it has forwarded.

const (
	// silentTicks is after how many ticks without an answer a learner is removed that nobody wants.
	silentTicks = 50
	// unassignedTicks is how long a leader that should have no vote tries to hand over, before it gives its vote away.
	unassignedTicks = 100
)

// regrouping is what a leader remembers for changes of members.
type regrouping struct {
	changedAt  int       // the tick at which the replica began to lead, or the members changed
	unassigned int       // ticks that it has led although it should have no vote
	marks      [2]uint64 // the last entry at the start of the previous period of joinTicks, and of this one
}

func newRegrouping(lastIndex uint64) regrouping {
	return regrouping{marks: [2]uint64{lastIndex, lastIndex}}
}

func (g *regrouping) beginTerm(now int) {
	g.changedAt = now
	g.unassigned = 0
}

func (g *regrouping) noteChange(now int) { g.changedAt = now }

// mark begins a period of joinTicks.
func (g *regrouping) mark(lastIndex uint64) { g.marks = [2]uint64{g.marks[1], lastIndex} }

// tick counts a tick in which the leader could propose a change.
func (g *regrouping) tick(shouldVote bool) {
	g.unassigned++
	if shouldVote {
		g.unassigned = 0
	}
}

// shouldVote says whether the replica on a node should have a vote. Who knows no map lets all have one.
func (r *Replica) shouldVote(node uint32) bool {
	return !r.o.Map.Known() || slices.Contains(r.o.Map.Buckets[r.o.Bucket].Voting(), int(node))
}

// remap goes by a new map. If that wants another leader, it gets the leadership at once.
func (r *Replica) remap(env *actor.Env, m *placement.Map) {
	before := r.preferredLeader()
	r.o.Map = m
	if r.halted == "" && r.preferredLeader() != before {
		r.carryOut(env, r.leadership.LookForSuccessor(env.Hooks))
	}
}

// regroup proposes the next change, if one is due.
func (r *Replica) regroup(env *actor.Env) {
	g := &r.group
	if r.o.Map != nil && !r.o.Map.Known() || r.o.Map == nil && len(g.conf.Learners) == 0 {
		return
	}
	r.regrouping.tick(r.shouldVote(r.o.Node))
	if changes := r.nextVotes(env); changes != nil {
		if r.setSole(env, false) {
			r.changeMembers(g.changeOfVotes(changes))
		}
		return
	}
	if r.o.Map == nil {
		return
	}
	if r.shouldVote(r.o.Node) && len(r.o.Map.Buckets[r.o.Bucket].Voting()) == 1 && g.alone() {
		r.setSole(env, true)
	}
	if i := slices.IndexFunc(g.conf.Learners, r.isStray); i >= 0 {
		env.Hooks.Sometimes("replica: silent learner removed")
		r.changeMembers(&pb.ConfChangeV2{Changes: []*pb.ConfChangeSingle{removal(g.conf.Learners[i])}})
	}
}

// changeOfVotes returns the entry for a change of votes. One that leaves two of three voters is joint: the third could
// otherwise restart before it has applied the change, and commit without one of the two. See amnesia_pair.go.
func (g *group) changeOfVotes(changes []*pb.ConfChangeSingle) *pb.ConfChangeV2 {
	c := &pb.ConfChangeV2{Changes: changes}
	if len(changes) == 1 && len(g.conf.Voters) == 3 {
		c.Transition = pb.ConfChangeTransitionJointImplicit.Enum()
	}
	return c
}

// setSole begins to store whether no other replica has a vote, and reports whether that is stored now.
func (r *Replica) setSole(env *actor.Env, sole bool) bool {
	if sole != r.o.Sole && r.o.SetSole != nil {
		r.addSaving(env, savingSole, func() error { return r.o.SetSole(sole) }, func(_ *actor.Env, err error) {
			// After an error the file may say "sole" all the same, and has to be written before a vote is given.
			r.o.Sole = sole || err != nil
		})
	}
	return sole == r.o.Sole && !r.disk.hasChore(savingSole)
}

// nextVotes returns the next change of the voters, nil if there is none yet.
func (r *Replica) nextVotes(env *actor.Env) []*pb.ConfChangeSingle {
	g := &r.group
	var ready []*pb.ConfChangeSingle
	for _, m := range g.list(g.conf.Learners) {
		if !r.shouldVote(m.Node) || !r.hasCaughtUp(m.ID, env.Hooks.Buggify("replica/join-when-level")) {
			continue
		}
		if old := g.voterOn(m.Node); old != 0 { // its disk is lost
			env.Hooks.Sometimes("replica: member replaced")
			return []*pb.ConfChangeSingle{vote(m.ID), removal(old)}
		}
		ready = append(ready, vote(m.ID))
	}
	surplus, staying := r.sortVoters()
	wanted := r.o.Nodes
	if r.o.Map != nil {
		wanted = len(r.o.Map.Buckets[r.o.Bucket].Voting())
	}
	move := r.pairVotes(ready, surplus)
	switch voters := len(g.conf.Voters); {
	case move != nil && voters > 1:
		env.Hooks.Sometimes("replica: vote moved")
		return move
	case len(ready) > 1 && voters%2 == 1 && voters+2 <= wanted && r.keepsZones(ready[:2]...):
		env.Hooks.Sometimes("replica: members added")
		return ready[:2]
	case len(ready) > 0 && (voters%2 == 0 || voters == 1 && !r.shouldVote(r.o.Node)):
		// The only voter needs a second one to hand over to.
		return ready[:1]
	case len(surplus) > 0 && staying == wanted && r.keepsZones(surplus...):
		env.Hooks.Sometimes("replica: votes taken")
		return surplus
	}
	return nil
}

// pairVotes returns the first learner and voter that may trade their roles, nil if there are none. With two moves under
// way, the wrong pair would put two votes into one zone.
func (r *Replica) pairVotes(ready, surplus []*pb.ConfChangeSingle) []*pb.ConfChangeSingle {
	for _, in := range ready {
		for _, out := range surplus {
			if r.keepsZones(in, out) {
				return []*pb.ConfChangeSingle{in, out}
			}
		}
	}
	return nil
}

// keepsZones says whether the zones of the map allow a change of votes.
func (r *Replica) keepsZones(changes ...*pb.ConfChangeSingle) bool {
	if !r.o.Map.Zoned() {
		return true
	}
	var before []int
	for _, m := range r.group.list(r.group.conf.Voters) {
		before = append(before, int(m.Node))
	}
	after := slices.Clone(before)
	for _, c := range changes {
		node, _ := r.group.nodeOf(c.GetNodeId())
		after = slices.DeleteFunc(after, func(voter int) bool { return voter == int(node) })
		if c.GetType() == pb.ConfChangeAddNode {
			after = append(after, int(node))
		}
	}
	return r.o.Map.MayRegroup(int(r.o.Bucket), before, after)
}

// sortVoters returns the changes that take votes which should not be, of those first that have not answered for
// longest, and how many other voters have caught up.
func (r *Replica) sortVoters() (surplus []*pb.ConfChangeSingle, staying int) {
	g := &r.group
	voters := g.list(g.conf.Voters)
	for _, m := range voters {
		switch {
		case r.shouldVote(m.Node):
			if m.ID == g.self || r.hasCaughtUp(m.ID, false) {
				staying++
			}
		case m.ID != g.self:
			surplus = append(surplus, noVote(m.ID))
		}
	}
	slices.SortStableFunc(surplus, func(a, b *pb.ConfChangeSingle) int {
		first, _ := r.leadership.AnsweredAt(a.GetNodeId())
		second, _ := r.leadership.AnsweredAt(b.GetNodeId())
		return first - second
	})
	if r.regrouping.unassigned >= unassignedTicks {
		surplus = append(surplus, noVote(g.self))
	}
	return surplus, staying
}

// hasCaughtUp says whether a member answers, and has nearly the whole log: under load some of it is always on its way.
// With level it must have all that there was at the last mark.
func (r *Replica) hasCaughtUp(member uint64, level bool) (ok bool) {
	behind := uint64(joinBehind)
	if level {
		behind = 0
	}
	marks := r.regrouping.marks
	r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == member {
			ok = p.State == tracker.StateReplicate && p.Match >= max(marks[0], 1) && p.Match+behind >= marks[1]
		}
	})
	at, answered := r.leadership.AnsweredAt(member)
	return ok && answered && r.ticks-at <= roundTripTicks
}

// isStray says whether a learner is silent, and its node is not assigned the bucket or has another replica that is not.
func (r *Replica) isStray(id uint64) bool {
	isSilent := func(id uint64) bool {
		answeredAt, _ := r.leadership.AnsweredAt(id)
		return id != r.group.self && r.ticks-max(answeredAt, r.regrouping.changedAt) >= silentTicks
	}
	node, _ := r.group.nodeOf(id)
	voter := r.group.voterOn(node)
	return isSilent(id) && (!r.o.Map.IsHome(int(r.o.Bucket), int(node)) || voter != 0 && !isSilent(voter))
}

// members lists the members for a survey. Only a leader knows which learners have caught up.
func (r *Replica) members() (list []placement.Member) {
	g := &r.group
	for _, m := range g.nodes {
		role := placement.Voter
		switch {
		case !g.names(m.ID):
			continue
		case g.learns(m.ID) && r.isLeader && r.hasCaughtUp(m.ID, false):
			role = placement.Learner
		case g.learns(m.ID):
			role = placement.Filling
		}
		list = append(list, placement.Member{Node: int(m.Node), Role: role})
	}
	return list
}
