package event

import "sierradb/core/actor"

// ArchiveState says how the archive is doing, as a node has last heard from the leader of bucket 0.
type ArchiveState struct {
	Directory string // in the target; "" while it is unknown
	// Age is how long ago the latest moment was of which the archive is known to have everything. Until a node knows of
	// one, it counts from its own start.
	Age actor.Instant
	Err string // why the archive does not work now, or ""
	// Others are the directories with other histories of this store, or with the store before a restore. This
	// cluster does not change them, so they may have deleted content. Another one may still be writing them.
	Others []string
	Proofs []ArchiveProof // by bucket; nil while they are unknown

	Interval, Undo actor.Instant // backup.interval_ms and backup.undo_days of the node that says so
}

// ArchiveProof says which deletions of a bucket have reached the archive.
type ArchiveProof struct {
	Term   uint64      // of the leader that says so
	Clean  uint64      // a mark: the last point has the records up to there, and no object has what they have deleted
	Why    ArchiveWait // what keeps Clean from reaching the end of the log
	Purged uint64      // the mark up to which the purge records in the last point reach
}

// ArchiveWait is why the archive may still have deleted content.
type ArchiveWait uint8

// The reasons.
const (
	ArchiveUnsettled  ArchiveWait = iota // an object of an earlier leader, or of a failed request, may still appear
	ArchiveBehind                        // the last point ends there
	ArchiveKeeps                         // the content is kept for an undo
	ArchivePurging                       // the content is being removed
	ArchiveLogCorrupt                    // the leader's log has a corrupt range, which may hide records
)
