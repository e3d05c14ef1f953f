package event

import (
	"github.com/google/uuid"

	"sierradb/core/route"
)

// New is an event to append.
//
// Deprecated: use [NewEvent].
type New = NewEvent

// Placed is what the store assigned to an event.
//
// Deprecated: use [Assigned].
type Placed = Assigned

// Namespace is the UUID namespace of partition keys that are derived from stream ids.
//
// Deprecated: use [route.Namespace].
var Namespace = route.Namespace

// KeyOf returns the partition key that is derived from a text.
//
// Deprecated: use [route.HomeOf] for streams.
func KeyOf[S ~string | ~[]byte](stream S) uuid.UUID { return route.KeyOf(stream) }

// HashOf returns the 16 bits of a key that select its partition.
//
// Deprecated: use [route.HashOf].
func HashOf(key uuid.UUID) uint16 { return route.HashOf(key) }

// PartitionOf returns the partition of a key among count partitions.
//
// Deprecated: use [route.PartitionOf].
func PartitionOf(key uuid.UUID, count int) PartitionID { return route.PartitionOf(key, count) }

// BucketOf returns the bucket that stores a partition, among count buckets.
//
// Deprecated: use [route.BucketOf].
func BucketOf(p PartitionID, count int) BucketID { return route.BucketOf(p, count) }

// Forget is the released name of [Delete].
//
// Deprecated: use [Delete].
const Forget = Delete

// ProveSwept is the released name of [ProveCompacted].
//
// Deprecated: use [ProveCompacted].
const ProveSwept = ProveCompacted

// ErrDamaged is the released name of [ErrCorrupt].
//
// Deprecated: use [ErrCorrupt].
var ErrDamaged = ErrCorrupt

// Damage is the released name of [CorruptRange.Corruption].
//
// Deprecated: use [CorruptRange.Corruption].
func (r *CorruptRange) Damage() *CorruptionError { return r.Corruption() }
