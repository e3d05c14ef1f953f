package replica

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/event"
)

// Of two voters, each has every committed entry, including any change that gives a learner a vote. So a replica with
// amnesia need not wait for the longer log of a learner, which could never be elected, if the other voter is sure that
// it has no such change.

// toldVoters returns the sets of voters that this replica names to others. One set of two voters says that it has
// every committed entry; if that is not certain, the set is named twice.
func (r *Replica) toldVoters() [][]event.Member {
	sets := r.group.voterSets()
	switch {
	case len(sets[0]) != 2 || len(r.group.conf.VotersOutgoing) > 0:
		return sets
	case r.group.votes(r.group.self) && r.hasAllCommitted():
		return sets[:1]
	case len(sets) == 1:
		return append(sets, sets[0])
	}
	return sets
}

// hasAllCommitted says whether nothing can have been committed without this one of two voters. The earlier voters
// commit until a change is applied, so that is certain only once the log goes on in a later term than its last change.
func (r *Replica) hasAllCommitted() bool {
	changes := r.log.Changes()
	if r.amnesia != nil || !r.log.IsWhole() {
		return false
	}
	changesAreOld := len(changes) == 0 || changes[len(changes)-1].Term < r.logEnd().term
	isChange := func(e *pb.Entry) bool { return e.GetType() != pb.EntryNormal }
	return changesAreOld && !slices.ContainsFunc(r.storage.unapplied, isChange)
}

// isAwaitedLearner says whether an answer is that of a learner whose log this replica waits for, and no voter has.
func (r *Replica) isAwaitedLearner(x endAnswer) bool {
	a := r.amnesia
	isAwaited := x.end == a.lostUpTo && r.isAhead(x)
	isVoterWithSameLog := func(y endAnswer) bool { return y.end == x.end && r.group.votes(y.replica) }
	return isAwaited && r.group.learns(x.replica) && !slices.ContainsFunc(a.answers, isVoterWithSameLog)
}

// partnerAnswer returns the answer of the other one of two voters, if that says so. It returns nil otherwise, and
// if this replica's term or a longer log shows that an operator has forced other voters since.
func (r *Replica) partnerAnswer() *endAnswer {
	g, answers := &r.group, r.amnesia.answers
	isOneOfTwo := len(g.conf.Voters) == 2 && len(g.conf.VotersOutgoing) == 0 && g.votes(g.self)
	if !isOneOfTwo || r.disk.saved.Amnesia >= r.logEnd().term+ForceTerms {
		return nil
	}
	namesPair := func(x endAnswer) bool { return len(x.voters) > 0 && slices.Equal(x.voters[0], g.list(g.conf.Voters)) }
	i := slices.IndexFunc(answers, func(x endAnswer) bool {
		isPartner := x.replica != g.self && g.votes(x.replica)
		hasAllCommitted := !x.unsure && len(x.voters) == 1
		return isPartner && hasAllCommitted && namesPair(x)
	})
	contradicts := func(x endAnswer) bool { return answers[i].end.isBefore(x.end) && !namesPair(x) }
	if i < 0 || slices.ContainsFunc(answers, contradicts) {
		return nil
	}
	return &answers[i]
}
