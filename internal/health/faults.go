package health

import (
	"slices"
	"time"

	"sierradb/commands/resp3"
	"sierradb/core/status"
)

// This file says which parts of a reply to ECLUSTER STATE are well.

const (
	// BehindMax is how far a replica may be behind in a cluster that is settled.
	BehindMax = time.Second
	staleMax  = 10 * time.Second // how far it may be behind at all
	// UnservedMax is how long clients may wait, since a change of leaders takes less.
	UnservedMax = 5 * time.Second
)

// NumberIn returns a field of a map, or 0.
func NumberIn(v resp3.Value, field string) int64 {
	got, _ := v.Get(field)
	return got.Int
}

// TextIn returns a field of a map, or "".
func TextIn(v resp3.Value, field string) string {
	got, _ := v.Get(field)
	return got.Text()
}

// ListIn returns the elements of a field of a map, or none.
func ListIn(v resp3.Value, field string) []resp3.Value {
	got, _ := v.Get(field)
	return got.Elems
}

// IsStalled reports whether a move or a compaction is due, and makes no progress.
func IsStalled(state resp3.Value) bool { return len(ListIn(state, "stalled")) > 0 }

// IsAtRisk reports whether a cluster that serves has a fault which no procedure may wait for, because its remedy can be
// a restart or a new node. For example, while backup.to is being set, the archive fails until the last node has it.
func IsAtRisk(state resp3.Value) bool {
	return ArchiveFails(state) || IsStalled(state) || BucketsLackingReplicas(state) > 0 || LacksNodes(state) ||
		HasStaleUsers(state)
}

// HasStaleUsers reports whether some node may still accept a password or a right that the operator has revoked.
func HasStaleUsers(state resp3.Value) bool {
	return slices.ContainsFunc(ListIn(state, "nodes"), hasRejectedUsers) || usersDiffer(state)
}

func hasRejectedUsers(node resp3.Value) bool { return NumberIn(node, "users_rejected") == 1 }

// usersDiffer reports whether the nodes that are up have different users.
func usersDiffer(state resp3.Value) bool {
	var digests []string
	for _, node := range ListIn(state, "nodes") {
		if HasText(node, "state", "up") {
			digests = append(digests, TextIn(node, "users"))
		}
	}
	return len(slices.Compact(digests)) > 1
}

// All reports whether something is true of each element of a list.
func All(v resp3.Value, list string, well func(resp3.Value) bool) bool {
	return !slices.ContainsFunc(ListIn(v, list), func(e resp3.Value) bool { return !well(e) })
}

// IsRecent reports whether all replicas have what was committed a moment ago, and are where they should be.
func IsRecent(state resp3.Value) bool {
	return NumberIn(state, "settled") == 1 && All(state, "buckets", func(b resp3.Value) bool {
		return All(b, "replicas", func(r resp3.Value) bool {
			entries, _ := r.Get("entries_behind")
			return !entries.IsNull() && (entries.Int == 0 || NumberIn(r, "behind_ms") < BehindMax.Milliseconds())
		})
	})
}

// IsWhole reports whether all nodes are up or drained, and serve all buckets without loss.
func IsWhole(state resp3.Value) bool {
	return All(state, "nodes", isNodeWhole) && All(state, "buckets", func(b resp3.Value) bool {
		return HasText(b, "state", "ok") && TrustsClock(b) && All(b, "replicas", IsReplicaWhole)
	})
}

func isNodeWhole(node resp3.Value) bool { return len(NodeFaults(node)) == 0 }

// NodeFaults returns what is wrong with a node, in the words of the verdict.
func NodeFaults(node resp3.Value) (faults []string) {
	for _, f := range nodeFaults {
		if f.has(node) {
			faults = append(faults, f.what)
		}
	}
	return faults
}

// A nodeFault is one thing that can be wrong with a node, with its words in the verdict.
type nodeFault struct {
	what string
	has  func(node resp3.Value) bool
}

