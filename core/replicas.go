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
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/internal/base/deferred"
	"sierradb/vfs"
)

// In a store with a map, replicas come and go. Each replica has a Raft id of its own, in the file
// "member" of its directory. That file is written last when a replica is made. To delete a replica, the store first
// renames "member" to "removed", which needs no disk space, and deletes "removed" last.

// ReplicaInfo is what a node stores about its replica of a bucket, apart from the log.
type ReplicaInfo struct {
	ID uint64 // in the bucket's Raft group; no other replica ever has this id
	// Filling says that the replica has not caught up since it was made, so it may lack any entry.
	Filling bool
	// Shared says that other replicas may be voters, even if this log names none: the end of the log may be lost.
	Shared bool
	// Unconfirmed says that the log came from another node's files, and that no leader has confirmed it yet.
	Unconfirmed bool
}

// ErrNoReplica is returned for a bucket that this node has no replica of.
var ErrNoReplica = errors.New("this node has no replica of the bucket")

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

// memberSeed returns the seed of the member file's checksums, which depends on the node. Otherwise a directory that
// somebody copies from another node would give two replicas the same id, and their votes would be confused.
func memberSeed(salt uint64, node uuid.UUID, b event.BucketID) uint32 {
	return crc32.Update(segment.Seed(salt, b, 0), castagnoli, node[:])
}

func (info ReplicaInfo) encode(seed uint32) []byte {
	le, flags := binary.LittleEndian, uint32(0)
	if info.Filling {
		flags |= memberFilling
	}
	if info.Shared {
		flags |= memberShared
	}
	if info.Unconfirmed {
		flags |= memberUnconfirmed
	}
	b := le.AppendUint32(le.AppendUint64([]byte(memberMagic), info.ID), flags)
	b = le.AppendUint32(b, crc32.Update(seed, castagnoli, b))
	return slices.Concat(b, make([]byte, memberSecond-memberSize), b)
}

// decodeReplicaInfo returns the zero ReplicaInfo if neither record is valid. whole says that both records are valid.
func decodeReplicaInfo(seed uint32, file []byte) (info ReplicaInfo, whole bool) {
	le, valid := binary.LittleEndian, 0
	for off := 0; off <= memberSecond && off+memberSize <= len(file); off += memberSecond {
		b := file[off:]
		if string(b[:8]) == memberMagic && le.Uint32(b[20:]) == crc32.Update(seed, castagnoli, b[:20]) {
			flags := le.Uint32(b[16:])
			info = ReplicaInfo{ID: le.Uint64(b[8:]), Filling: flags&memberFilling != 0, Shared: flags&memberShared != 0,
				Unconfirmed: flags&memberUnconfirmed != 0}
			valid++
		}
	}
	return info, valid == 2
}

func hasLog(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".seg") })
}

// readReplicaInfo returns ErrNoReplica if the bucket's directory is missing, was never complete or is being deleted. If
// the directory has a log but no valid member file, the ReplicaInfo is zero.
func readReplicaInfo(fs vfs.FS, seed uint32, b event.BucketID) (info ReplicaInfo, whole bool, err error) {
	names, err := fs.List(bucketDir(b))
	switch {
	case errors.Is(err, vfs.ErrNotExist) || slices.Contains(names, removedName):
		return info, false, ErrNoReplica
	case err != nil:
		return info, false, err
	case !slices.Contains(names, memberName):
		if hasLog(names) {
			return info, false, nil
		}
		return info, false, ErrNoReplica
	}
	for try := 0; try < 2 && !whole; try++ { // a read can return wrong bytes once
		data, err := vfs.ReadFile(fs, path.Join(bucketDir(b), memberName), memberSecond+memberSize)
		if err != nil {
			return info, false, err
		}
		if decoded, bothValid := decodeReplicaInfo(seed, data); decoded.ID != 0 {
			info = decoded
			whole = bothValid
		}
	}
	return info, whole, nil
}

// ReadReplicaInfo reads a bucket's member file, for tools that don't open the store. It returns ErrNoReplica if the
// store has no replica of the bucket; a store without a map has all buckets. The ReplicaInfo is zero if there is a log
// but no member file, as in a backup.
func ReadReplicaInfo(fs vfs.FS, id Identity, b event.BucketID) (ReplicaInfo, error) {
	if !id.Placed {
		return ReplicaInfo{}, nil
	}
	info, _, err := readReplicaInfo(fs, memberSeed(id.Salt, id.Node, b), b)
	if errors.Is(err, vfs.ErrNotExist) {
		err = ErrNoReplica // the running node has just begun to delete the replica
	}
	return info, err
}

