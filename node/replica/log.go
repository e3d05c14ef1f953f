package replica

import (
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/archive"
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
	// ForkBefore returns the place up to which a reader certainly shares the log, given its refused place p.
	ForkBefore(p event.Place, beforeRestore bool, recoveries []Recovery) (event.Place, error)

	archive.Log
	// Entry reads an entry from its file.
	Entry(index uint64) (segment.Entry, error)
	// AwaitArchive says that the archive lacks the entries from an index on; with 0 it lacks none.
	AwaitArchive(first uint64)

	raftLog
	indexLog
	repairLog
	compareLog
	scrubLog
	retentionLog
}
