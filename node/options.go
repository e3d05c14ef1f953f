package node

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"sierradb/commands"
	"sierradb/core"
	"sierradb/core/access"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/journal"
	"sierradb/core/placement"
	"sierradb/node/replica"
)

// Options are the settings of a node. The zero value of each field means its
// default.
type Options struct {
	Buckets     int   // bucket.count: 4; fixed when the directory is made
	Partitions  int   // partition.count: 32; fixed when the directory is made
	SegmentSize int64 // segment.size_bytes: the directory's own, 256 MiB for a new one; another value gives a warning
	JournalSize int64 // journal.size_bytes: 8 MiB, through which the buckets share syncs; negative: there is none
	Existing    bool  // existing: refuse to make a new database

	Nodes    int            // node.count: nodes that the cluster begins with; 0: as many as founded it
	Node     int            // node.index: which of them this is, from 0; fixed when the directory is made
	Founding *core.Founding // what the nodes of a new cluster agreed on; nil: Open finds out, or its directory has it
	Replaces bool           // of Open: the data of this node is lost, so it joins the cluster anew
	Connect  Connect        // of Open: reaches the other nodes; needed if there are any
	// Joinable lets a node that is alone listen for others, with Connect.
	Joinable bool
	// Seeded says that the node was told where others are. Only then it joins a cluster that was started with another
	// number of nodes: else it may have found a stranger on the same machine.
	Seeded bool
	Factor int // replication.factor: 1, 3 or 5 replicas of each bucket in a new cluster; 3
	// RepairAfter is replication.repair_after_ms: after so long a silence, the replicas of a node are made anew; 10 min.
	RepairAfter time.Duration
	// LeaderTimeout is replication.leader_timeout_ms: a leader that is silent for so long is replaced; 400 ms.
	LeaderTimeout time.Duration
	// Zone is node.zone: the replicas of each bucket are spread over the zones once all nodes have one.
	Zone string
	// ClientAddress is where clients connect, for the other nodes to tell.
	ClientAddress string

	// Loops is of Open: how many event loops run the replicas of a cluster and its connections, on Linux; 1.
	Loops int

	// OpenFiles is of Open: about how many segments may be open at the same time, 512. Each bucket keeps a few more
	// open while it writes to them.
	OpenFiles int
	// ReservedFiles is of Open: how many descriptors of the process's limit the database never takes, so that a server
	// can always accept clients.
	ReservedFiles int
	// StartLoops is of Open: how many event loops start before the database opens its files. A loop that starts later,
	// by [DB.Loops], may find only reserved descriptors.
	StartLoops int

	QueueBytes int64         // bucket.queue_bytes: appends waiting for a bucket's disk, 64 MiB; more are refused with BUSY
	Timeout    time.Duration // append.timeout_ms: 10 s from its turn; then the outcome is reported as unknown

	// TransferRate is replication.transfer_bytes_per_second: how fast new replicas here read the files of other nodes.
	TransferRate int64
	// SweepAfter is sweep.days: for so long deleted content may stay in the files; 7 days.
	SweepAfter time.Duration
	SweepRate  int64 // is sweep.bytes_per_second: how fast all buckets together compact segments; 48 MiB
	// ScrubEvery is scrub.days: so often the node reads all its events and indexes again; 30 days. Negative: it reads them
	// only once after a start.
	ScrubEvery time.Duration
	KeepEvery  time.Duration // how often retention policies are applied at least; an hour
	KeepPaused bool          // keep.paused: this node applies none
	// PlainSegments is pack.after_segments plus one, for the segment that is written: so many of the newest segments of
	// each bucket stay plain, and all older ones are compressed. 0: only compaction compresses segments.
	PlainSegments int
	// ClockJump is keep.clock_jump_ms: after a larger jump of the clock, or a longer stop, a node that alone has a bucket
	// pauses retention by age; 24 hours.
	ClockJump time.Duration

	// Archive is backup.to: the node ships the buckets that it leads there; nil: there is no archive.
	Archive         ArchiveStore
	ArchiveInterval time.Duration // backup.interval_ms: how often it does so; 5 s
	ArchiveUndo     time.Duration // backup.undo_days: for so long the archive keeps deleted content; 7 days

	// Memory is what the process may hold, in bytes; 0: there is no limit. It is divided as the manual says of
	// limits.memory, and counts as at least 256 MiB there. Open then sets the limit of the Go runtime, too.
	Memory         int64
	MemoryReserved int64 // of Memory, for the program itself; at least 32 MiB
	MemoryLentMin  int64 // the least that is lent to clients, see [MemoryBudget]; an eighth of Memory
	// MemoryDeletions is the most memory that trimmed streams and erased events may take while they can't move to the
	// disk; 0: there is no limit. From three quarters of it on, no trim may take further memory.
	MemoryDeletions int64

	Session  commands.Options // limits and behaviour of client sessions
	Commands *commands.Set    // the command modules; nil is commands.Builtin()
	Users    *access.Users    // auth.users: who may do what as a client; nil: everybody everything

	Logger *slog.Logger // of Open: corruption, full disks and halted buckets; nil drops it
	Meter  Meter        // of Open; nil: nothing is counted
}

