package replica

import (
	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/archive"
	"sierradb/node/feed"
	"sierradb/node/internal/upkeep"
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

	raftLog
	indexLog
	repairLog
	compareLog
	upkeep.Log
	retentionLog
}

// indexLog is the part of a [Log] that finds applied events.
type indexLog interface {
	// SortStreams prepares Streams, in steps of n streams, and returns true once that is done.
	SortStreams(n int) bool
	// Streams appends to dst the next streams behind one whose ids begin with prefix, in order: at most
	// limit. It leaves out most of those that have no event left. SortStreams must have returned true, with
	// nothing applied since.
	Streams(dst []event.StreamEnd, prefix string, after event.StreamKey, limit int) ([]event.StreamEnd, error)
	// AllStreams does the same with those of the bucket's own partition. It may leave out the streams that have no event
	// behind the entry since.
	AllStreams(
		dst []event.StreamEnd, prefix string, after event.StreamKey, limit int, since uint64,
	) ([]event.StreamEnd, error)
	// Find returns where the event with an id is, in a partition or, with any
	// set, in all of the bucket. With an error it is not found and may be there all the same.
	Find(id uuid.UUID, p event.PartitionID, any bool) (segment.Position, bool, error)
	// LookAhead has to return true before the ids and streams of a transaction are looked up. It returns false if the
	// lookups of this turn are used up. beginsTurn is set for the first call of a turn. A nil transaction frees memory.
	LookAhead(t *event.Transaction, beginsTurn bool) bool
	// Transaction reads the whole transaction that an event at pos belongs to;
	// for telling a retry from a conflict.
	Transaction(pos segment.Position) (segment.Stored, error)

	// IndexBytes estimates the memory that the index takes.
	IndexBytes() int64
	// OldIndexFiles returns how many index files wait to be rebuilt in the format that the store allows.
	OldIndexFiles() int
	// Finish prepares for an orderly end, so that the next start has little to read.
	Finish() error
}
