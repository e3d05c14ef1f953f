// Package fact has the facts that actors report to [actor.Hooks.Observe], from which come the log, the metrics and the
// checks of the simulator. A fact is always passed as a pointer, and what it points to is valid only during the call.
package fact

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
)

// Applied reports that an entry of a bucket's log became visible, either live or when recovery
// indexed it.
type Applied struct {
	Bucket event.BucketID
	Index  uint64
	Term   uint64
	Kind   uint8 // segment.EntryKind
	Data   []byte
}

// Reading reports how much of a bucket's log a start has read, now and then: it has to read a lot.
type Reading struct {
	Bucket event.BucketID
	Bytes  int64
}

// IndexUpgraded reports that an index file of an older format was rebuilt, and how many such files are left.
type IndexUpgraded struct {
	Bucket event.BucketID
	Left   int
}

// Skipped reports that recovery begins behind an entry that the index files have: all entries up to it are visible.
type Skipped struct {
	Bucket event.BucketID
	Last   uint64
}

// EntriesLost reports that recovery stepped over corrupt entries of a bucket's log. The next one
// that is applied is Last+1.
type EntriesLost struct {
	Bucket      event.BucketID
	First, Last uint64
}

// Repairing reports that a node reads a corrupt bucket, to repair it from the other nodes.
type Repairing struct {
	Bucket event.BucketID
	Bytes  int64 // that were read so far
}

// Repaired reports that some corruption of a bucket is gone, or why it is not.
type Repaired struct {
	Bucket event.BucketID
	What   string
	Failed bool // the corruption is still there
}

// Reopened reports that a bucket is recovered once more: what was applied before is applied again.
type Reopened struct {
	Bucket  event.BucketID
	Changed bool // since its files were repaired
}

// ReplicaMade reports that a node begins an empty replica of a bucket.
type ReplicaMade struct {
	Bucket event.BucketID
}

// ReplicaDropped reports that a node has deleted its replica of a bucket, which the bucket's leader does without.
type ReplicaDropped struct {
	Bucket event.BucketID
	Err    error // why files are left
}

// Parked reports that a group has given up events, of which Last is the latest.
type Parked struct {
	Group  string
	Events int
	Last   event.Dealt
}

// ReplicaFailed reports that a replica of a bucket can't be made. It is tried again.
type ReplicaFailed struct {
	Bucket event.BucketID
	Err    error
}

// Forced reports that a replica goes on alone, since a majority of its bucket is gone for good.
type Forced struct {
	Bucket event.BucketID
	Last   uint64 // entry of its log: what was committed behind it is lost
}

// Regrouped reports that a replica has applied a change of members.
type Regrouped struct {
	Bucket  event.BucketID
	Index   uint64 // of the entry
	Voters  []event.Member
	Leaving []event.Member // voters before a change that is not complete
	Others  []event.Member // members without a vote
}

// Remapped reports that a node goes by a new map.
type Remapped struct {
	Before, Map *placement.Map // Before is nil for the first one
	Node        int            // the index of this node
}

// MapUnsaved reports that a node can't store a new map. It tries again.
type MapUnsaved struct {
	Err error
}

// Leading reports that a replica has begun to lead its bucket.
type Leading struct {
	Bucket event.BucketID
	Term   uint64
	First  uint64 // index of the first entry of the term
	Reason string // why the leader changed, "" for a replica that is alone
}

// Forming reports for whom a new cluster waits.
type Forming struct {
	Missing []int    // nodes that have not been heard
	Refused []string // nodes that can't take part, and why
	// Replacing says that the cluster exists, and that this node takes the place of one that has lost its disk.
	Replacing bool
}

// Amnesia reports that a replica may have lost the last entries that it had confirmed to others, or that
// this is over.
type Amnesia struct {
	Bucket     event.BucketID
	Precaution bool // nothing shows a loss: the machine has restarted without an orderly stop
	Over       bool
	Known      bool // if Over: the replica has all entries that were committed. Else nobody could tell
	Unmarked   bool // with Precaution: the files don't say how the node has stopped, as after a release before 0.2.0
}

