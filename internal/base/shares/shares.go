// Package shares says how a node divides limits.memory: into fixed parts, and a [Pool] for all that clients can
// multiply. docs/internals/memory.md explains both, and a test compares that page with this file.
package shares

// The fixed parts, as divisors of limits.memory: 8 is an eighth.
const (
	// Garbage is for what the Go runtime has not collected yet.
	Garbage = 8
	// Budget is the least memory budget. Half of it may go to [Fetched].
	Budget = 8
	// QueuesFixed is the part of [Queues] that is always there.
	QueuesFixed = 16
	// Feeds is for the latest events, and for the file locations of the next events of subscribers that lag.
	Feeds = 32
	// IndexTables is for the index entries of the newest events. While those are written to files, the next entries take
	// as much again.
	IndexTables = 32
	// Cache is the least size of the cache for the blocks of index files.
	Cache = 32
	// Archive is for the pieces on their way to the archive, and for the records of a purge.
	Archive = 8
	// PeerMessages is for the messages of other nodes that wait for an actor.
	PeerMessages = 32
)

// The most that each taker of the pool may have, as divisors of limits.memory. Their sum exceeds the pool.
const (
	// Connections is for the connections of clients, at [ConnectionBytes] each.
	Connections = 4
	// Queues is for the appends that wait for the disk, of which each is in memory [QueueCopies] times.
	Queues = 4
	// Subscriptions is for the state of all subscriptions.
	Subscriptions = 4
	// Fetched is for the events that subscriptions and paged reads have fetched from other nodes.
	Fetched = 16
	// Groups is for the events that consumer groups read ahead.
	Groups = 8
	// Deletions is for trimmed streams and erased events.
	Deletions = 3
)

// ErasureReserve is the part of the share of deletions that trims must leave to erasures, as a divisor. The law may
// demand an erasure, so a retention policy must not crowd it out.
const ErasureReserve = 4

// The least that each bucket gets of a share, in bytes.
const (
	QueueBytesMin      = 64 << 10
	FeedBytesMin       = 512 << 10
	IndexTableBytesMin = 1 << 20 // smaller tables would make too many files
)

const (
	// MemoryMin is the least that limits.memory can be set to.
	MemoryMin = 256 << 20
	// ArchiveMax is the most that the share of the archive has, however much memory there is.
	ArchiveMax = 128 << 20
	// PeerMessagesMax is the most that the share of messages has, however much memory there is.
	PeerMessagesMax = 64 << 20
	// ProgramBytes is what the program takes without events and clients, with its caches for segments.
	ProgramBytes = 32 << 20
	// ConnectionsFixed is how many connections a node accepts however full the pool is.
	ConnectionsFixed = 64
	// ConnectionBytes is what each connection takes, whatever its client does, beside what it borrows from the memory
	// budget.
	ConnectionBytes = 64 << 10
	// QueueCopies is how often an append is in memory while a replica has it: in the batch, in Raft's copy and in the
	// buffer for the disk. What the client sent is lent to its session.
	QueueCopies = 3
)

// PerBucket returns what each bucket gets of a share of memory, and no less than least.
func PerBucket(memory, share int64, buckets int, least int64) int64 {
	return max(memory/share/int64(buckets), least)
}

// QueueBytes returns the most bytes of appends in the queue of one bucket.
func QueueBytes(memory int64, buckets int) int64 {
	return PerBucket(memory, Queues*QueueCopies, buckets, QueueBytesMin)
}

// PeerMessageBytes returns the share of the messages of other nodes. A memory of 0 has no limit.
func PeerMessageBytes(memory int64) int64 {
	if memory == 0 {
		return PeerMessagesMax
	}
	return min(max(memory/PeerMessages, 1), PeerMessagesMax)
}
