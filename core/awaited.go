package core

import (
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/vfs"
)

// A node is assigned buckets before it has received them. An empty marker file for each awaited bucket lets tools tell
// it from a bucket whose directory is lost. The map can't tell that: it shows no move to a node that replaces another
// node, and forgets a move when the replication factor is lowered. The markers lie outside the buckets' directories,
// because each attempt to make a replica empties those directories. The server does not read the markers.

func awaitedPath(b event.BucketID) string { return fmt.Sprintf("awaited-%05d", b) }

// IsAwaited reports whether a bucket was assigned to a store, which has not had a replica of it since.
func IsAwaited(fs vfs.FS, b event.BucketID) (bool, error) {
	_, err := sizeOf(fs, awaitedPath(b))
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// markAwaited durably marks the buckets that a map assigns to a node, and that the node will get from other nodes.
// before is the node's previous map, or nil for a new store. A bucket that no other node has is lost, and gets no
// marker.
func markAwaited(fs vfs.FS, before, m *placement.Map, node int) error {
	hasMarked := false
	for i := range m.Buckets {
		b, assigned := event.BucketID(i), &m.Buckets[i]
		isNew := m.IsHome(i, node) && (before == nil || !before.IsHome(i, node))
		isLost := len(assigned.Homes) == 1 && assigned.Move.Why == placement.NoMove
		if !isNew || isLost {
			continue
		}
		if _, err := sizeOf(fs, ReplicaInfoPath(b)); err == nil { // a move was taken back before the replica left
			continue
		}
		f, err := fs.Open(awaitedPath(b), vfs.Write|vfs.Create)
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
		hasMarked = true
	}
	if !hasMarked {
		return nil
	}
	return fs.SyncDir(".")
}

// unmarkAwaited removes the marker of a bucket once the store has a replica. After an error or a crash, the next start
// tries again.
func (s *Store) unmarkAwaited(b event.BucketID) { _ = s.identityFile.fs.Remove(awaitedPath(b)) }
