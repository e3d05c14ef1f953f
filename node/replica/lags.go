package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"sierradb/core/actor"
	"sierradb/core/status"
)

// lags is what a leader knows about how far its followers are behind.
type lags struct {
	list  []lag
	spare []lag // memory for the next list
}

// lag measures how far a follower is behind. When it has stored the entry mark, which was
// committed at markAt, all that was committed until then has arrived there.
type lag struct {
	id     uint64 // of the follower
	match  uint64 // last entry that it has stored, as far as the leader knows
	since  actor.Instant
	mark   uint64
	markAt actor.Instant
}

func (l *lags) reset() { l.list = l.list[:0] }

func (l *lags) indexOf(member uint64) int {
	return slices.IndexFunc(l.list, func(g lag) bool { return g.id == member })
}

// measure is called with every tick of a leader.
func (l *lags) measure(now actor.Instant, node *raft.RawNode, commit uint64) {
	l.spare = l.spare[:0]
	node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		g := lag{id: id, since: now, mark: commit, markAt: now}
		if i := l.indexOf(id); i >= 0 {
			g = l.list[i]
		}
		g.match = p.Match
		if g.match >= g.mark {
			g.since = g.markAt
			g.mark = commit
			g.markAt = now
		}
		l.spare = append(l.spare, g)
	})
	l.list, l.spare = l.spare, l.list
}

// followers lists the lags for a survey, by node.
func (l *lags) followers(now actor.Instant, members *group, commit uint64) []status.Follower {
	var out []status.Follower
	// Of two replicas on a node, the later one takes the place of the other.
	for _, m := range slices.Backward(members.nodes) {
		i := l.indexOf(m.ID)
		isListed := slices.ContainsFunc(out, func(f status.Follower) bool { return f.Node == int(m.Node) })
		if i < 0 || m.ID == members.self || isListed {
			continue
		}
		g, f := &l.list[i], status.Follower{Node: int(m.Node)}
		if g.match < commit {
			f.Behind = int64(commit - g.match)
			f.For = now - g.since
			if g.match == 0 {
				f.Behind = -1 // it has not answered this leader yet
			}
		}
		out = append(out, f)
	}
	slices.SortFunc(out, func(a, b status.Follower) int { return a.Node - b.Node })
	return out
}
