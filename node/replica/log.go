package replica

import (
	"github.com/google/uuid"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
	"sierradb/node/feed"
	"sierradb/node/internal/upkeep"
	"sierradb/node/replica/internal/cuts"
	"sierradb/node/replica/internal/divergence"
	"sierradb/node/replica/internal/logrepair"
	"sierradb/node/replica/internal/retention"
	"sierradb/node/replica/internal/timekeeping"
	"sierradb/vfs"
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
	// PlaceBefore returns the place behind all that precedes an applied entry.
	PlaceBefore(entry uint64) (event.Place, error)
	// ForkBefore returns the place up to which a reader certainly shares the log, given its refused place p.
	ForkBefore(p event.Place, beforeRestore bool, recoveries []Recovery) (event.Place, error)

	archive.Log
	cuts.Log

	raftLog
	indexLog
	logrepair.Log
	divergence.Log
	upkeep.Log
	formatLog
	retention.Log
	timekeeping.Log
}

// indexLog is the part of a [Log] that finds applied events.
type indexLog interface {
	// Find returns where the event with an id is, in a partition or, with any
	// set, in all of the bucket. With an error it is not found and may be there all the same.
	Find(id uuid.UUID, p event.PartitionID, any bool) (segment.Position, bool, error)
	// LookAhead has to return true before the ids and streams of a transaction are looked up. It returns false if the
	// lookups of this turn are used up. beginsTurn is set for the first call of a turn. A nil transaction frees memory.
	LookAhead(t *event.Transaction, beginsTurn bool) bool
	// DuePositions appends to dst the positions of the next events in the order of their due times.
	DuePositions(dst []segment.Position, s index.DueSearch) ([]segment.Position, index.DueResult, error)
	// UseAttempt lets all lookups read through an attempt, until it is called with nil.
	UseAttempt(a *vfs.Attempt)
	// Moment returns the applied state. UseMoment lets Streams and FirstVersion answer as at such a moment, until it is
	// called with the zero Moment. A stream that had no event yet is then listed with event.NoVersion.
	Moment() deletion.Moment
	UseMoment(m deletion.Moment)
	// Transaction reads the whole transaction that an event at pos belongs to;
	// for telling a retry from a conflict.
	Transaction(pos segment.Position) (segment.Stored, error)

	// IsGivenUp says whether a frame that can't be read is among the entries whose loss an operator has accepted.
	IsGivenUp(pos segment.Position) bool
	// AwaitsRebuild says whether some requests fail until a file is rebuilt from the log.
	AwaitsRebuild() bool
	// NeedTerms says whether a search of some sequences was long because an index file lacks its terms. If so, the log
	// awaits the rebuild of that file.
	NeedTerms(p event.PartitionID, from, before uint64) bool
	// IndexBytes estimates the memory that the index takes.
	IndexBytes() int64
	// OldIndexFiles returns how many index files wait to be rebuilt in the format that the store allows.
	OldIndexFiles() int
	// Finish prepares for an orderly end, so that the next start has little to read.
	Finish() error
}

// formatLog is the part of a [Log] that tells its format, and how far deletions have left its files.
type formatLog interface {
	// Format is that of the store.
	Format() segment.StoreFormat
	// LastTick is a tick that no transaction of the log exceeds, unless corruption hides it.
	LastTick() int64
	// DeletionBytes estimates the memory that the deletions take.
	DeletionBytes() int64

	// Hurried is where the last record stands that asks for a compaction at once.
	Hurried() deletion.Mark
	// Compacted says up to where all deletions are out of the files, and what is left.
	Compacted() (through deletion.Mark, why string)
}
