package replica

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/event"
)

// Of two voters, each has every committed entry, including any change that gives a learner a vote. So a replica with
// amnesia need not wait for the longer log of a learner, which could never be elected, if the other voter is sure that
// it has no such change.

// toldVoters returns the sets of voters that this replica names to others. One set of two voters says that its log has
// no later change; if that is not certain, the set is named twice.
func (r *Replica) toldVoters() [][]event.Member {
	sets := r.group.voterSets()
	isChange := func(e *pb.Entry) bool { return e.GetType() != pb.EntryNormal }
	switch {
	case len(sets[0]) != 2 || len(r.group.conf.VotersOutgoing) > 0:
		return sets
	case r.amnesia == nil && r.log.IsWhole() && !slices.ContainsFunc(r.storage.unapplied, isChange):
		return sets[:1]
	case len(sets) == 1:
		return append(sets, sets[0])
	}
	return sets
}

// partnerAnswer returns the answer of the other one of two voters, if that says so and no longer log names other
// voters, as it would after an operator has forced them. Otherwise it returns nil.
func (r *Replica) partnerAnswer() *endAnswer {
	g, answers := &r.group, r.amnesia.answers
	if len(g.conf.Voters) != 2 || len(g.conf.VotersOutgoing) > 0 || !g.votes(g.self) {
		return nil
	}
	namesPair := func(x endAnswer) bool { return len(x.voters) > 0 && slices.Equal(x.voters[0], g.list(g.conf.Voters)) }
	i := slices.IndexFunc(answers, func(x endAnswer) bool {
		return x.replica != g.self && g.votes(x.replica) && !x.unsure && len(x.voters) == 1 && namesPair(x)
	})
	contradicts := func(x endAnswer) bool { return answers[i].end.isBefore(x.end) && !namesPair(x) }
	if i < 0 || slices.ContainsFunc(answers, contradicts) {
		return nil
	}
	return &answers[i]
}
