package shares

import "cmp"

// A Division says how many bytes the parts of one limit have. They add up to Limit.
type Division struct {
	// Limit is limits.memory, or more if the fixed parts would leave too small a pool.
	Limit int64

	Program, Garbage, Tables, Feeds, Archive, PeerMessages int64
	// The takers of the pool have these fixed parts, too. Queue is that of each bucket.
	Budget, Cache, Connections, Queue int64

	Pool int64
	// Groups is the share of consumer groups.
	Groups int64
	// ReadAhead is the most that consumer groups take of the pool by reading ahead. They can't give that memory back, so
	// they leave enough for any other taker to reach its maximum.
	ReadAhead int64
}

// readAheadMin is the least Division.ReadAhead, as a divisor of limits.memory.
const readAheadMin = 64

// Needs says what the division of a node's memory depends on.
type Needs struct {
	Memory     int64 // limits.memory
	Buckets    int
	HasArchive bool
	Program    int64 // if that is more than ProgramBytes
	Budget     int64 // the least memory budget; 0: its share
}

// Divide divides the memory of a node.
func (w Needs) Divide() Division {
	memory, buckets := max(w.Memory, MemoryMin), w.Buckets
	n := int64(buckets)
	d := Division{
		Program: max(ProgramBytes, w.Program), Garbage: memory / Garbage, PeerMessages: PeerMessageBytes(memory),
		Tables: 2 * n * PerBucket(memory, IndexTables, buckets, IndexTableBytesMin),
		Feeds:  n * PerBucket(memory, Feeds, buckets, FeedBytesMin),
		Budget: cmp.Or(w.Budget, memory/Budget), Cache: memory / Cache, Connections: ConnectionsFixed * ConnectionBytes,
		Queue: PerBucket(memory, QueuesFixed, buckets, QueueCopies*QueueBytesMin), Groups: memory / Groups,
	}
	if w.HasArchive {
		d.Archive = ArchiveBytes(memory)
	}
	fixed := d.Program + d.Garbage + d.Tables + d.Feeds + d.Archive + d.PeerMessages +
		d.Budget + d.Cache + d.Connections + n*d.Queue
	largestTaker := memory / min(Connections, Queues, Subscriptions)
	d.Pool = max(memory-fixed, largestTaker+memory/readAheadMin)
	d.ReadAhead = d.Pool - largestTaker
	d.Limit = fixed + d.Pool
	return d
}

// ArchiveBytes returns the part of the archive. A memory of 0 has no limit.
func ArchiveBytes(memory int64) int64 {
	if memory == 0 {
		return ArchiveMax
	}
	return min(memory/Archive, ArchiveMax)
}
