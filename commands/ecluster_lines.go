package commands

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/internal/base/wording"
)

// clusterLines describes a cluster for people: a line in all, one for each node and one for each
// bucket. All are printable ASCII.
func clusterLines(c *status.Cluster) []string {
	lines := []string{fmt.Sprintf("nodes up: %d of %d, buckets with a leader: %d of %d, as node %d sees it",
		nodesUp(c), c.Size(), len(c.Leaders)-ledBy(c, -1), len(c.Leaders), c.Node)}
	if format := c.Format(); format > 0 {
		lines[0] += fmt.Sprint("; store format ", format)
	}
	if slices.ContainsFunc(c.Nodes, func(n status.NodeState) bool { return isOlder(c, &n) }) {
		lines[0] += "; an upgrade is in progress"
	}
	outlook := c.Outlook()
	if c.Map.Known() {
		lines = append(lines, replicasLine(c, &outlook))
	}
	for i := range c.Nodes {
		if !c.Nodes[i].Gone {
			lines = append(lines, nodeLine(c, i, &outlook))
		}
	}
	for b := range c.Leaders {
		lines = append(lines, bucketLine(c, b))
	}
	for _, text := range outlook.Waiting {
		lines = append(lines, "waiting: "+text)
	}
	for _, text := range stalledWork(c) {
		lines = append(lines, "stalled: "+text)
	}
	lines = append(lines, lateLines(c)...)
	return slices.Concat(lines, archiveLines(c.Archive), formatLines(c), oldIndexLines(c), adviceLines(c, &outlook),
		zoneAdvice(c))
}

// oldIndexLines say which nodes still rebuild their index after an upgrade.
func oldIndexLines(c *status.Cluster) []string {
	var nodes []int
	files := 0
	for i := range c.Nodes {
		before := files
		for b := range c.Nodes[i].Buckets {
			files += c.Nodes[i].Buckets[b].OldIndexFiles
		}
		if files > before {
			nodes = append(nodes, i)
		}
	}
	if files == 0 {
		return nil
	}
	return []string{fmt.Sprintf("note: %s of an older format left to rebuild, on %s; such files take memory outside "+
		"limits.memory", wording.Plural(files, "index file"), numbered("node", nodes))}
}

// formatLines say that the store has an older format. That is no advice, since an operator may want to keep the way
// back to the previous release.
func formatLines(c *status.Cluster) []string {
	if format := c.Format(); format == 0 || format >= event.FormatNewest {
		return nil
	}
	return []string{fmt.Sprintf("note: when all nodes and all clients are upgraded, send ECLUSTER UPGRADE to begin "+
		"format %d; earlier releases can't open the store afterwards", event.FormatNewest)}
}

func replicasLine(c *status.Cluster, outlook *status.Outlook) string {
	line := fmt.Sprintf("replication factor: %d; ", c.Map.Factor)
	if c.Map.Factor == 1 {
		line = "replication factor: 1, so a lost disk loses events; "
	}
	var moving []int
	for b := range c.Leaders {
		isReplaced := func(node int) bool { return replicaState(c, b, node) == stateVoteless } // after replace-node
		if slices.Contains(outlook.Moving, b) || slices.ContainsFunc(c.Holders(b), isReplaced) {
			moving = append(moving, b)
		}
	}
	switch {
	case len(moving) > 0:
		line += "the replicas of " + numbered("bucket", moving) + " are not in place yet"
	case !outlook.Settled:
		line += "some replicas are about to move, or are not known to be in place"
	default:
		line += "no replicas are moving"
	}
	if outlook.Remaining > 0 {
		line += fmt.Sprintf("; moves not yet started: about %d", outlook.Remaining)
	}
	return line
}

// roleText says what a node has in a cluster with a map.
func roleText(c *status.Cluster, node int, outlook *status.Outlook) string {
	if !c.Map.Known() {
		return ""
	}
	replicas, bytes := replicasOn(c, node)
	text := ", has no replicas"
	if replicas > 0 {
		text = fmt.Sprintf(", has %s (%s)", wording.Plural(replicas, "replica"), wording.Size(bytes))
	}
	if role := c.Role(node, outlook); role != placement.Active.String() {
		text += ", " + role
	}
	if c.Map.IsDemoted(node) {
		text += ", demoted"
	}
	return text
}

func nodeLine(c *status.Cluster, node int, outlook *status.Outlook) string {
	n := &c.Nodes[node]
	line := fmt.Sprintf("node %d: ", node)
	switch n.Condition {
	case status.Unheard:
		return line + fmt.Sprintf("no contact since node %d started %s ago",
			c.Node, shortTime(n.Heard)) + inParentheses(n.Reason) + zoneText(c, node) + roleText(c, node, outlook)
	case status.Up:
		line += fmt.Sprintf("up for %s, leads %d of %d buckets", shortTime(n.Up+n.Heard), ledBy(c, node), len(c.Leaders))
		if n.Reason != "" {
			line += fmt.Sprintf(", but node %d can't reach it", c.Node) + inParentheses(n.Reason)
		}
	case status.Lost:
		line += fmt.Sprintf("unreachable, last contact %s ago", shortTime(n.Heard)) + inParentheses(n.Reason)
	default:
		line += fmt.Sprintf("%s, last contact %s ago", n.Condition, shortTime(n.Heard)) + inParentheses(n.Reason)
	}
	line += zoneText(c, node) + roleText(c, node, outlook)
	if n.Condition == status.Up && n.Free > 0 {
		line += ", " + wording.Size(n.Free) + " free"
	}
	if n.Address != "" {
		line += ", clients connect to " + n.Address
	}
	if ahead := c.Ahead(node); ahead > status.ClockOffMax {
		line += ", its clock is " + shortTime(ahead) + " ahead"
	} else if -ahead > status.ClockOffMax {
		line += ", its clock is " + shortTime(-ahead) + " behind"
	}
	if n.Users != "" {
		line += ", users " + n.Users
	} else if c.UsersDiffer() {
		line += ", no users"
	}
	if n.Holes > 0 {
		line += fmt.Sprintf(", corrupt ranges found: %d", n.Holes)
	}
	line += ", version " + n.Version
	if isOlder(c, n) {
		line += ", older than others"
	}
	return line
}

