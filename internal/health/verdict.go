// Package health judges the replies in which a node describes its cluster. The tool status and the console both use it,
// so that they always agree.
//
// Scripts restart nodes by the exit code of status, and wait for its success before they go on. So the verdict passes
// over what no restart cures, and what would keep such a script waiting for ever: a stuck consumer, a wrong clock that
// the other nodes outvote, and a placement that can't survive the loss of a zone.
//
// A fault must not block its own remedy, which may be to add or restart a node. So there are two questions. Plain
// status asks whether it is safe to rely on the cluster. With --wait, and in the procedures of "sierradb cluster", it
// asks whether the next node may be restarted, added or removed, and passes over the faults of [IsAtRisk].
package health

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/internal/base/wording"
)

// The grades of a [Verdict].
const (
	Healthy    = "healthy"
	NotSettled = "not settled"
	Degraded   = "degraded"
)

// A Verdict sums up the state of a cluster.
type Verdict struct {
	Grade   string
	Reasons []string // none if it is Healthy
}

// String has the word "healthy" for no other grade, so that scripts can search for it.
func (v Verdict) String() string {
	if len(v.Reasons) == 0 {
		return v.Grade
	}
	return v.Grade + ": " + strings.Join(v.Reasons, "; ")
}

// Judge returns the verdict on a reply to ECLUSTER STATE, and on further faults that the caller has found.
func Judge(state resp3.Value, moreFaults []string) Verdict {
	if len(moreFaults) > 0 || !IsWhole(state) || ArchiveFails(state) || IsStalled(state) || HasStaleUsers(state) {
		return Verdict{Degraded, append(faultsOf(state), moreFaults...)}
	}
	var reasons []string
	if lacking := BucketsLackingReplicas(state); lacking > 0 {
		reasons = append(reasons, fmt.Sprintf("all buckets serve, but %d of them still wait for replicas", lacking))
	}
	if LacksNodes(state) {
		reasons = append(reasons, describeLackingNodes(state))
	} else if waiting := ListIn(state, "waiting"); len(waiting) > 0 {
		reasons = append(reasons, waiting[0].Text())
	}
	if len(reasons) > 0 {
		return Verdict{NotSettled, reasons}
	}
	return Verdict{Grade: Healthy}
}

// ReplicasFor returns how many replicas each bucket gets. Four nodes keep three, since a fourth adds no safety.
func ReplicasFor(factor, nodes int) int {
	if nodes == 4 {
		nodes = 3
	}
	return min(factor, nodes)
}

// countStaying counts the nodes that may keep replicas.
func countStaying(state resp3.Value) int {
	isLeaving := func(node resp3.Value) bool { return IsDrained(node) || HasText(node, "role", "draining") }
	return len(slices.DeleteFunc(slices.Clone(ListIn(state, "nodes")), isLeaving))
}

// LacksNodes reports whether a cluster has fewer nodes than its replication factor, so that it acknowledges appends
// with fewer copies than it should. A single server has the factor 1.
func LacksNodes(state resp3.Value) bool { return countStaying(state) < int(NumberIn(state, "factor")) }

func describeLackingNodes(state resp3.Value) string {
	nodes, fitting := countStaying(state), 1
	if nodes >= 3 {
		fitting = 3
	}
	return fmt.Sprintf("the replication factor is %d, but the cluster has only %s: add nodes, or send ECLUSTER FACTOR %d "+
		"to keep only %s of each bucket", NumberIn(state, "factor"), wording.Plural(nodes, "node"), fitting,
		wording.Plural(fitting, "replica"))
}

// BucketsLackingReplicas counts the buckets that have fewer replicas than the replication factor and the nodes allow.
// It ignores the field "settled", which is also true while the moves of these replicas are blocked.
func BucketsLackingReplicas(state resp3.Value) (count int) {
	wanted := ReplicasFor(int(NumberIn(state, "factor")), countStaying(state))
	// A replica without a vote can't stand in for one that fails. Only the second of two is meant to have none.
	isSpare := func(r resp3.Value) bool {
		condition := TextIn(r, "state")
		return condition == "filling" || condition == "leaving" || condition == "standby" && wanted != 2
	}
	for _, bucket := range ListIn(state, "buckets") {
		if len(slices.DeleteFunc(slices.Clone(ListIn(bucket, "replicas")), isSpare)) < wanted {
			count++
		}
	}
	return count
}

// faultsOf sums up what is wrong in a reply to ECLUSTER STATE, and on which nodes. The other lines have the details.
func faultsOf(state resp3.Value) (faults []string) {
	// count takes a function that returns whether an element has the fault, and the nodes that cause it.
	count := func(list, what, where string, find func(resp3.Value) (bool, []int)) {
		elements, _ := state.Get(list)
		faulty, causes := 0, []int(nil)
		for _, e := range elements.Elems {
			if has, nodes := find(e); has {
				faulty++
				causes = append(causes, nodes...)
			}
		}
		if faulty > 0 {
			text := fmt.Sprintf("%d of %d %s %s", faulty, len(elements.Elems), list, what)
			faults = append(faults, withNodes(text, where, state, causes))
		}
	}
	count("buckets", "out of service for appends", ", led by ", func(b resp3.Value) (bool, []int) {
		return !HasText(b, "state", "ok"), leaderOf(b)
	})
	for _, fault := range nodeFaults {
		count("nodes", fault.what, ": ", func(n resp3.Value) (bool, []int) {
			return fault.has(n), []int{int(NumberIn(n, "node"))}
		})
	}
	count("nodes", "with a rejected users file", ": ", func(n resp3.Value) (bool, []int) {
		return hasRejectedUsers(n), []int{int(NumberIn(n, "node"))}
	})
	if usersDiffer(state) {
		faults = append(faults, "the nodes have different users")
	}
	for _, fault := range []string{replicaUnavailable, replicaCorrupt, ReplicaFailed, replicaVoteless, replicaSlow} {
		count("buckets", fault, ", on ", func(b resp3.Value) (bool, []int) { return replicasWith(state, b, fault) })
	}
	count("buckets", "without a trusted clock", ", led by ", func(b resp3.Value) (bool, []int) {
		return !TrustsClock(b), leaderOf(b)
	})
	if IsStalled(state) {
		faults = append(faults, withNodes("work is stalled", ", on ", state, stalledNodes(state)))
	}
	if ArchiveFails(state) {
		faults = append(faults, "the archive fails, or is not known to be restorable")
	}
	return faults
}
