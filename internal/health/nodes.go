package health

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
)

// This file finds the nodes that cause a fault, and names them as an operator knows them.

// namedMax is how many nodes a text names.
const namedMax = 5

// HostOf returns the host of a node's address, or "" if the node has reported none.
func HostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// NodeName returns a text such as "node 2 (db3)" for a node in a reply to ECLUSTER STATE.
func NodeName(node resp3.Value) string {
	name := fmt.Sprint("node ", NumberIn(node, "node"))
	// Scripts search a verdict for the word "healthy".
	if host := HostOf(TextIn(node, "address")); host != "" && !strings.Contains(host, Healthy) {
		name += " (" + host + ")"
	}
	return name
}

// NameNodes returns the names of some nodes, each once and in the order of their indexes.
func NameNodes(state resp3.Value, indexes []int) string {
	indexes = slices.Compact(slices.Sorted(slices.Values(indexes)))
	var names []string
	for _, index := range indexes[:min(len(indexes), namedMax)] {
		if node, isKnown := nodeIn(state, index); isKnown {
			names = append(names, NodeName(node))
		} else {
			names = append(names, fmt.Sprint("node ", index))
		}
	}
	if len(indexes) > namedMax {
		names = append(names, fmt.Sprintf("and %d more", len(indexes)-namedMax))
	}
	return strings.Join(names, ", ")
}

func withNodes(text, where string, state resp3.Value, indexes []int) string {
	if len(indexes) == 0 {
		return text
	}
	return text + where + NameNodes(state, indexes)
}

func nodeIn(state resp3.Value, index int) (node resp3.Value, isKnown bool) {
	for _, n := range ListIn(state, "nodes") {
		if NumberIn(n, "node") == int64(index) {
			return n, true
		}
	}
	return node, false
}

// leaderOf returns the leader of a bucket, or nothing.
func leaderOf(bucket resp3.Value) []int {
	if leader, said := bucket.Get("leader"); said && !leader.IsNull() {
		return []int{int(leader.Int)}
	}
	return nil
}

// replicasWith reports whether a bucket has a replica with a fault, and on which nodes the cause is. Without a leader
// all replicas are unavailable, which is not the fault of the nodes that are up.
func replicasWith(state, bucket resp3.Value, fault string) (has bool, nodes []int) {
	for _, r := range ListIn(bucket, "replicas") {
		if replicaFault(r) != fault {
			continue
		}
		has = true
		index := int(NumberIn(r, "node"))
		node, _ := nodeIn(state, index)
		if fault != replicaUnavailable || leaderOf(bucket) != nil || !HasText(node, "state", "up") {
			nodes = append(nodes, index)
		}
	}
	return has, nodes
}

var stalledCompaction = regexp.MustCompile(`^the compaction of .*? on node (\d+) `)

// stalledNodes returns the nodes whose compaction is stalled. The reply names them only in its texts.
func stalledNodes(state resp3.Value) (nodes []int) {
	for _, text := range ListIn(state, "stalled") {
		if match := stalledCompaction.FindStringSubmatch(text.Text()); match != nil {
			index, _ := strconv.Atoi(match[1])
			nodes = append(nodes, index)
		}
	}
	return nodes
}
