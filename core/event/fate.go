package event

import (
	"fmt"

	"github.com/google/uuid"
)

// Fate says what deletions have made of an event. A higher one includes the lower ones.
type Fate uint8

// The fates.
const (
	Kept    Fate = iota // it is as it was appended
	Erased              // it keeps its place in its stream, without its content
	Trimmed             // readers pass over it
)

// ErasedName is the name of an event that has lost its content.
const ErasedName = "$erased"

// Meet takes from an event what a fate takes. Its ids, its stream and its numbers stay.
func (ev *Event) Meet(f Fate) {
	if f > ev.Fate {
		ev.Fate = f
		ev.Name = ErasedName
		ev.Timestamp = 0
		ev.Metadata = nil
		ev.Payload = nil
		ev.Tags = ""
		ev.Due = 0
	}
}

// TrimmedScope asks a read of partitions to report a trimmed event that it passes over. Such an event counts if its
// stream id has one of the prefixes of the read's filter, unless it is erased or a snapshot. The zero value asks for
// nothing.
type TrimmedScope struct {
	IsAsked bool
	HasKey  bool // only the streams with the partition key Key count
	Key     uuid.UUID
}

// Each bucket has a partition of its own, in which the store keeps what it has to remember itself, as events. Its
// number is the count of the clients' partitions, and so says nothing of its bucket.

// WithOwn returns how many partitions a bucket tells apart, in a store with so many for clients.
func WithOwn(partitions int) int { return min(partitions+1, 1<<16) }

// IsOwn says whether p is the own partition of buckets.
func IsOwn(p PartitionID, partitions int) bool { return int(p) == partitions }

// OwnPartition returns that partition, unless no number is left for it.
func OwnPartition(partitions int) (PartitionID, error) {
	if WithOwn(partitions) == partitions {
		return 0, fmt.Errorf("%w: deletions and groups need a partition.count below %d", ErrInvalid, partitions)
	}
	return PartitionID(partitions), nil
}

// LatestPrefix begins the ids of streams in the own partition of which only the last event is kept, or in the
// case of the batches with the progress of groups, the last few.
const LatestPrefix = "latest/"
