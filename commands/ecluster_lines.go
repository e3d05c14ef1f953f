package commands

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// clusterLines describes a cluster for people: a line in all, one for each node and one for each
// bucket. All are printable ASCII.
func clusterLines(c *event.Cluster) []string {
	lines := []string{fmt.Sprintf("nodes up: %d of %d, buckets with a leader: %d of %d, as node %d sees it",
		nodesUp(c), len(c.Nodes), len(c.Leaders)-ledBy(c, -1), len(c.Leaders), c.Node)}
	if slices.ContainsFunc(c.Nodes, func(n event.NodeState) bool { return isOlder(c, &n) }) {
		lines[0] += "; an upgrade is under way"
	}
	for i := range c.Nodes {
		lines = append(lines, nodeLine(c, i))
	}
	for b := range c.Leaders {
		lines = append(lines, bucketLine(c, b))
	}
	return append(lines, adviceLines(c)...)
}

func nodeLine(c *event.Cluster, node int) string {
	n := &c.Nodes[node]
	line := fmt.Sprintf("node %d: ", node)
	switch n.Condition {
	case event.Unheard:
		return line + fmt.Sprintf("not heard since node %d started %s ago",
			c.Node, shortTime(n.Heard)) + inParentheses(n.Reason)
	case event.Up:
		line += fmt.Sprintf("up for %s, leads %d of %d buckets", shortTime(n.Up+n.Heard), ledBy(c, node), len(c.Leaders))
		if n.Reason != "" {
			line += fmt.Sprintf(", but node %d can't reach it", c.Node) + inParentheses(n.Reason)
		}
	default:
		line += fmt.Sprintf("%s, last heard %s ago", n.Condition, shortTime(n.Heard)) + inParentheses(n.Reason)
	}
	if n.Address != "" {
		line += ", clients connect to " + n.Address
	}
	if ahead := c.Ahead(node); ahead > event.ClockOffMax {
		line += ", its clock is " + shortTime(ahead) + " ahead"
	} else if -ahead > event.ClockOffMax {
		line += ", its clock is " + shortTime(-ahead) + " behind"
	}
	if n.Users != "" {
		line += ", users " + n.Users
	} else if c.UsersDiffer() {
		line += ", no users"
	}
	if n.Holes > 0 {
		line += fmt.Sprintf(", damaged places found: %d", n.Holes)
	}
	if line += ", version " + n.Version; isOlder(c, n) {
		line += ", older than others"
	}
	return line
}

// isOlder says whether a node that is known speaks an older version of the protocol between nodes than another one.
func isOlder(c *event.Cluster, n *event.NodeState) bool {
	return n.Condition != event.Unheard && slices.ContainsFunc(c.Nodes, func(o event.NodeState) bool {
		return n.Speaks < o.Speaks
	})
}

func bucketLine(c *event.Cluster, bucket int) string {
	l := &c.Leaders[bucket]
	line := fmt.Sprintf("bucket %d: led by node %d for %s", bucket, l.Leader, shortTime(l.For))
	if l.Leader < 0 {
		line = fmt.Sprintf("bucket %d: no leader for %s", bucket, shortTime(l.For))
	}
	line += inParentheses(l.Reason)
	for node := range c.Nodes {
		if f, _ := behindOf(l, node); f.Behind > 0 {
			line += fmt.Sprintf("; node %d lacks %d entries, %s behind", node, f.Behind, shortTime(f.For))
		}
		if appends, reads := waitsOn(c, bucket, node); max(appends, reads) >= waitsLong {
			line += fmt.Sprintf("; at node %d, appends have waited for %s and reads for %s",
				node, shortTime(appends), shortTime(reads))
		}
		if n := damagedOn(c, bucket, node); n > 0 {
			line += fmt.Sprintf("; node %d has lost events of %d partitions", node, n)
			if len(c.Nodes) > 1 {
				line += ", which others may have"
			}
		}
		switch state := replicaState(c, bucket, node); state {
		case stateOK, stateUnavailable:
		case stateVoteless:
			line += fmt.Sprintf("; node %d has no vote yet", node)
		case stateMending:
			line += fmt.Sprintf("; node %d mends damage", node)
		default:
			line += fmt.Sprintf("; node %d is %s: %s",
				node, strings.ReplaceAll(state, "_", "-"), Coded(c.Nodes[node].Buckets[bucket].Err).line())
		}
	}
	return line
}

func inParentheses(reason string) string {
	if reason == "" {
		return ""
	}
	return " (" + reason + ")"
}

// shortTime formats a time for people: 0.3s, 12s, 3m5s, 26h0m0s.
func shortTime(t actor.Instant) string {
	unit := time.Second
	if t < 10*actor.Second {
		unit = 100 * time.Millisecond
	}
	return time.Duration(t).Round(unit).String()
}
