package replica

import (
	"bytes"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/tracker"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// group is the Raft group of a bucket, as this replica sees it. Its members are those of the
// founding, changed by each change of members in the applied log.
type group struct {
	self  uint64 // Raft id of this replica
	conf  *pb.ConfState
	nodes []event.Member // where each id is that was ever heard of; ids are never used again
	// hadOthers says that the replica had others when this life began, and may have lost the change that
	// added them.
	hadOthers bool
	startTerm uint64   // at the beginning of this life: it can have lost no entry of a later term
	newcomers []uint32 // nodes whose answers in this life show that they have no vote
	// restoredAt is the last term of a lost cluster that the store was restored from. Its members don't count.
	restoredAt uint64
	left       []uint64 // ids that the log has named, and names no more
	logged     []byte   // the last map in the log, encoded; nil: there is none
	newMap     bool     // the planner has not heard of it
	// forced says that conf is not that of the log yet: the replica goes on alone, and has to write that first.
	forced bool
	// fork is, while forced is set, the last entry that the lost replicas certainly had too; nil: it is unknown.
	fork *uint64
}

// newGroup returns the group of a replica on a node. Without members the replica is alone. id is
// that of a replica which the founding does not name; 0: that of the member on the node.
func newGroup(members []event.Member, node uint32, id uint64) (group, error) {
	if len(members) == 0 {
		members = []event.Member{{ID: 1, Node: node}}
	}
	g := group{self: id, conf: &pb.ConfState{}, nodes: slices.Clone(members)}
	for _, m := range members {
		g.conf.Voters = append(g.conf.Voters, m.ID)
		if g.self == 0 && m.Node == node {
			g.self = m.ID
		}
	}
	if g.self == 0 {
		return g, fmt.Errorf("%w: node %d is no member of the group %v", event.ErrInvalid, node, members)
	}
	g.learn(event.Member{ID: g.self, Node: node})
	return g, nil
}

// alone says whether the replica needs nobody else to commit an entry.
func (g *group) alone() bool { return !g.hadOthers && g.onlyVoter() }

// mayHaveOthers says whether the replica knows no other voter, and there may be some. Then it must not lead.
func (g *group) mayHaveOthers() bool { return g.hadOthers && g.onlyVoter() }

// onlyVoter says whether Raft knows no other voter than this replica.
func (g *group) onlyVoter() bool {
	return len(g.conf.Voters) == 1 && g.conf.Voters[0] == g.self && len(g.conf.VotersOutgoing) == 0
}

// ID returns the Raft id of the replica.
func (r *Replica) ID() uint64 { return r.group.self }

// Voters returns how many replicas the group of the bucket has, as far as this one knows.
func (r *Replica) Voters() int { return len(r.group.conf.Voters) }

// Alone says whether the replica serves without hearing of any other.
func (r *Replica) Alone() bool { return r.group.alone() }

// single says whether the group has no other member, not even one without a vote.
func (g *group) single() bool { return g.alone() && len(g.conf.Learners) == 0 }

// names says whether an id is a member in any role.
func (g *group) names(id uint64) bool {
	return g.hasVote(id) || g.learns(id)
}

// hasVote says whether a member votes before a change of members that is under way, or after it.
func (g *group) hasVote(id uint64) bool {
	return g.votes(id) || slices.Contains(g.conf.VotersOutgoing, id)
}

// hasLeft says whether an id was a member and is none any more.
func (g *group) hasLeft(id uint64) bool { return slices.Contains(g.left, id) }

// votes says whether a member votes.
func (g *group) votes(id uint64) bool { return slices.Contains(g.conf.Voters, id) }

// learns says whether a member gets all entries but has no vote yet.
func (g *group) learns(id uint64) bool { return slices.Contains(g.conf.Learners, id) }

// nodeOf returns the node of an id.
func (g *group) nodeOf(id uint64) (node uint32, ok bool) {
	for _, m := range g.nodes {
		if m.ID == id {
			return m.Node, true
		}
	}
	return 0, false
}

// isOn says whether a member is known to be on a node.
func (g *group) isOn(id uint64, node uint32) bool {
	at, ok := g.nodeOf(id)
	return ok && at == node
}

// voterOn returns the voter on a node, 0 if there is none.
func (g *group) voterOn(node uint32) uint64 {
	for _, m := range g.nodes {
		if m.Node == node && g.votes(m.ID) {
			return m.ID
		}
	}
	return 0
}

// hasVoteOn says whether a member on a node has a vote. During a change of members, one that is leaving may have the
// only other copy of an entry.
func (g *group) hasVoteOn(node uint32) bool {
	return slices.ContainsFunc(g.nodes, func(m event.Member) bool { return m.Node == node && g.hasVote(m.ID) })
}

// learn notes where a member is. The log names all members, but a replica that joins has to
// answer some before it has read of them.
func (g *group) learn(m event.Member) {
	if _, ok := g.nodeOf(m.ID); !ok && len(g.nodes) < nodesMax {
		g.nodes = append(g.nodes, m)
	}
}

// nodesMax is far more ids than a group ever has; a peer could invent any number of them.
const nodesMax = 1 << 14

// JoinedBy says which nodes have joined a group by changes of its members, as a bucket returns them, after it was
// restored.
func JoinedBy(changes []segment.Entry, restoredAt uint64) (nodes []uint32) {
	var g group
	for _, e := range changes {
		if e.Term <= restoredAt {
			continue
		}
		if _, err := g.decodeChange(e); err != nil {
			continue // the replica reports it
		}
	}
	for _, m := range g.nodes {
		nodes = append(nodes, m.Node)
	}
	return nodes
}

// replay makes a change of members. It returns an error if the change does not follow from those before. If the log is
// corrupt, one of them may be lost: then the change is left out, and the replica knows its group again when the log is
// repaired and it starts.
func (g *group) replay(e segment.Entry) error {
	if e.Term <= g.restoredAt {
		return nil
	}
	change, err := g.decodeChange(e)
	switch {
	case err != nil:
		return err
	case change.placed != nil:
		g.logged, g.newMap = bytes.Clone(change.placed), true
		return nil
	case change.sole != 0:
		g.leaveTo(change.sole)
		return nil
	}
	t := tracker.MakeProgressTracker(1, 0)
	changer := func() confchange.Changer { return confchange.Changer{Tracker: t, LastIndex: e.Index} }
	if t.Config, t.Progress, err = confchange.Restore(changer(), g.conf); err != nil {
		return fmt.Errorf("members before entry %d: %w", e.Index, err)
	}
	if change.LeaveJoint() {
		t.Config, t.Progress, err = changer().LeaveJoint()
	} else if leave, joint := change.EnterJoint(); joint {
		t.Config, t.Progress, err = changer().EnterJoint(leave, change.Changes...)
	} else {
		t.Config, t.Progress, err = changer().Simple(change.Changes...)
	}
	if err != nil {
		return fmt.Errorf("the change of members in entry %d: %w", e.Index, err)
	}
	before := slices.Concat(g.conf.Voters, g.conf.VotersOutgoing, g.conf.Learners)
	g.conf = t.ConfState()
	// In a cluster without a map a learner may come back under its id.
	g.left = slices.DeleteFunc(append(g.left, before...), g.names)
	return nil
}

// leaveTo makes one replica the only member.
func (g *group) leaveTo(sole uint64) {
	g.left = slices.Concat(g.left, g.conf.Voters, g.conf.VotersOutgoing, g.conf.Learners)
	g.conf = &pb.ConfState{Voters: []uint64{sole}}
	g.left = slices.DeleteFunc(g.left, g.names)
}
