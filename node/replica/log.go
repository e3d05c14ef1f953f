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
	// ForkBefore returns the last place before p at which the log has parted from an earlier history, or false if there
	// is none: the end of the restored entries, or the place behind one of the entries that forks names. A fork before
	// an accepted loss, or before the entry unrecorded, does not count.
	ForkBefore(p event.Place, forks []uint64, unrecorded uint64) (event.Place, bool, error)

	archive.Log
	// Entry reads an entry from its file.
	Entry(index uint64) (segment.Entry, error)
	// AwaitArchive says that the archive lacks the entries from an index on; with 0 it lacks none.
	AwaitArchive(first uint64)

	raftLog
	indexLog
	repairLog
	retentionLog
}