// isOlder says whether a node that is known speaks an older version of the protocol between nodes than another one.
func isOlder(c *status.Cluster, n *status.NodeState) bool {
	return n.Condition != status.Unheard && slices.ContainsFunc(c.Nodes, func(o status.NodeState) bool {
		return n.Speaks < o.Speaks
	})
}

func bucketLine(c *status.Cluster, bucket int) string {
	l := &c.Leaders[bucket]
	line := fmt.Sprintf("bucket %d: led by node %d for %s", bucket, l.Leader, shortTime(l.For))
	if l.Leader < 0 {
		line = fmt.Sprintf("bucket %d: no leader for %s", bucket, shortTime(l.For))
	}
	line += inParentheses(l.Reason) + placeText(c, bucket)
	for node := range c.Nodes {
		if f, _ := behindOf(l, node); f.Behind > 0 && c.CountsOn(bucket, node) {
			line += fmt.Sprintf("; node %d lacks %d entries, %s behind", node, f.Behind, shortTime(f.For))
		}
		if appends, reads := waitsOn(c, bucket, node); max(appends, reads) >= waitsLong {
			line += fmt.Sprintf("; at node %d, appends have waited for %s and reads for %s",
				node, shortTime(appends), shortTime(reads))
		}
		if !c.Holds(bucket, node) {
			continue
		}
		if n := corruptOn(c, bucket, node); n > 0 {
			line += fmt.Sprintf("; node %d has lost events of %d partitions", node, n)
			if len(c.Holders(bucket)) > 1 {
				line += ", which others may have"
			}
		}
		switch state := replicaState(c, bucket, node); state {
		case stateOK, stateUnavailable:
		case stateFilling:
			if move := moveOf(c, bucket); move.Why == placement.NoMove || move.To != node {
				line += fmt.Sprintf("; node %d is a learner and is catching up", node) + progressText(c, bucket, node)
			}
		case stateStandby:
			line += fmt.Sprintf("; node %d is a learner and has caught up", node)
		case stateLeaving:
			line += fmt.Sprintf("; node %d is giving up its replica", node)
		case stateVoteless:
			line += fmt.Sprintf("; node %d has no vote yet", node)
			if c.Nodes[node].Buckets[bucket].Absent {
				line += ", and is copying files" + progressText(c, bucket, node)
			}
		case stateDiverged:
			line += fmt.Sprintf("; node %d has diverged from the majority at entry %d", node, differsOn(c, bucket, node))
		case stateDisputed:
			line += fmt.Sprintf("; node %d differs from another voter at entry %d, and no majority agrees",
				node, differsOn(c, bucket, node))
		case stateRepairing:
			line += fmt.Sprintf("; node %d is repairing corruption", node)
		default:
			line += fmt.Sprintf("; node %d is %s: %s",
				node, strings.ReplaceAll(state, "_", "-"), clienttext.ErrorLine(Coded(c.Nodes[node].Buckets[bucket].Err)))
		}
	}
	return line
}

// moveReasons say for people why a replica moves.
var moveReasons = [...]string{
	placement.Balance:  "to balance the replicas",
	placement.Drain:    "which is draining",
	placement.Loss:     "which is unreachable",
	placement.Crowding: "whose zone has too many",
}

// placeText says which nodes a bucket is assigned to, and what moves.
func placeText(c *status.Cluster, bucket int) string {
	if !c.Map.Known() {
		return ""
	}
	text := ", assigned to " + numbered("node", slices.Sorted(slices.Values(c.Map.Buckets[bucket].Homes)))
	move := moveOf(c, bucket)
	switch move.Why {
	case placement.NoMove:
		return text
	case placement.Shortage:
		text += fmt.Sprintf("; node %d gets an additional replica", move.To)
	default:
		text += fmt.Sprintf("; node %d takes over the replica of node %d, %s", move.To, move.From, moveReasons[move.Why])
	}
	return text + progressText(c, bucket, move.To)
}

func progressText(c *status.Cluster, bucket, node int) string {
	done, all := c.Progress(bucket, node)
	return fmt.Sprintf(": %s of %s", wording.Size(done), wording.Size(all))
}

// numbered names things by their numbers: "node 3", "nodes 3, 4".
func numbered(noun string, numbers []int) string {
	if len(numbers) > 1 {
		noun += "s"
	}
	return noun + " " + placement.List(numbers)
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
