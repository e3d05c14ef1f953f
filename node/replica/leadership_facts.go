package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"sierradb/node/replica/internal/leadership"
)

// leadershipFacts implements [leadership.Facts].
type leadershipFacts struct{ host }

func (f leadershipFacts) Status() leadership.Status {
	r, g := f.r, &f.r.group
	return leadership.Status{
		Self: g.self, Leader: r.leader, IsLeader: r.isLeader, Term: r.term, LastIndex: r.lastIndex,
		Voters: g.conf.Voters, Outgoing: g.conf.VotersOutgoing, IsAlone: g.alone(), MayHaveOthers: g.mayHaveOthers(),
	}
}

func (f leadershipFacts) Health() leadership.Health {
	r := f.r
	return leadership.Health{
		IsShort:        r.disk.full || r.disk.shortage != nil,
		IsCorrupt:      r.storage.unreadable > 0 || r.hasCorruptRange || r.log.AwaitsRebuild(),
		MayLackEntries: r.amnesia != nil || r.group.mayHaveOthers(),
		SyncHangs:      r.disk.syncHangs(),
		HasDiverged:    r.divergence.HasDiverged(),
	}
}

func (f leadershipFacts) LogEnd() leadership.LogEnd {
	end := f.r.logEnd()
	return leadership.LogEnd{Term: end.term, Index: end.index}
}

func (f leadershipFacts) MayLead() bool { return f.r.halted == "" && f.r.mayVote(f.r.logEnd()) }

func (f leadershipFacts) SavesVote() bool {
	r := f.r
	return r.leader == 0 && r.disk.saved.Term < r.term && !r.disk.full
}

func (f leadershipFacts) PreferredLeader() uint64 { return f.r.preferredLeader() }

func (f leadershipFacts) IsDemoted(member uint64) bool {
	node, ok := f.r.group.nodeOf(member)
	return ok && f.r.o.Map.IsDemoted(int(node))
}

func (f leadershipFacts) IsMoving() bool { return !f.r.shouldVote(f.r.o.Node) }

func (f leadershipFacts) TicksSinceStarved(member uint64) int {
	node, _ := f.r.group.nodeOf(member)
	return f.r.o.Table.TicksSinceStarved(node)
}

func (f leadershipFacts) Followers(dst []leadership.Follower) []leadership.Follower {
	f.r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		isOtherVoter := id != f.r.group.self && !p.IsLearner
		if isOtherVoter && p.RecentActive && p.State == tracker.StateReplicate {
			dst = append(dst, leadership.Follower{ID: id, Match: p.Match})
		}
	})
	return dst
}

func (f leadershipFacts) HasCaughtUp(member uint64) bool { return f.r.hasCaughtUp(member, false) }

func (f leadershipFacts) IsHandingOver() bool { return f.r.raft.BasicStatus().LeadTransferee != 0 }