// Meter counts what a node does. It is called by many goroutines, and must not block.
type Meter interface {
	// Served is called for each command that was answered.
	Served(*fact.Served)
	// Synced is called for each sync of a file.
	Synced(took time.Duration)
	// Expired is called each time that a retention policy lets events of a bucket expire.
	Expired()
	// Trimmed is called for what ETRIM or a retention policy has trimmed through this node.
	Trimmed(events uint64)
	// LeaderChanged is called when the node begins to lead a bucket that has other replicas.
	LeaderChanged()
	// Repaired is called when the node has repaired corruption from other replicas.
	Repaired()
	// ArchiveLost is called for each lost object of the archive that the node replaces.
	ArchiveLost()
}

// Defaults and bounds of Options.
const (
	DefaultBuckets         = 4
	DefaultPartitions      = 32
	DefaultSegmentSize     = core.DefaultSegmentSize
	DefaultJournalSize     = 8 << 20
	DefaultOpenFiles       = 512
	DefaultQueueBytes      = 64 << 20
	DefaultTimeout         = 10 * time.Second
	DefaultRepairAfter     = 10 * time.Minute
	DefaultLeaderTimeout   = time.Duration(replica.DefaultLeaderTimeout)
	DefaultCompactionAfter = 7 * 24 * time.Hour
	DefaultCompactionRate  = 48 << 20
	DefaultTransferRate    = 400 << 20
	DefaultScrubEvery      = 30 * 24 * time.Hour
	DefaultKeepEvery       = time.Hour
	DefaultClockJump       = 24 * time.Hour
	DefaultArchiveInterval = 5 * time.Second
	DefaultArchiveUndo     = 7 * 24 * time.Hour

	SegmentSizeMin = 4 << 10
	SegmentSizeMax = 10 << 30
	QueueBytesMax  = 512 << 20
	RepairAfterMin = 5 * time.Second
	ClockJumpMin   = time.Minute

	LeaderTimeoutMin = time.Duration(replica.LeaderTimeoutMin)
	LeaderTimeoutMax = time.Duration(replica.LeaderTimeoutMax)

	ArchiveIntervalMin = 100 * time.Millisecond
	ArchiveIntervalMax = time.Hour
	ArchiveUndoMax     = 3650 * 24 * time.Hour
)

// withDefaults fills in what is zero.
func (o Options) withDefaults() Options {
	if o.Buckets == 0 {
		o.Buckets = DefaultBuckets
	}
	if o.Partitions == 0 {
		o.Partitions = DefaultPartitions
	}
	if o.QueueBytes == 0 {
		o.QueueBytes = DefaultQueueBytes
	}
	if o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	if o.RepairAfter == 0 {
		o.RepairAfter = DefaultRepairAfter
	}
	o.JournalSize, o.ClockJump = cmp.Or(o.JournalSize, DefaultJournalSize), cmp.Or(o.ClockJump, DefaultClockJump)
	o.SweepAfter, o.KeepEvery = cmp.Or(o.SweepAfter, DefaultCompactionAfter), cmp.Or(o.KeepEvery, DefaultKeepEvery)
	o.SweepRate, o.TransferRate = cmp.Or(o.SweepRate, DefaultCompactionRate), cmp.Or(o.TransferRate, DefaultTransferRate)
	o.LeaderTimeout = cmp.Or(o.LeaderTimeout, DefaultLeaderTimeout)
	o.ScrubEvery = cmp.Or(o.ScrubEvery, DefaultScrubEvery)
	o.ArchiveInterval = cmp.Or(o.ArchiveInterval, DefaultArchiveInterval)
	o.ArchiveUndo = cmp.Or(o.ArchiveUndo, DefaultArchiveUndo)
	if o.Commands == nil {
		o.Commands = commands.Builtin()
	}
	o.Session.Budget = o.Memory > 0
	return o
}

