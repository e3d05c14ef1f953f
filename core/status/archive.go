package status

import "sierradb/core/actor"

// ArchiveState says how the archive is doing, as a node has last heard from the leader of bucket 0.
type ArchiveState struct {
	Directory string // in the target; "" while it is unknown
	// Age is how long ago the latest moment was of which the archive is known to have everything. Until a node knows of
	// one, it counts from its own start.
	Age actor.Instant
	Err string // why new events don't arrive, why the archive is broken, or who its rival is; otherwise ""

	Condition ArchiveCondition
	Warnings  map[ArchiveWarning]string // the cause of each that holds
	// The logs have Entries entries together, of which the archive has Shipped.
	Shipped, Entries uint64

	// Others are the directories with other histories of this store, or with the store before a restore. This
	// cluster does not change them, so they may have deleted content. Another one may still be writing them.
	Others []string
	Proofs []ArchiveProof // by bucket; nil while they are unknown

	// Location and OtherLocations are Directory and Others as whole paths or URLs, which the tools take. They are empty
	// if the object store does not name its target.
	Location       string
	OtherLocations []string

	Interval, Undo actor.Instant // backup.interval_ms and backup.undo_days of the node that says so
}

// ShippedRatio returns the share of the logs' entries that the archive has.
func (s *ArchiveState) ShippedRatio() float64 {
	return min(float64(s.Shipped)/float64(max(s.Entries, 1)), 1)
}

// ArchiveCondition says whether the archive can be restored now. The manual calls it the state of the archive. It is ""
// while a leader runs a release that does not report it.
type ArchiveCondition string

// The conditions.
const (
	ArchiveOK      ArchiveCondition = "ok"      // the last point can be restored
	ArchiveFilling ArchiveCondition = "filling" // there is no point yet
	ArchiveUnknown ArchiveCondition = "unknown" // the objects have not been checked
	ArchiveRival   ArchiveCondition = "rival"   // another running server writes an archive of this store
	ArchiveBroken  ArchiveCondition = "broken"  // the last point or one of its pieces is missing, or can't be read
)

// ArchiveConditions returns all of them, from the best to the worst.
func ArchiveConditions() []ArchiveCondition {
	return []ArchiveCondition{ArchiveOK, ArchiveFilling, ArchiveUnknown, ArchiveRival, ArchiveBroken}
}

// ArchiveWarning is a kind of problem that stops neither new events nor a restore.
type ArchiveWarning string

// The warnings.
const (
	ArchiveLocked   ArchiveWarning = "locked"   // the target refuses deletions
	ArchiveUpkeep   ArchiveWarning = "upkeep"   // listing, joining, purging or deleting fails
	ArchiveLost     ArchiveWarning = "lost"     // objects had to be written again
	ArchiveVersions ArchiveWarning = "versions" // the target keeps old versions of deleted objects
	ArchiveSide     ArchiveWarning = "side"     // another directory was written after this one began, and is silent now
	ArchiveExpiry   ArchiveWarning = "expiry"   // a lifecycle rule of the target will delete objects
)

// ArchiveWarnings returns all of them, in the order that they have in the peer protocol.
func ArchiveWarnings() []ArchiveWarning {
	return []ArchiveWarning{ArchiveLocked, ArchiveUpkeep, ArchiveLost, ArchiveVersions, ArchiveSide, ArchiveExpiry}
}

// ArchiveProof says which deletions of a bucket have reached the archive.
type ArchiveProof struct {
	Term   uint64      // of the leader that says so
	Clean  uint64      // a mark: the last point has the records up to there, and no object has what they have deleted
	Why    ArchiveWait // what keeps Clean from reaching the end of the log
	Purged uint64      // the mark up to which the purge records in the last point reach

	// Erased and ErasedWhy are Clean and Why for the erasures alone. A leader of protocol version 7 says neither.
	Erased    uint64
	ErasedWhy ArchiveWait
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

	// The following reasons concern old versions of objects, and are given from format 8 on.
	ArchiveVersionsUnchecked // they have not been listed yet
	ArchiveVersionsUnlisted  // their listing fails
	ArchiveVersionsKept      // some may have the content
	ArchiveVersionsPruned    // a deleted archive of the store has some
)
