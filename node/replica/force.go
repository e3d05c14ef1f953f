package replica

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/node/wire"
)

// When a majority of a group is gone for good, Raft can't go on, and only an operator can say that what they alone had
// is given up. The replica with the best log then takes itself for the only member, and writes that into the log, so
// that those who join it come to the same members. Until that entry is applied it serves nobody: if the process ends
// before, it is as stuck as it was.

// ForceTerms is more terms than the lost replicas can have begun unseen. None of their entries may pass for one of the
// new history.
const ForceTerms = 1 << 20

// stepForce goes on alone, unless something has changed since the operator's node looked, or enough voters are left.
func (r *Replica) stepForce(env *actor.Env, m *wire.Force) {
	g := &r.group
	isGone := func(id uint64) bool {
		node, _ := g.nodeOf(id)
		if id == g.self {
			return r.amnesia != nil
		}
		return r.o.Map.State(int(node)) == placement.Removed || slices.Contains(m.Absent, int(node)) ||
			r.ticks < r.replacedDisks[node] || node == r.o.Node
	}
	isStuck := func(voters []uint64) bool {
		left := slices.DeleteFunc(slices.Clone(voters), isGone)
		return len(voters) > 0 && len(left) <= len(voters)/2
	}
	if !r.o.Map.Known() || r.leader != 0 || g.forced {
		return
	}
	if r.logEnd() != (position{m.LastTerm, m.LastIndex}) {
		return
	}
	lacksMajority := isStuck(g.conf.Voters) || isStuck(g.conf.VotersOutgoing)
	if !lacksMajority || r.term+ForceTerms > segment.TermMax || !r.confirm(env) {
		return
	}
	env.Hooks.Observe(&fact.Forced{Bucket: r.o.Bucket, Last: m.LastIndex})
	before := g.conf
	g.leaveTo(g.self)
	r.leaveRaftTo(before, g.self)
	g.forced, g.hadOthers = true, false
	g.fork = r.lastShared()
	r.takeTerm(g.self, r.term+ForceTerms)
	if r.amnesia != nil {
		r.endAmnesia(env, false)
	}
	_ = r.raft.Campaign() // else its clock does it
}

// recordForce proposes the entry that says that this replica is the only member.
func (r *Replica) recordForce() {
	if r.hasAppliedTerm() {
		sole := note(append([]byte(soleMark), memberContext(event.Member{ID: r.group.self, Node: r.o.Node})...))
		r.changeMembers(withFork(sole, r.group.fork))
	}
}

// leaveOut takes a change that was not applied yet when the replica was forced. Those that it names have left, too.
func (g *group) leaveOut(c change) {
	for _, single := range c.Changes {
		if id := single.GetNodeId(); id != 0 && id != g.self && !g.hasLeft(id) {
			g.left = append(g.left, id)
		}
	}
}

// leaveRaftTo makes one replica the only member that Raft knows of, by steps that Raft allows.
func (r *Replica) leaveRaftTo(conf *pb.ConfState, sole uint64) {
	apply := func(c ...*pb.ConfChangeSingle) { conf = r.raft.ApplyConfChange(&pb.ConfChangeV2{Changes: c}) }
	if len(conf.VotersOutgoing) > 0 {
		apply()
	}
	apply(vote(sole))
	for _, id := range slices.Concat(conf.Voters, conf.Learners) {
		if id != sole {
			apply(removal(id))
		}
	}
}