// Waiting reports that buckets have no leader because this node may have lost acknowledged events of them, and waits
// for nodes that can tell.
type Waiting struct {
	Buckets []int
	Reason  string // names those nodes
}

// LossAccepted reports that an operator has ended that wait for a bucket.
type LossAccepted struct {
	Bucket  event.BucketID
	Reason  string // of the wait
	Mending bool   // the bucket is under repair, and its replica is not running yet
}

// Halted reports that a replica stopped for the rest of this process (rule S5).
type Halted struct {
	Bucket   event.BucketID
	Reason   string
	Replaced bool // another node has its place: no start will help
}

// Leaderless reports that requests for some buckets have waited for a leader for a while, or that all buckets have
// one again.
type Leaderless struct {
	Buckets int    // 0: it is over
	Reason  string // why the last leader of one of them is gone, "" if this is not known
}

// ClockOff reports that the clock of another node differs from that of this one, or that it does not any more.
type ClockOff struct {
	Node  int
	Ahead actor.Instant // of this one's, negative if it is behind
	Over  bool
}

// Joined reports that this node, which had no vote in some buckets, has all events and votes in each now.
type Joined struct{}

// NodeReplaced reports that another node took the place of one that this node knew.
type NodeReplaced struct {
	Node int // index of both in the cluster
}

// Shortage reports that a bucket ran out of disk space or of file descriptors, or that it has
// enough again.
type Shortage struct {
	Bucket event.BucketID
	Err    error // what there is too little of; nil: it is over
	Alone  bool  // no other node has the bucket
}

// MemoryShort reports that sessions wait for memory, or that none has waited for a while.
type MemoryShort struct {
	status.MemoryState
	Over bool
}

// MemoryNeeded reports how much memory the process may need, in bytes: what it holds anyway, and
// what it may lend to sessions.
type MemoryNeeded struct {
	Bytes   int64
	Limit   int64 // the setting; Bytes is never less
	Indexes int64 // the part of Bytes that indexes and deletions take
	// DeletionsNeed is 0, unless no further stream is trimmed until the setting is above it.
	DeletionsNeed int64
}

// Unreadable reports that stored bytes could not be read or failed their checksum.
type Unreadable struct {
	Err error
}

// CompactionFailed reports that deleted events could not be taken out of a file. It is tried again.
type CompactionFailed struct {
	Bucket event.BucketID
	Err    error
}

// GroupChanged reports that a user has made, updated, replayed or dropped a group.
type GroupChanged struct {
	User, Command, Group string
	What                 string
}

// DeletionRecorded reports that a user has deleted something, or has set a retention policy.
type DeletionRecorded struct {
	User, Command string
	Stream        string // or the prefix of a policy
	What          string
	Committed     int64 // see [event.Deletion.Committed]
}

// MadeFinal reports that a user has sent EDELETED with BACKUP, after which no restore undoes the trims and expiries
// up to a position.
type MadeFinal struct{ Position string }

// StreamTrimmed reports that a client of this node has trimmed a stream.
type StreamTrimmed struct {
	Events uint64 // that the stream has lost
}

// RuleApplied reports what a retention policy has trimmed in a bucket in one round, or until it was changed or the
// leader was. Events that expire by a prefix are not counted here: see [Expired] and [Compacted].
type RuleApplied struct {
	Bucket          event.BucketID
	Rule            event.Rule
	Streams, Events uint64
	Committed       int64 // the commit time of the first of these trims
}

// Compacted reports that the content of deleted events of clients has left a segment of this node.
type Compacted struct {
	Bucket  event.BucketID
	Segment uint64
	Events  uint64
}

// Scrubbed reports the end of a round of the scrub that has read all files of a bucket on this node.
type Scrubbed struct{ Bucket event.BucketID }

// FormatRaised reports that the data directory has got a format which older releases can't open.
type FormatRaised struct{ Format int }
