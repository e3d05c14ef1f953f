package tools

import (
	"slices"
	"time"

	"sierradb/client"
	"sierradb/core/event"
)

// This file says which parts of a reply to ECLUSTER STATE are well.

// all reports whether something is true of each element of a list.
func all(v client.Value, list string, well func(client.Value) bool) bool {
	elements, _ := v.Get(list)
	return !slices.ContainsFunc(elements.Elems, func(e client.Value) bool { return !well(e) })
}

// isRecent reports whether all replicas have what was committed a moment ago, and are where they should be. Older
// nodes don't say the latter, and move nothing.
func isRecent(state client.Value) bool {
	settled, said := state.Get("settled")
	return (!said || settled.Int == 1) && all(state, "buckets", func(b client.Value) bool {
		return all(b, "replicas", func(r client.Value) bool {
			entries, _ := r.Get("entries_behind")
			behind, _ := r.Get("behind_ms")
			return !entries.IsNull() && (entries.Int == 0 || time.Duration(behind.Int)*time.Millisecond < behindMax)
		})
	})
}

// isWhole reports whether all nodes are up or drained, and serve all buckets without loss.
func isWhole(state client.Value) bool {
	return all(state, "nodes", isNodeWhole) && all(state, "buckets", func(b client.Value) bool {
		return hasText(b, "state", "ok") && trustsClock(b) && all(b, "replicas", isReplicaWhole)
	})
}

func isNodeWhole(node client.Value) bool {
	return !slices.ContainsFunc(nodeFaults, func(f nodeFault) bool { return f.has(node) })
}

// A nodeFault is one thing that can be wrong with a node, with its words in the verdict.
type nodeFault struct {
	what string
	has  func(node client.Value) bool
}

var nodeFaults = []nodeFault{
	{"down or unreachable", func(n client.Value) bool { return !hasText(n, "state", "up") && !isDrained(n) }},
	{"with corruption", hasCorruptRanges},
	{"with clients that wait", func(n client.Value) bool { return !servesClients(n) }},
	{"with a rejected certificate", func(n client.Value) bool { return numberIn(n, "certificate_rejected") == 1 }},
	{"in contact with another copy of the store", func(n client.Value) bool { return !hasText(n, "copy_at", "") }},
	{"called by the members of another store", func(n client.Value) bool { return !hasText(n, "other_store_at", "") }},
}

func isReplicaWhole(replica client.Value) bool { return replicaFault(replica) == "" }

// The faults of a replica, in the words of the verdict.
const (
	replicaUnavailable = "with an unavailable replica"
	replicaCorrupt     = "with a replica that is corrupt, is being repaired or differs"
	replicaFailed      = "with a replica that can't write"
	replicaVoteless    = "with a replica that does not vote yet"
	replicaSlow        = "with a replica that is far behind or keeps clients waiting"
)

// replicaFault returns "" for a replica that works and has all events. A replica that no majority counts on may lag.
func replicaFault(replica client.Value) string {
	state, _ := replica.Get("state")
	switch state.Text() {
	case "filling", "leaving", "standby":
		return ""
	case "damaged", "mending", "diverged", "disputed":
		return replicaCorrupt
	case "full", "read_only":
		return replicaFailed
	case "voteless":
		return replicaVoteless
	case "ok":
		if numberIn(replica, "partitions_damaged") > 0 {
			return replicaCorrupt
		}
		if exceeds(replica, "behind_ms", staleMax) || !servesClients(replica) {
			return replicaSlow
		}
		return ""
	}
	return replicaUnavailable
}

// servesClients reports whether no client of a node or a replica has waited for long.
func servesClients(v client.Value) bool {
	return !exceeds(v, "appends_wait_ms", unservedMax) && !exceeds(v, "reads_wait_ms", unservedMax)
}

func hasText(v client.Value, field, want string) bool {
	got, _ := v.Get(field)
	return got.Text() == want
}

// archiveFails reports whether the node has an archive that does not work, or may not be restorable.
func archiveFails(state client.Value) bool {
	condition, hasError := archiveOf(state)
	return hasError || condition != "" && condition != event.ArchiveOK
}

// archiveOf returns what a node says about its archive. Older nodes name no condition.
func archiveOf(state client.Value) (_ event.ArchiveCondition, hasError bool) {
	backup, _ := state.Get("backup")
	failure, said := backup.Get("error")
	condition, _ := backup.Get("state")
	return event.ArchiveCondition(condition.Text()), said && !failure.IsNull()
}

// trustsClock reports whether the leader of a bucket knows the time. Older nodes don't say that.
func trustsClock(bucket client.Value) bool {
	clock, said := bucket.Get("clock")
	return !said || clock.Text() == "ok"
}

// isDrained reports whether nothing counts on a node any more, so that it need not be up.
func isDrained(node client.Value) bool {
	role, _ := node.Get("role")
	return role.Text() == "drained"
}

// hasCorruptRanges reports whether a node says that it has found corruption. It only knows that of itself.
func hasCorruptRanges(node client.Value) bool {
	corruptRanges, ok := node.Get("holes")
	return ok && !corruptRanges.IsNull() && corruptRanges.Int > 0
}

// exceeds reports whether a time that is known is longer than most. Older nodes don't tell all.
func exceeds(v client.Value, field string, most time.Duration) bool {
	got, ok := v.Get(field)
	return ok && !got.IsNull() && time.Duration(got.Int)*time.Millisecond > most
}
