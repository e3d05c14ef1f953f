package replica

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/placement"
	"sierradb/internal/base/logpoint"
	"sierradb/node/internal/idle"
)

// A replica keeps its row of the node's table current, so that others get a read index without a step of the replica.
// The conditions for a row are those of read_index.go, and decision 0263 has the proof.

// PollOutcome is observed when other nodes have answered the poll of a checker.
type PollOutcome = idle.Outcome

// rowVoters keeps the voters of the replica's row until the members change.
type rowVoters struct {
	*idle.Voters
	conf *pb.ConfState // that they were made of
}

// row returns the replica's row. It has to be published after the last change of a turn.
func (r *Replica) row() idle.Row {
	if r.o.Table == nil || !r.mayVouch() {
		return idle.Row{}
	}
	if p := &r.rowVoters; p.conf != r.group.conf {
		p.conf = r.group.conf
		p.Voters = r.o.Table.Voters(r.group.list(p.conf.Voters))
	}
	return idle.Row{
		Term: r.term, Replica: r.group.self, Leader: r.leader, Commit: r.disk.commit, Applied: r.log.Applied(),
		Voters: r.rowVoters.Voters, Feed: r.feed,
	}
}

// lastApplied returns the last applied entry, or the zero Point if the replica has no row.
func (r *Replica) lastApplied() logpoint.Point {
	if !r.mayVouch() {
		return logpoint.Point{}
	}
	return logpoint.Point{Term: r.term, Leader: r.leader, Index: r.log.Applied()}
}

// takesReadIndex says whether a lookup brings a read index that is one of this replica's log. A visit names no leader,
// since only the leader takes it.
func (r *Replica) takesReadIndex(l *Lookup) bool {
	return l.Index > 0 && (l.Kind == AtLeader || r.lastApplied().HasLeaderOf(l.ReadIndex().Point))
}

// mayVouch says whether the replica's term may count towards a majority for a read index, and a leader's commit index
// may be that index.
func (r *Replica) mayVouch() bool {
	g := &r.group
	switch {
	case len(g.conf.Voters) < 2 && !r.isOfSingleServer() || len(g.conf.Voters) > idle.VotersMax:
	case !r.isLeader && !r.followsLeader():
	case r.halted != "":
	case r.amnesia != nil:
	case r.term != r.disk.saved.Term:
	case !g.votes(g.self):
	case len(g.conf.VotersOutgoing) > 0:
	case g.forced:
	case r.hasRemovedVoter():
	case r.divergence.HasDiverged() || r.divergence.HoldsUpClients():
	case r.isLeader && !r.hasAppliedTerm():
	case r.changeIndex > r.log.Applied():
	default:
		return true
	}
	return false
}

// hasRemovedVoter says whether a voter is on a node that the map has removed. Such a node may live on in a history that
// the others have given up, so its rows must count as little as its messages to Raft.
func (r *Replica) hasRemovedVoter() bool {
	for _, id := range r.group.conf.Voters {
		if node, ok := r.group.nodeOf(id); ok && r.o.Map.State(int(node)) == placement.Removed {
			return true
		}
	}
	return false
}
