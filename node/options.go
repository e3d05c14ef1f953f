package node

import (
	"log/slog"
	"time"

	"sierradb/commands"
	"sierradb/core"
	"sierradb/core/access"
	"sierradb/core/event"
)

// Options are the settings of a node. The zero value of each field means its
// default.
type Options struct {
	Buckets     int   // bucket.count: 4; fixed when the directory is made
	Partitions  int   // partition.count: 32; fixed when the directory is made
	SegmentSize int64 // segment.size_bytes: the directory's own, 256 MiB for a new one; another value gives a warning
	Existing    bool  // existing: refuse to make a new database

	Nodes    int            // node.count: nodes of the cluster, each of which holds everything; 0: as many as founded it
	Node     int            // node.index: which of them this is, from 0; fixed when the directory is made
	Founding *core.Founding // what the nodes of a new cluster agreed on; nil: Open finds out, or its directory has it
	Replaces bool           // of Open: the data of this node is lost, so it joins the cluster anew
	Connect  Connect        // of Open: reaches the other nodes; needed if there are any
	// ClientAddress is where clients connect, for the other nodes to tell.
	ClientAddress string

	// OpenFiles is of Open: about how many segments may be open at the same time, 512. Each bucket keeps a few more
	// open while it writes to them.
	OpenFiles int

	QueueBytes int64         // bucket.queue_bytes: appends waiting for a bucket's disk, 64 MiB; more are refused with BUSY
	Timeout    time.Duration // append.timeout_ms: 10 s; then the outcome is reported as unknown

	// Memory is what the process may hold, in bytes; 0: there is no limit. What is left after
	// MemoryReserved, the indexes and three times the queues of appends is lent to clients, but at
	// least MemoryLentMin. See [MemoryBudget]. Open then sets the limit of the Go runtime, too.
	Memory         int64
	MemoryReserved int64 // for anything else, such as connections
	MemoryLentMin  int64 // 64 MiB

	Session  commands.Options // limits and behaviour of client sessions
	Commands *commands.Set    // the command modules; nil is commands.Builtin()
	Users    *access.Users    // auth.users: who may do what as a client; nil: everybody everything

	Logger *slog.Logger // of Open: damage, full disks and halted buckets; nil drops it
	Meter  Meter        // of Open; nil: nothing is counted
}

// Meter counts what a node does. It is called by many goroutines, and must not block.
type Meter interface {
	Served(*event.Served)
	Synced(took time.Duration)
}

// Defaults and bounds of Options.
const (
	DefaultBuckets     = 4
	DefaultPartitions  = 32
	DefaultSegmentSize = core.DefaultSegmentSize
	DefaultOpenFiles   = 512
	DefaultQueueBytes  = 64 << 20
	DefaultTimeout     = 10 * time.Second
	DefaultLentMin     = 64 << 20

	SegmentSizeMin = 4 << 10
	SegmentSizeMax = 10 << 30
	QueueBytesMax  = 512 << 20
)
