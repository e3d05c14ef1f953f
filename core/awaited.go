package core

import (
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/vfs"
)

// A node that replaces another is assigned buckets before it has received them. An empty file for each says so, and
// tools can then tell such a bucket from one whose directory is lost. The files lie outside the buckets' directories,
// because each attempt to make a replica empties those. The server itself does not depend on them.

func awaitedPath(b event.BucketID) string { return fmt.Sprintf("awaited-%05d", b) }

// IsAwaited reports whether a store was made with a bucket assigned to it, and has not had a replica of it yet.
func IsAwaited(fs vfs.FS, b event.BucketID) (bool, error) {
	_, err := sizeOf(fs, awaitedPath(b))
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// markAwaited marks the buckets that a new store will get from other nodes. One that no other node has is lost.
func markAwaited(fs vfs.FS, m *placement.Map, node int) error {
	for b := range m.Buckets {
		if !m.IsHome(b, node) || len(m.Buckets[b].Homes) == 1 {
			continue
		}
		f, err := fs.Open(awaitedPath(event.BucketID(b)), vfs.Write|vfs.Create)
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
	}
	return nil
}

// unmarkAwaited says that the store has a replica of a bucket. After an error or a crash, the next start does it again.
func (s *Store) unmarkAwaited(b event.BucketID) { _ = s.identityFile.fs.Remove(awaitedPath(b)) }
