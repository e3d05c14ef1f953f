package node

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/vfs"
)

// Ended tells a session that its client has closed its side.
//
// Deprecated: use [DB.InputClosed].
func (db *DB) Ended(id actor.ID) { db.InputClosed(id) }

// filesOf returns FilesOf, or what Others says instead.
func (s *Startup) filesOf(self int) func(node int) vfs.FS {
	if s.FilesOf != nil || len(s.Others) == 0 {
		return s.FilesOf
	}
	others := slices.Insert(slices.Clone(s.Others), min(self, len(s.Others)), nil)
	return func(node int) vfs.FS {
		if node >= len(others) {
			return nil
		}
		return others[node]
	}
}

// DefaultSweepAfter is the released name of [DefaultCompactionAfter].
//
// Deprecated: use [DefaultCompactionAfter].
const DefaultSweepAfter = DefaultCompactionAfter

// DefaultSweepRate is the released name of [DefaultCompactionRate].
//
// Deprecated: use [DefaultCompactionRate].
const DefaultSweepRate = DefaultCompactionRate

// Damaged is the released name of [Node.Corrupt].
//
// Deprecated: use [Node.Corrupt].
func (n *Node) Damaged() []error { return n.Corrupt() }

// Holes is the released name of [Node.CorruptRanges].
//
// Deprecated: use [Node.CorruptRanges].
func (n *Node) Holes() []event.CorruptRange { return n.CorruptRanges() }

// Mending is the released name of [Node.Repairing].
//
// Deprecated: use [Node.Repairing].
func (n *Node) Mending() []event.BucketID { return n.Repairing() }

// Mend is the released name of [Node.Repair].
//
// Deprecated: use [Node.Repair].
func (n *Node) Mend(id event.BucketID, patient bool) (served bool) { return n.Repair(id, patient) }

// DefaultLentMin is less than a node lends to its clients while it has little else to hold.
//
// Deprecated: the default of [Options.MemoryLentMin] follows Memory.
const DefaultLentMin = 64 << 20
