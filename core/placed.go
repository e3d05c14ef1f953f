package core

import (
	"errors"
	"path"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/vfs"
)

// This file lets tools read the map and the member files without opening the store.

// The names of the file with a node's map, and of the file with the [ReplicaInfo] in each bucket's directory.
const (
	MapName         = mapName
	ReplicaInfoName = memberName
)

// ReplicaInfoPath returns the name of the file with the [ReplicaInfo] of a bucket, below the data directory.
func ReplicaInfoPath(b event.BucketID) string { return path.Join(bucketDir(b), memberName) }

// ReadMap returns the newest map that a node has stored. If the file is missing or corrupt, [placement.Map.Known] is
// false for the result.
func ReadMap(fs vfs.FS, id Identity) (*placement.Map, error) {
	s := &Store{fs: fs, o: Options{Hooks: actor.NoHooks{}}, identity: identity{salt: id.Salt, buckets: id.Buckets}}
	err := s.loadMap()
	return s.mapAtOpen, err
}

// WriteMap replaces the map of a store that no process uses.
func WriteMap(fs vfs.FS, id Identity, m *placement.Map) error { return writeMap(fs, id.Salt, m) }

// IsReplicaInfoCorrupt reports whether at least one of the two records in a bucket's member file is corrupt. A missing
// file is not corruption, since backups have no member files.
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