var nodeFaults = []nodeFault{
	{"down or unreachable", func(n resp3.Value) bool { return !HasText(n, "state", "up") && !IsDrained(n) }},
	{"with corruption", hasCorruptRanges},
	{"with clients that wait or have just failed", func(n resp3.Value) bool { return !ServesClients(n) }},
	{"with a rejected certificate", func(n resp3.Value) bool { return NumberIn(n, "certificate_rejected") == 1 }},
	{"in contact with another copy of the store", func(n resp3.Value) bool { return !HasText(n, "copy_at", "") }},
	{"called by the members of another store", func(n resp3.Value) bool { return !HasText(n, "other_store_at", "") }},
}

// IsReplicaWhole reports whether a replica has none of the faults below.
func IsReplicaWhole(replica resp3.Value) bool { return replicaFault(replica) == "" }

// The faults of a replica, in the words of the verdict.
const (
	replicaUnavailable = "with an unavailable replica"
	replicaCorrupt     = "with a replica that is corrupt, is being repaired or differs"
	ReplicaFailed      = "with a replica that can't write to its disk"
	replicaVoteless    = "with a replica that does not vote yet"
	replicaSlow        = "with a replica that is far behind or keeps clients waiting"
)

// replicaFault returns "" for a replica that works and has all events. A replica that no majority counts on may lag.
func replicaFault(replica resp3.Value) string {
	switch TextIn(replica, "state") {
	case "filling", "leaving", "standby":
		return ""
	case "damaged", "mending", "diverged", "disputed":
		return replicaCorrupt
	case "full", "read_only":
		return ReplicaFailed
	case "voteless":
		return replicaVoteless
	case "ok":
		if NumberIn(replica, "partitions_damaged") > 0 {
			return replicaCorrupt
		}
		if Exceeds(replica, "behind_ms", staleMax) || !ServesClients(replica) {
			return replicaSlow
		}
		return ""
	}
	return replicaUnavailable
}

// ServesClients reports whether no client of a node or a replica has waited for long.
func ServesClients(v resp3.Value) bool {
	return !Exceeds(v, "appends_wait_ms", UnservedMax) && !Exceeds(v, "reads_wait_ms", UnservedMax)
}

// HasText reports whether a field of a map is a given text. A field that is missing or null is "".
func HasText(v resp3.Value, field, want string) bool { return TextIn(v, field) == want }

// ArchiveFails reports whether the node has an archive that does not work, or may not be restorable.
func ArchiveFails(state resp3.Value) bool {
	condition, hasError := ArchiveOf(state)
	return hasError || condition != "" && condition != status.ArchiveOK
}

// ArchiveOf returns what a node says about its archive. A node without an archive names no condition.
func ArchiveOf(state resp3.Value) (_ status.ArchiveCondition, hasError bool) {
	backup, _ := state.Get("backup")
	failure, said := backup.Get("error")
	return status.ArchiveCondition(TextIn(backup, "state")), said && !failure.IsNull()
}

// TrustsClock reports whether the leader of a bucket knows the time.
func TrustsClock(bucket resp3.Value) bool { return HasText(bucket, "clock", "ok") }

// IsDrained reports whether nothing counts on a node any more, so that it need not be up.
func IsDrained(node resp3.Value) bool { return HasText(node, "role", "drained") }

// hasCorruptRanges reports whether a node says that it has found corruption. It only knows that of itself.
func hasCorruptRanges(node resp3.Value) bool {
	corruptRanges, ok := node.Get("holes")
	return ok && !corruptRanges.IsNull() && corruptRanges.Int > 0
}

// Exceeds reports whether a time that is known is longer than most.
func Exceeds(v resp3.Value, field string, most time.Duration) bool {
	got, ok := v.Get(field)
	return ok && !got.IsNull() && time.Duration(got.Int)*time.Millisecond > most
}
