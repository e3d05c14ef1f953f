package core

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// In a store of format 2 the copies of buckets come and go, and each has a Raft id of its own, in the file member of
// its directory. That file is written last when a copy is made. To give a copy up, it is renamed to removed, which
// needs no space; that is deleted last.

// Copy is what a node knows of its copy of a bucket beside the log.
type ReplicaInfo struct {
	ID uint64 // in the bucket's Raft group. No other copy ever has it
	// Filling says that the copy has not caught up yet since it was made: it may lack anything.
	Filling bool
	// Shared says that other copies may have votes, whatever the log says: its end may be lost.
	Shared bool
	// Unconfirmed says that the log came from another node's files, and that no leader has confirmed it yet.
	Unconfirmed bool
}

// ErrNoReplica is returned for a bucket that this node has no copy of.
var ErrNoReplica = errors.New("this node has no copy of the bucket")

// The file member has the same record at 0 and at memberSecond, little endian:
//
//	 0  magic  8    "SIERRAMB"
//	 8  id     u64
//	16  flags  u32  1 filling, 2 shared, 4 unconfirmed
//	20  crc    u32  over the 20 bytes before it, seeded: see memberSeed
const (
	memberName   = "member"
	removedName  = "removed"
	memberMagic  = "SIERRAMB"
	memberSize   = 24
	memberSecond = 4 << 10

	memberFilling     = 1 << 0
	memberShared      = 1 << 1
	memberUnconfirmed = 1 << 2
)

// memberSeed ties the file to its node, too. Else a directory that somebody copies from another node would give two
// replicas one id, and their votes would count as those of one.
func memberSeed(salt uint64, node uuid.UUID, b event.BucketID) uint32 {
	return crc32.Update(segment.Seed(salt, b, 0), castagnoli, node[:])
}

func (c ReplicaInfo) encode(seed uint32) []byte {
	le, flags := binary.LittleEndian, uint32(0)
	if c.Filling {
		flags |= memberFilling
	}
	if c.Shared {
		flags |= memberShared
	}
	if c.Unconfirmed {
		flags |= memberUnconfirmed
	}
	b := le.AppendUint32(le.AppendUint64([]byte(memberMagic), c.ID), flags)
	b = le.AppendUint32(b, crc32.Update(seed, castagnoli, b))
	return slices.Concat(b, make([]byte, memberSecond-memberSize), b)
}

// decodeReplicaInfo returns the zero Copy if neither record is valid. whole says that both are.
func decodeReplicaInfo(seed uint32, file []byte) (c ReplicaInfo, whole bool) {
	le, valid := binary.LittleEndian, 0
	for off := 0; off <= memberSecond && off+memberSize <= len(file); off += memberSecond {
		b := file[off:]
		if string(b[:8]) == memberMagic && le.Uint32(b[20:]) == crc32.Update(seed, castagnoli, b[:20]) {
			flags := le.Uint32(b[16:])
			c = ReplicaInfo{ID: le.Uint64(b[8:]), Filling: flags&memberFilling != 0, Shared: flags&memberShared != 0,
				Unconfirmed: flags&memberUnconfirmed != 0}
			valid++
		}
	}
	return c, valid == 2
}

func hasLog(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".seg") })
}

// readReplicaInfo returns ErrNoReplica if a directory is missing, was never complete or is being deleted. If it has a
// log and no id, the Copy is zero.
func readReplicaInfo(fs vfs.FS, seed uint32, b event.BucketID) (c ReplicaInfo, whole bool, err error) {
	names, err := fs.List(bucketDir(b))
	switch {
	case errors.Is(err, vfs.ErrNotExist) || slices.Contains(names, removedName):
		return c, false, ErrNoReplica
	case err != nil:
		return c, false, err
	case !slices.Contains(names, memberName):
		if hasLog(names) {
			return c, false, nil
		}
		return c, false, ErrNoReplica
	}
	for try := 0; try < 2 && !whole; try++ { // a disk can return other bytes than it has
		data, err := vfs.ReadFile(fs, path.Join(bucketDir(b), memberName), memberSecond+memberSize)
		if err != nil {
			return c, false, err
		}
		if read, both := decodeReplicaInfo(seed, data); read.ID != 0 {
			c, whole = read, both
		}
	}
	return c, whole, nil
}

// ReadReplicaInfo says whether a store has a bucket, for tools that don't open it: it returns ErrNoReplica if not. In
// format 1 a store has all. The Copy is zero if nobody has noted anything, as in a backup.
func ReadReplicaInfo(fs vfs.FS, id Identity, b event.BucketID) (ReplicaInfo, error) {
	if !id.Placed {
		return ReplicaInfo{}, nil
	}
	c, _, err := readReplicaInfo(fs, memberSeed(id.Salt, id.Node, b), b)
	if errors.Is(err, vfs.ErrNotExist) {
		err = ErrNoReplica // the node runs, and has just begun to delete it
	}
	return c, err
}

