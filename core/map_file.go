package core

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// The file placement has the newest map that the node knows, so that after a start the node knows its peers before it
// has heard from them. The file consists of the magic "SIERRAPM", the map, and a crc over both that is seeded like
// raft.state of bucket 0.
const (
	mapName    = "placement"
	mapMagic   = "SIERRAPM"
	mapSizeMax = 4 << 20
)

func writeMap(fs vfs.FS, salt uint64, m *placement.Map) error {
	b := m.Append([]byte(mapMagic))
	b = binary.LittleEndian.AppendUint32(b, crc32.Update(segment.Seed(salt, 0, 0), castagnoli, b))
	return vfs.WriteFile(fs, mapName, b)
}

// loadMap reads the map of a store that has one. A lost map is only a warning, because other nodes have the map, too.
func (s *Store) loadMap() error {
	s.mapAtOpen = new(placement.Map)
	b, err := vfs.ReadFile(s.fs, mapName, mapSizeMax)
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	if end := len(b) - 4; end > len(mapMagic) &&
		binary.LittleEndian.Uint32(b[end:]) == crc32.Update(segment.Seed(s.identity.salt, 0, 0), castagnoli, b[:end]) {
		if m, err := placement.Decode(b[len(mapMagic):end]); err == nil && len(m.Buckets) == s.Buckets() {
			s.mapAtOpen = m
			return nil
		}
	}
	s.o.Hooks.Sometimes("store: map lost")
	s.Warnings = append(s.Warnings, fmt.Sprintf("the file %s is missing or corrupt: other nodes have it", mapName))
	return nil
}

// Map returns the map that the store had when it was opened: nil if it had none, the zero Map if it is lost.
func (s *Store) Map() *placement.Map { return s.mapAtOpen }

// SaveMap stores a map durably. One goroutine at a time may call it, even while the buckets are in use.
func (s *Store) SaveMap(m *placement.Map) error {
	write := func() error { return s.replaceMap(m) }
	if err := s.reserve.Lend(write); err != nil || s.hasMap {
		return err
	}
	for b := range s.identity.buckets {
		if err := s.writeReplicaInfo(event.BucketID(b), ReplicaInfo{ID: s.foundedAs(), Shared: true}); err != nil {
			return err
		}
	}
	err := s.format.raise(func(id *identity) { id.placed, id.series = true, s.series })
	s.hasMap = err == nil
	return err
}

// replaceMap writes the file with the map. Without an earlier map, nothing shows which buckets are new to the node.
func (s *Store) replaceMap(m *placement.Map) error {
	if before := cmp.Or(s.savedMap, s.mapAtOpen); before.Known() {
		if err := markAwaited(s.identityFile.fs, before, m, s.Node()); err != nil {
			return err
		}
	}
	err := writeMap(s.fs, s.identity.salt, m)
	if err == nil {
		s.savedMap = m
	}
	return err
}

// Free returns how many bytes the disk has left.
func (s *Store) Free() (uint64, error) { return s.fs.Free(".") }

// DiskSize returns how many bytes the disk has in all, or 0 if that is not known.
func (s *Store) DiskSize() uint64 { return vfs.DiskSize(s.identityFile.fs) }

// WriteFile replaces a small file of the data directory durably. On a full disk it uses the reserve.
func (s *Store) WriteFile(name string, data []byte) error {
	return s.reserve.Lend(func() error { return vfs.WriteFile(s.fs, name, data) })
}
