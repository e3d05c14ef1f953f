package core

import (
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/vfs"
)

// A node that replaces another node is assigned buckets before it has received them. An empty marker file for each
// awaited bucket lets tools tell it from a bucket whose directory is lost. The markers lie outside the buckets'
// directories, because each attempt to make a replica empties those directories. The server does not read the markers.

func awaitedPath(b event.BucketID) string { return fmt.Sprintf("awaited-%05d", b) }

// IsAwaited reports whether a store was made with a bucket assigned to it, and has not had a replica of it yet.
func IsAwaited(fs vfs.FS, b event.BucketID) (bool, error) {
	_, err := sizeOf(fs, awaitedPath(b))
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// markAwaited marks the buckets that a new store will get from other nodes. A bucket that is assigned to no other node
// is lost, and gets no marker.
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

// unmarkAwaited removes the marker of a bucket once the store has a replica. After an error or a crash, the next start
// tries again.
func (s *Store) unmarkAwaited(b event.BucketID) { _ = s.identityFile.fs.Remove(awaitedPath(b)) }
