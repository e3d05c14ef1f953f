package commands

import (
	"fmt"
	"slices"

	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/internal/base/wording"
)

// The subcommands of ECLUSTER that change the cluster.

var clusterChanges = map[string]placement.ChangeKind{
	"DRAIN": placement.DrainNode, "UNDRAIN": placement.Undrain, "REMOVE": placement.Remove,
	"FACTOR": placement.SetFactor, "RECOVER": placement.Abandon, "DEMOTE": placement.Demote,
	"UNDEMOTE": placement.Undemote,
}

// parseChange reads the arguments of one.
func parseChange(a *Args, kind placement.ChangeKind) *placement.Change {
	c := &placement.Change{Kind: kind}
	if kind == placement.SetFactor {
		c.Factor = parseFactor(a)
		return c
	}
	// Only RECOVER can do without a node.
	for first := kind != placement.Abandon; first || a.More(); first = false {
		if node := a.Int("node", placement.NodesMax-1); !slices.Contains(c.Nodes, node) {
			c.Nodes = append(c.Nodes, node)
		}
	}
	return c
}

func parseFactor(a *Args) int {
	w, ok := a.nextArg("copies")
	n, isNumber := parseUint(w)
	if ok && (!isNumber || n != 1 && n != 3 && n != 5) {
		a.invalid("copies", "1, 3 or 5", w)
	}
	return int(n)
}

// recoveryLines say what RECOVER has done, and what that has cost.
func recoveryLines(nodes []int, recovered []status.Recovery) (lines []string) {
	if len(nodes) > 0 {
		lines = append(lines, "removed: "+numbered("node", nodes)+"; a machine can join again with an empty directory")
	}
	for _, r := range recovered {
		line := fmt.Sprintf("bucket %d: resumes from the replica on node %d, with %s; ",
			r.Bucket, r.Node, wording.Plural(int(r.Events), "event"))
		if r.Reported > r.Events {
			line += fmt.Sprintf("another node had reported %d, so the loss is at least %d", r.Reported, r.Reported-r.Events)
		} else {
			line += "no node is known to have had more"
		}
		if r.DiffersAt > 0 {
			line += fmt.Sprintf("; other replicas had other events from entry %d on, and those are lost", r.DiffersAt)
		}
		lines = append(lines, line)
	}
	if len(recovered) == 0 {
		return append(lines, "lost: nothing by this command, since each bucket has kept its quorum; what ECLUSTER "+
			"ACCEPT-LOSS has given up stays lost")
	}
	return append(lines, "lost: whatever was acknowledged after these events. Its versions and sequences are assigned "+
		"again, and readers whose position is after these events get WRONGPOS. Deletions among what is lost are undone: "+
		"repeat the latest ETRIM, EERASE and EKEEP")
}
