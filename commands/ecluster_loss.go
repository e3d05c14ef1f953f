package commands

import (
	"fmt"

	"sierradb/core/status"
)

// Buckets that wait for a node which may have the only copy of acknowledged events, and ECLUSTER ACCEPT-LOSS.

// waitingNodes returns the nodes that are up, and have buckets that are Waiting.
func waitingNodes(c *status.Cluster) (nodes []int) {
	for i := range c.Nodes {
		if buckets, _ := status.WaitingBuckets(c.Nodes[i].Buckets); len(buckets) > 0 && c.Nodes[i].Condition == status.Up {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// waitingOn is 1 if a bucket is Waiting on a node, else 0.
func waitingOn(c *status.Cluster, bucket, node int) int64 {
	if n := &c.Nodes[node]; n.Condition == status.Up && len(n.Buckets) > 0 && n.Buckets[bucket].Waiting {
		return 1
	}
	return 0
}

// waitLines are the advice for each of them.
func waitLines(c *status.Cluster) (lines []string) {
	for _, i := range waitingNodes(c) {
		buckets, reason := status.WaitingBuckets(c.Nodes[i].Buckets)
		lines = append(lines, fmt.Sprintf("advice: no leader can be elected for %s, because %s. Start any node that is "+
			"down, or fix its network. Only if neither a node nor a backup can bring the events back, ECLUSTER ACCEPT-LOSS "+
			"on node %d%s resumes without them: see A bucket waits for a node in docs/operating/failures.md",
			numbered("bucket", buckets), reason, i, inParentheses(c.Nodes[i].Address)))
	}
	return lines
}

// replyAccepted answers ECLUSTER ACCEPT-LOSS. The node's own buckets in c are as they were just before.
func replyAccepted(call *Call, c *status.Cluster) {
	var lines []string
	for _, b := range c.Nodes[c.Node].Buckets {
		if b.Waiting {
			lines = append(lines, fmt.Sprintf("bucket %d: no longer waits (%s)", b.Bucket, b.Reason))
		}
	}
	var elsewhere []string
	for _, i := range waitingNodes(c) {
		if i != c.Node {
			elsewhere = append(elsewhere, fmt.Sprintf("node %d%s waits: ECLUSTER ACCEPT-LOSS has to be sent there",
				i, inParentheses(c.Nodes[i].Address)))
		}
	}
	switch {
	case len(lines) > 0:
		lines = append(lines, "acknowledged events may be lost, their versions may be given to other events, and deletions "+
			"may be undone: repeat recent ETRIM, EERASE and EKEEP",
			"if the absent node comes back with such events, its replicas of these buckets stop, and the node has to be "+
				"replaced")
		replyLines(call, append(lines, elsewhere...))
	case len(elsewhere) > 0:
		call.Failed(Errorf(InvalidArg, "nothing was done, since no bucket waits on this node; %s", elsewhere[0]))
	default:
		call.Failed(Errorf(InvalidArg, "nothing was done, since no bucket waits for another node: see ECLUSTER"))
	}
}
