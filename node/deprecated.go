package node

import (
	"slices"

	"sierradb/core/actor"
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
