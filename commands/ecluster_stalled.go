package commands

import (
	"cmp"
	"fmt"

	"sierradb/core/status"
)

// stalledWork has a text for the moves, and one for the compactions of each node, that should advance and do not.
func stalledWork(c *status.Cluster) (texts []string) {
	const see = "see Stalled moves and erasures in docs/operating/troubleshooting.md"
	if len(c.StalledMoves) > 0 {
		texts = append(texts, fmt.Sprintf("the replicas of %s should move, and have made no progress for a minute: %s",
			numbered("bucket", c.StalledMoves), see))
	}
	for node := range c.Nodes {
		var buckets []int
		left := ""
		for b := range c.Nodes[node].Buckets {
			if state := &c.Nodes[node].Buckets[b]; state.CompactionStalled {
				buckets = append(buckets, b)
				left = cmp.Or(left, state.Unswept)
			}
		}
		if len(buckets) > 0 && c.Nodes[node].Condition == status.Up {
			texts = append(texts, fmt.Sprintf("the compaction of %s on node %d has made no progress for a minute%s, so "+
				"erasures do not end: %s", numbered("bucket", buckets), node, inParentheses(left), see))
		}
	}
	return texts
}