// Check says what is wrong with options that were given.
func (o Options) Check() error {
	o = o.withDefaults()
	switch {
	case o.Buckets < 1 || o.Buckets > 1<<16-1:
		return fmt.Errorf("%w: bucket.count must be 1 to 65535, got %d", event.ErrInvalid, o.Buckets)
	case o.Partitions < o.Buckets || o.Partitions > 1<<16-1:
		return fmt.Errorf("%w: partition.count must be at least bucket.count (%d) and at most 65535, got %d",
			event.ErrInvalid, o.Buckets, o.Partitions)
	case o.SegmentSize != 0 && o.SegmentSize < SegmentSizeMin || o.SegmentSize > SegmentSizeMax:
		return fmt.Errorf("%w: segment.size_bytes must be %d to %d, got %d",
			event.ErrInvalid, SegmentSizeMin, int64(SegmentSizeMax), o.SegmentSize)
	case o.JournalSize > 0 && journal.CheckSize(o.JournalSize) != nil:
		return journal.CheckSize(o.JournalSize)
	case o.QueueBytes < 1 || o.QueueBytes > QueueBytesMax:
		return fmt.Errorf("%w: bucket.queue_bytes must be 1 to %d, got %d",
			event.ErrInvalid, int64(QueueBytesMax), o.QueueBytes)
	case o.Factor != 0 && o.Factor != 1 && o.Factor != 3 && o.Factor != 5:
		return fmt.Errorf("%w: replication.factor must be 1, 3 or 5, got %d", event.ErrInvalid, o.Factor)
	case o.RepairAfter < RepairAfterMin:
		return fmt.Errorf("%w: replication.repair_after_ms must be at least %d",
			event.ErrInvalid, RepairAfterMin.Milliseconds())
	case o.LeaderTimeout < LeaderTimeoutMin || o.LeaderTimeout > LeaderTimeoutMax:
		return fmt.Errorf("%w: replication.leader_timeout_ms must be %d to %d, got %s",
			event.ErrInvalid, LeaderTimeoutMin.Milliseconds(), LeaderTimeoutMax.Milliseconds(), o.LeaderTimeout)
	case !placement.IsZone(o.Zone):
		return fmt.Errorf("%w: node.zone must be up to %d letters, digits and ._-, got %q",
			event.ErrInvalid, placement.ZoneMax, o.Zone)
	case o.TransferRate < 0:
		return fmt.Errorf("%w: replication.transfer_bytes_per_second must not be negative", event.ErrInvalid)
	case o.SweepAfter < 0 || o.SweepRate < 0 || o.KeepEvery < 0:
		return fmt.Errorf("%w: sweep.days, sweep.bytes_per_second and KeepEvery must not be negative", event.ErrInvalid)
	case o.PlainSegments < 0:
		return fmt.Errorf("%w: PlainSegments must not be negative", event.ErrInvalid)
	case o.ClockJump < ClockJumpMin:
		return fmt.Errorf("%w: keep.clock_jump_ms must be at least %d", event.ErrInvalid, ClockJumpMin.Milliseconds())
	case o.ArchiveInterval < ArchiveIntervalMin || o.ArchiveInterval > ArchiveIntervalMax:
		return fmt.Errorf("%w: backup.interval_ms must be %d to %d",
			event.ErrInvalid, ArchiveIntervalMin.Milliseconds(), ArchiveIntervalMax.Milliseconds())
	case o.ArchiveUndo < 0 || o.ArchiveUndo > ArchiveUndoMax:
		return fmt.Errorf("%w: backup.undo_days must be 1 to %d", event.ErrInvalid, ArchiveUndoMax/(24*time.Hour))
	case o.Timeout < time.Millisecond:
		return fmt.Errorf("%w: append.timeout_ms must be at least 1", event.ErrInvalid)
	}
	return nil
}
