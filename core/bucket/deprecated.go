package bucket

import (
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// Released programs reach these names through node.Node.Store.

// Holes is the released name of [Bucket.CorruptRanges].
//
// Deprecated: use [Bucket.CorruptRanges].
func (b *Bucket) Holes() []event.CorruptRange { return b.CorruptRanges() }

// Hole is the released name of [Bucket.CorruptRange].
//
// Deprecated: use [Bucket.CorruptRange].
func (b *Bucket) Hole(p event.PartitionID) (corruption error, atEnd bool) { return b.CorruptRange(p) }

// Swept is the released name of [Bucket.Compacted].
//
// Deprecated: use [Bucket.Compacted].
func (b *Bucket) Swept() (through deletion.Mark, why string) { return b.Compacted() }

// IndexDamaged is the released name of [Bucket.IndexCorrupt].
//
// Deprecated: use [Bucket.IndexCorrupt].
func (b *Bucket) IndexDamaged() bool { return b.IndexCorrupt() }
