package replica

import (
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
)

// Raft confirms each read index by a round of heartbeats, whose answers show that a majority was still in the leader's
// term after the read began. Among three voters, the follower that asks and the leader are such a majority. So the
// follower names its term in the request, and the leader answers at once. Decision 0240 has the proof.

// nameTerm puts this replica's present term into its own request for a read index. Raft has no use for that field.
// A replica with amnesia names no term, because it may have forgotten a later one, and no
// replica names a term that its disk lacks.
func (r *Replica) nameTerm(m *pb.Message) {
	isOwn := m.GetFrom() == r.group.self // Raft also passes on the requests of others
	if isOwn && r.amnesia == nil && r.term == r.disk.saved.Term {
		m.LogTerm = ptr(r.term)
	}
}

// answerReadIndex answers a follower's request for a read index if that needs no heartbeats, and reports whether it
// has done so.
func (r *Replica) answerReadIndex(env *actor.Env, m *pb.Message) bool {
	if m.GetType() != pb.MsgReadIndex || !r.isMajorityWith(m.GetFrom()) {
		return false
	}
	st := r.raft.BasicStatus() // r.isLeader and r.term don't show the earlier messages of this turn yet
	switch {
	case st.RaftState != raft.StateLeader || st.GetTerm() != r.term:
		return false
	case m.GetLogTerm() != r.term:
		return false
	case !r.hasAppliedTerm(): // it may not know all that its predecessors have committed
		return false
	case st.LeadTransferee != 0:
		return false
	}
	env.Hooks.Sometimes("replica: read index without heartbeats")
	index := st.GetCommit() // a follower may have applied more than this leader
	r.sendNow(env, &pb.Message{
		Type: pb.MsgReadIndexResp.Enum(), From: m.To, To: m.From, Term: ptr(r.term), Index: &index, Entries: m.Entries,
	})
	return true
}

// isMajorityWith says whether every quorum certainly has this replica or another member.
func (r *Replica) isMajorityWith(member uint64) bool {
	switch g := &r.group; {
	case len(g.conf.Voters) > 3:
		return false
	case !g.votes(member):
		return false
	case !g.votes(g.self):
		return false
	case len(g.conf.VotersOutgoing) > 0:
		return false
	case r.changeIndex > r.log.Applied():
		return false
	case g.forced:
		return false
	}
	return r.amnesia == nil
}