// loadReplica finds out whether the store has a replica of a bucket, and its Raft id. A replica that has lost its id
// gets a new id, and rejoins its group with the log that it has.
func (s *Store) loadReplica(b event.BucketID) error {
	if !s.identity.placed {
		s.replicas[b] = ReplicaInfo{ID: s.foundedAs(), Shared: true}
		return nil
	}
	info, whole, err := readReplicaInfo(s.fs, memberSeed(s.Salt(), s.ID(), b), b)
	if err == nil && !s.o.ReadOnly {
		s.unmarkAwaited(b)
	}
	s.replicas[b] = info
	switch {
	case s.o.ReadOnly:
	case errors.Is(err, ErrNoReplica):
		if names, _ := s.fs.List(bucketDir(b)); !isTransfer(names) {
			_ = s.deleteReplica(b) // after an error, MakeReplica deletes the rest
		}
	case err == nil && info.ID == 0:
		s.o.Hooks.Sometimes("store: id of a replica lost")
		s.Warnings = append(s.Warnings, fmt.Sprintf("%s/%s is missing, corrupt or from another node: this replica does not "+
			"vote until it has rejoined its Raft group", bucketDir(b), memberName))
		return s.SaveReplica(b, ReplicaInfo{ID: NewRaftID(s.o.Rand), Filling: true, Shared: true})
	case err == nil && !whole:
		_ = s.SaveReplica(b, info) // an error does no harm: one valid record is enough
	}
	return err
}

// foundedAs returns the Raft id that this node's replicas have in a store without a map.
func (s *Store) foundedAs() uint64 {
	if members := s.Members(); s.RaftID() == 0 && s.Node() < len(members) {
		return members[s.Node()].ID
	}
	return s.RaftID()
}

// Replica returns the ReplicaInfo of a bucket, which is zero if the store has no replica.
func (s *Store) Replica(b event.BucketID) ReplicaInfo { return s.replicas[b] }

// SaveReplica replaces the ReplicaInfo of a bucket durably. The store must have a map.
func (s *Store) SaveReplica(b event.BucketID, info ReplicaInfo) error {
	return deferred.Wait(s.SavingReplica(b, info))
}

// SavingReplica is SaveReplica as deferred work. Only one such work may be under way for a bucket.
func (s *Store) SavingReplica(b event.BucketID, info ReplicaInfo) *deferred.Work {
	return &deferred.Work{
		Run: func() error { return s.writeReplicaInfo(b, info) },
		Done: func(err error) error {
			if err == nil {
				s.replicas[b] = info
			}
			return err
		},
	}
}

func (s *Store) writeReplicaInfo(b event.BucketID, info ReplicaInfo) error {
	return s.WriteFile(path.Join(bucketDir(b), memberName), info.encode(memberSeed(s.Salt(), s.ID(), b)))
}

// MakeReplica makes an empty replica of a bucket, of which the store must have none. After an error the store still has
// none, though the next start may find the empty replica.
func (s *Store) MakeReplica(b event.BucketID, id uint64) error {
	if !errors.Is(s.errs[b], ErrNoReplica) {
		return fmt.Errorf("%w: this node has a replica of bucket %d already", event.ErrInvalid, b)
	}
	if err := s.deleteReplica(b); err != nil {
		return err
	}
	s.o.Hooks.Observe(&fact.ReplicaMade{Bucket: b})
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

// RenewReplica gives the replica of a bucket a new Raft id, and reopens it. After an error the replica may have either
// id.
func (s *Store) RenewReplica(b event.BucketID, id uint64) error {
	info := ReplicaInfo{ID: id, Filling: true, Shared: true, Unconfirmed: s.replicas[b].Unconfirmed}
	return s.Reopen(b, func() error { return s.SaveReplica(b, info) })
}

// DropReplica closes a bucket and deletes its files. After an error, MakeReplica finishes the deletion. So does the
// next start, unless it finds the replica still complete.
func (s *Store) DropReplica(b event.BucketID) error {
	if open := s.buckets[b]; open != nil {
		_ = open.Close() // a failed write does not matter to files that are deleted next
	}
	s.buckets[b], s.errs[b], s.replicas[b] = nil, ErrNoReplica, ReplicaInfo{}
	return s.deleteReplica(b)
}

// Leftovers names a file that belongs to no replica but may contain deleted events of a bucket; "" if there is none.
func (s *Store) Leftovers(b event.BucketID) string { return bucket.Leftovers(s.fs, bucketDir(b)) }

// deleteReplica deletes the directory of a bucket, if it exists. Wherever a crash interrupts the deletion, the next
// start finds either the whole replica or no replica.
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
		return fmt.Errorf("delete the replica of bucket %d: %w", b, err)
	}
	return nil
}

// markRemoved durably creates the file "removed", so that the other files in dir no longer count as a replica.
func markRemoved(fs vfs.FS, dir string, names []string) error {
	removed := path.Join(dir, removedName)
	if slices.Contains(names, memberName) {
		if err := fs.Rename(path.Join(dir, memberName), removed); err != nil {
			return err
		}
	} else if hasLog(names) && !slices.Contains(names, removedName) {
		return vfs.WriteFile(fs, removed, nil) // else a part of the log would pass for a replica without an id
	}
	return fs.SyncDir(dir)
}

// deleteMarked deletes the named files of dir, and then the file "removed".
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
	// A directory that has subdirectories, or is a mount point, can't be removed. That must not prevent a new replica.
	_ = fs.Remove(dir)
	return fs.SyncDir(path.Dir(dir))
}
