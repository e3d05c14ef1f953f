package core

import (
	"errors"
	"path"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/vfs"
)

// What tools need of the files of format 2, which they read without opening the store.

// The names of the file with a node's map, and of that in the directory of a bucket which has its [Copy].
const (
	MapName         = mapName
	ReplicaInfoName = memberName
)

// ReplicaInfoPath returns the name of the file with the [Copy] of a bucket, below the data directory.
func ReplicaInfoPath(b event.BucketID) string { return path.Join(bucketDir(b), memberName) }

// ReadMap returns the newest map that a node has stored. It is not [placement.Map.Known] if there is none, or if its
// file is corrupt.
func ReadMap(fs vfs.FS, id Identity) (*placement.Map, error) {
	s := &Store{fs: fs, o: Options{Hooks: actor.NoHooks{}}, identity: identity{salt: id.Salt, buckets: id.Buckets}}
	err := s.loadMap()
	return s.first, err
}

// WriteMap replaces the map of a store that no process uses.
func WriteMap(fs vfs.FS, id Identity, m *placement.Map) error { return writeMap(fs, id.Salt, m) }

// IsReplicaInfoCorrupt reports whether one of the two records in the file with the [Copy] of a bucket is corrupt, or
// both. A file that is not there is no corruption, since backups have none.
func IsReplicaInfoCorrupt(fs vfs.FS, id Identity, b event.BucketID) (bool, error) {
	_, whole, err := readReplicaInfo(fs, memberSeed(id.Salt, id.Node, b), b)
	if err == nil && !whole {
		_, err = vfs.ReadFile(fs, ReplicaInfoPath(b), 0)
	}
	if errors.Is(err, ErrNoReplica) || errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	return err == nil && !whole, err
}
