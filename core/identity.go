package core

import (
	"errors"
	"io"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"

	"github.com/google/uuid"
)

// Identity is what was fixed when a store was created. It is for tools that read or copy a
// store without opening it; see [ReadIdentity].
type Identity struct {
	Cluster, Node uuid.UUID
	Buckets       int
	Partitions    int
	SegmentSize   int64  // in bytes
	Salt          uint64 // secret: see [Store.Salt]
	Complete      bool   // all buckets were created, so that a missing one is corruption
	// Placed says that the store has only some buckets, or may, as of format 2. See [ReadReplicaInfo].
	Placed bool
	// Format is what the frames in its logs may need.
	Format segment.StoreFormat

	group group  // see Index, Members and Formed
	seq   uint64 // number of the write that it was read from; see [Store.Life]
}

// HasCommitTimes says whether the logs may have commit times, tombstones, own partitions and packed segments.
func (id Identity) HasCommitTimes() bool { return id.Format >= segment.FormatCommitTimes }

// Index returns the index of the node in its cluster, from 0.
func (id Identity) Index() int { return int(id.group.node) }

// Members returns the replicas with which each bucket was founded.
func (id Identity) Members() []event.Member { return id.group.list() }

// HasPeers reports whether the node is one of several. One that was founded alone is as long as it is started like
// that.
func (id Identity) HasPeers() bool {
	return len(id.Members()) > 1 || id.group.own != 0 || id.group.grown || id.Placed
}

// Formed reports whether replicas may vote; see [Store.Formed].
func (id Identity) Formed() bool { return id.group.isFormed() }

// Alone returns the identity of a store that goes on without the other nodes of its cluster. Changes of members up to a
// term don't count any more; see [Founding.RestoredAt].
func (id Identity) Alone(restoredAt uint64) Identity {
	id.group, id.Placed = group{since: restoredAt}, false
	return id
}

// RestoredAt is the last term of the lost cluster that the store was restored from; see [Founding.RestoredAt].
func (id Identity) RestoredAt() uint64 { return id.group.since }

// Same reports whether two directories hold the same store, or copies of it. Their nodes may differ, and their
// clusters: a restored copy has one of its own.
func (id Identity) Same(other Identity) bool {
	return id.Salt == other.Salt && id.Buckets == other.Buckets && id.Partitions == other.Partitions &&
		id.SegmentSize == other.SegmentSize
}

// ReadIdentity reads store.state. It takes no lock and changes nothing. warnings says that one
// of the two copies in the file is corrupt; if both are, err is a *event.CorruptionError.
func ReadIdentity(fs vfs.FS) (id Identity, warnings []string, err error) {
	f := newIdentityFile(fs, nil)
	err = errors.Join(f.load(Options{ReadOnly: true}, vfs.Read), f.close())
	if err != nil {
		return id, nil, err
	}
	return f.id.public(), f.warnings, nil
}

// public leaves out the journal: whoever copies a store takes what that has, and not its file.
func (id *identity) public() Identity {
	return Identity{Cluster: id.cluster, Node: id.node, Buckets: id.buckets, Partitions: id.partitions,
		SegmentSize: id.segmentSize, Salt: id.salt, Complete: id.bucketsMade, Placed: id.placed,
		Format: id.logs, group: id.group, seq: id.seq}
}

// IdentitySize is the size of store.state in bytes.
const IdentitySize = 2 * slotSize

// seqSkip is more than the writes that a copy of store.state can have missed. Other nodes take
// messages of a lower life for late ones, so no life may come again.
const seqSkip = 1 << 20

// EncodeIdentity returns the content of a store.state that takes the place of a corrupt or lost one.
func EncodeIdentity(id Identity) []byte {
	slot := identity{seq: id.seq + seqSkip, cluster: id.Cluster, node: id.Node, buckets: id.Buckets,
		partitions: id.Partitions, placed: id.Placed, logs: id.Format,
		segmentSize: id.SegmentSize, salt: id.Salt, bucketsMade: id.Complete, group: id.group}.encode()
	b := make([]byte, IdentitySize)
	copy(b, slot)
	copy(b[slotSize:], slot)
	return b
}

// WriteIdentity replaces store.state. No process may use the store.
func WriteIdentity(fs vfs.FS, id Identity) error {
	return vfs.WriteFile(fs, stateName, EncodeIdentity(id))
}

// Lock takes the locks that the server holds while it uses a store, for a tool that changes
// files. owner is what others are told who find it locked.
func Lock(fs vfs.FS, owner string) (io.Closer, error) {
	lock, err := fs.Lock("LOCK", owner)
	if err != nil {
		return nil, err
	}
	l := &toolLock{lock: lock}
	l.state, err = fs.Open(stateName, vfs.Write)
	if errors.Is(err, vfs.ErrNotExist) {
		return l, nil // it is lost, and the tool may bring it back
	}
	if err == nil {
		err = lockState(l.state)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// toolLock is the file LOCK, and store.state if there is one.
type toolLock struct {
	lock  io.Closer
	state vfs.File
}

func (l *toolLock) Close() error {
	var err error
	if l.state != nil {
		err = l.state.Close()
	}
	return errors.Join(err, l.lock.Close())
}

// NewNode returns the id of a new node.
func NewNode(r *actor.Rand) uuid.UUID { return newUUID(r) }

// BucketDir returns the directory of a bucket.
func BucketDir(id event.BucketID) string { return bucketDir(id) }