// loadReplica finds out whether the store has a bucket, and under which id. A copy that has lost its id gets a new one,
// and joins with the log that it has.
func (s *Store) loadReplica(b event.BucketID) error {
	if !s.identity.placed {
		s.replicas[b] = ReplicaInfo{ID: s.foundedAs(), Shared: true}
		return nil
	}
	c, whole, err := readReplicaInfo(s.fs, memberSeed(s.Salt(), s.ID(), b), b)
	if err == nil && !s.o.ReadOnly {
		s.unmarkAwaited(b)
	}
	s.replicas[b] = c
	switch {
	case s.o.ReadOnly:
	case errors.Is(err, ErrNoReplica):
		if names, _ := s.fs.List(bucketDir(b)); !isTransfer(names) {
			_ = s.deleteReplica(b) // what is left is deleted before a new copy is made
		}
	case err == nil && c.ID == 0:
		s.o.Hooks.Sometimes("store: id of a copy lost")
		s.Warnings = append(s.Warnings, fmt.Sprintf("%s/%s is missing, corrupt or from another node: this replica does not "+
			"vote until it has rejoined its Raft group", bucketDir(b), memberName))
		return s.SaveReplica(b, ReplicaInfo{ID: NewRaftID(s.o.Rand), Filling: true, Shared: true})
	case err == nil && !whole:
		_ = s.SaveReplica(b, c) // one record is enough
	}
	return err
}

// foundedAs returns the Raft id that all copies of a store of format 1 have.
func (s *Store) foundedAs() uint64 {
	if members := s.Members(); s.RaftID() == 0 && s.Node() < len(members) {
		return members[s.Node()].ID
	}
	return s.RaftID()
}

// Replica returns what is known of the copy of a bucket, the zero Copy if there is none.
func (s *Store) Replica(b event.BucketID) ReplicaInfo { return s.replicas[b] }

// SaveReplica replaces what is known of the copy of a bucket, durably. Only a store with a map can.
func (s *Store) SaveReplica(b event.BucketID, c ReplicaInfo) error {
	err := s.writeReplicaInfo(b, c)
	if err == nil {
		s.replicas[b] = c
	}
	return err
}

func (s *Store) writeReplicaInfo(b event.BucketID, c ReplicaInfo) error {
	return vfs.WriteFile(s.fs, path.Join(bucketDir(b), memberName), c.encode(memberSeed(s.Salt(), s.ID(), b)))
}

// MakeReplica makes an empty copy of a bucket that the store has none of. After an error it has none, though the next
// start may find the empty one.
func (s *Store) MakeReplica(b event.BucketID, id uint64) error {
	if !errors.Is(s.errs[b], ErrNoReplica) {
		return fmt.Errorf("%w: this node has a copy of bucket %d already", event.ErrInvalid, b)
	}
	if err := s.deleteReplica(b); err != nil {
		return err
	}
	s.o.Hooks.Observe(&event.ReplicaMade{Bucket: b})
	made, err := s.openBucket(b, false)
	if err != nil {
		return err
	}
	if err := s.SaveReplica(b, ReplicaInfo{ID: id, Filling: true, Shared: true}); err != nil {
		return errors.Join(err, made.Close())
	}
	s.buckets[b], s.errs[b] = made, nil
	s.unmarkAwaited(b)
	return nil
}

// RenewReplica gives the copy of a bucket another id, and opens it again. After an error it may have either id.
func (s *Store) RenewReplica(b event.BucketID, id uint64) error {
	c := ReplicaInfo{ID: id, Filling: true, Shared: true, Unconfirmed: s.replicas[b].Unconfirmed}
	return s.Reopen(b, func() error { return s.SaveReplica(b, c) })
}

// DropReplica closes a bucket and deletes its files. After an error MakeReplica goes on with that, and so does the next
// start, unless it finds the copy whole.
func (s *Store) DropReplica(b event.BucketID) error {
	if open := s.buckets[b]; open != nil {
		_ = open.Close() // nobody wants what it could not write
	}
	s.buckets[b], s.errs[b], s.replicas[b] = nil, ErrNoReplica, ReplicaInfo{}
	return s.deleteReplica(b)
}

// Leftovers says which file may have deleted events of a bucket although it is no part of a copy, "" if there is none.
func (s *Store) Leftovers(b event.BucketID) string { return bucket.Leftovers(s.fs, bucketDir(b)) }

// deleteReplica deletes the directory of a bucket, if there is one. However that is interrupted, what is left is either
// the whole copy or none.
func (s *Store) deleteReplica(b event.BucketID) error {
	names, err := s.fs.List(bucketDir(b))
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = markRemoved(s.fs, bucketDir(b), names)
	}
	if err == nil {
		err = deleteMarked(s.fs, bucketDir(b), names)
	}
	if err != nil {
		return fmt.Errorf("delete the copy of bucket %d: %w", b, err)
	}
	return nil
}

// markRemoved makes sure, durably, that the files in a directory are not taken for a copy any more.
func markRemoved(fs vfs.FS, dir string, names []string) error {
	removed := path.Join(dir, removedName)
	if slices.Contains(names, memberName) {
		if err := fs.Rename(path.Join(dir, memberName), removed); err != nil {
			return err
		}
	} else if hasLog(names) && !slices.Contains(names, removedName) {
		return vfs.WriteFile(fs, removed, nil) // else a part of the log would pass for a copy that has lost its id
	}
	return fs.SyncDir(dir)
}

// deleteMarked deletes these files, and then the mark.
func deleteMarked(fs vfs.FS, dir string, names []string) error {
	remove := func(name string) error {
		if err := fs.Remove(path.Join(dir, name)); !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
		return nil
	}
	for _, name := range names {
		if name == removedName || strings.HasSuffix(name, "/") {
			continue
		}
		if err := remove(name); err != nil {
			return err
		}
	}
	if err := fs.SyncDir(dir); err != nil {
		return err
	}
	if err := remove(removedName); err != nil {
		return err
	}
	// A directory that has others in it, or is a mount point, stays. That must not keep the next copy from being made.
	_ = fs.Remove(dir)
	return fs.SyncDir(path.Dir(dir))
}
