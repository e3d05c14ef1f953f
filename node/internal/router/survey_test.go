package router

import (
	"testing"

	"sierradb/core/status"
)

// TestLeaderOf: the leader itself knows most, but what it said may be old.
func TestLeaderOf(t *testing.T) {
	view := func(leader int, term uint64) []status.BucketState {
		return []status.BucketState{{Leadership: status.Leadership{Leader: leader, Term: term}}}
	}
	for _, c := range []struct {
		what         string
		own, other   []status.BucketState // of nodes 0 and 1
		condition    status.Condition
		leader, told int // told: which node's word it is
	}{
		{"both agree", view(1, 5), view(1, 5), status.Up, 1, 1},
		{"it was deposed", view(0, 6), view(1, 5), status.Up, 0, 0},
		{"it leads since a moment ago", view(-1, 5), view(1, 6), status.Up, 1, 1},
		{"it is lost", view(-1, 5), view(1, 5), status.Lost, -1, 0},
		{"it does not know yet", view(1, 6), view(0, 5), status.Up, 1, 0},
		{"an election is under way", view(-1, 6), view(1, 5), status.Up, -1, 0},
	} {
		c.own[0].Reason, c.other[0].Reason = "0", "1"
		cluster := &status.Cluster{
			Nodes: []status.NodeState{{Condition: status.Up, Buckets: c.own}, {Condition: c.condition, Buckets: c.other}},
		}
		if l := leaderOf(cluster, 0); l.Leader != c.leader || l.Reason != string(rune('0'+c.told)) {
			t.Errorf("%s: got %+v, want leader %d from node %d", c.what, l, c.leader, c.told)
		}
	}
}
