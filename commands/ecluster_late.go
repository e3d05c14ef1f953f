package commands

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/status"
)

// stateAge returns the age of the oldest state that a survey has of the node's own buckets; 0: all have answered.
func stateAge(buckets []status.BucketState) (age actor.Instant) {
	for i := range buckets {
		age = max(age, buckets[i].Age)
	}
	return age
}

// lateLines say which buckets of the answering node are shown as they were.
func lateLines(c *status.Cluster) (lines []string) {
	own := c.Nodes[c.Node].Buckets
	var busy, hung []int
	for b := range own {
		if own[b].Hung > 0 {
			hung = append(hung, b)
		} else if own[b].Age > 0 {
			busy = append(busy, b)
		}
	}
	if len(hung) > 0 {
		lines = append(lines, fmt.Sprintf("stalled: node %d has done no work in %s for 5s or more: its disk may hang",
			c.Node, numbered("bucket", hung)))
	}
	if len(busy) > 0 {
		lines = append(lines, fmt.Sprintf("note: node %d is slow to answer for %s, whose state here is up to %ds old: "+
			"see A slow store in docs/operating/troubleshooting.md",
			c.Node, numbered("bucket", busy), 1+stateAge(own)/actor.Second))
	}
	return lines
}
