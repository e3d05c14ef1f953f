package replica

import (
	"sierradb/core/event"
	"sierradb/node/feed"
)

// Log is what a replica needs of its bucket's storage; core/bucket provides
// it. It is used by the replica alone, inside its Step and Flush.
//
// Entries go through four states: appended (written, not durable), synced
// (named by a completed barrier), committed (Raft says so) and applied
// (indexed and visible). Nothing is visible before Apply.
type Log interface {
	// What is applied, and where: reads need the same as subscriptions.
	feed.Log

	// Candidates appends to dst the sequences of p, from one on, whose events a filter may want: at most limit. All
	// wanted events below next are among them. The search takes its work from *lookups, and stops at 0.
	Candidates(
		dst []uint64, p event.PartitionID, f *event.Filter, from uint64, limit int, lookups *int,
	) (found []uint64, next uint64, err error)

	raftLog
	indexLog
	repairLog
	retentionLog
}
