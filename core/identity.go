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
	Complete      bool   // all buckets were created, so a missing bucket is corruption
	// Placed says that the store has a placement map, and so may have only some of the buckets. See
	// [ReadReplicaInfo].
	Placed bool
	// Format is the newest format of frames that the logs may contain.
	Format segment.StoreFormat

	group group  // see Index, Members and Formed
	seq   uint64 // number of the last write of store.state; see [Store.Life]
}

// HasCommitTimes reports whether the logs may have commit times, tombstones, packed (compressed) segments, and an own
// partition: the extra partition for a bucket's records, such as deletions.
func (id Identity) HasCommitTimes() bool { return id.Format >= segment.FormatCommitTimes }

// Index returns the index of the node in its cluster, from 0.
func (id Identity) Index() int { return int(id.group.node) }

// Members returns the replicas with which each bucket was founded.
func (id Identity) Members() []event.Member { return id.group.list() }

// HasPeers reports whether the node is one of several. A node that was founded alone has peers if it has a map, or if
// it last started as part of a cluster.
func (id Identity) HasPeers() bool {
	return len(id.Members()) > 1 || id.group.joinedID != 0 || id.group.grown || id.Placed
}

// Formed reports whether replicas may vote; see [Store.Formed].
func (id Identity) Formed() bool { return id.group.isFormed() }

// Alone returns the identity of a store that goes on without the other nodes of its cluster. Membership changes up to
// the term restoredAt are ignored from then on; see [Founding.RestoredAt].
func (id Identity) Alone(restoredAt uint64) Identity {
	id.group, id.Placed = group{restoredAt: restoredAt}, false
	return id
}

// RestoredAt is the last term of the lost cluster that the store was restored from; see [Founding.RestoredAt].
func (id Identity) RestoredAt() uint64 { return id.group.restoredAt }

// Same reports whether two directories hold data of the same store, as its nodes and backups do. The node ids may
// differ, and so may the cluster ids: a restored store gets a new cluster id.
func (id Identity) Same(other Identity) bool {
	return id.Salt == other.Salt && id.Buckets == other.Buckets && id.Partitions == other.Partitions &&
		id.SegmentSize == other.SegmentSize
}

// ReadIdentity reads store.state. It takes no lock and changes nothing. The file holds the identity twice: if one slot
// is corrupt, warnings says so; if both are, err is a *event.CorruptionError.
func ReadIdentity(fs vfs.FS) (id Identity, warnings []string, err error) {
	f := newIdentityFile(fs, nil)
	err = errors.Join(f.load(Options{ReadOnly: true}, vfs.Read), f.close())
	if err != nil {
		return id, nil, err
	}
	return f.id.public(), f.warnings, nil
}

// public leaves out the id of the journal: a backup takes the journal's content into its segments, and has no journal.
func (id *identity) public() Identity {
	return Identity{Cluster: id.cluster, Node: id.node, Buckets: id.buckets, Partitions: id.partitions,
		SegmentSize: id.segmentSize, Salt: id.salt, Complete: id.bucketsMade, Placed: id.placed,
		Format: id.logs, group: id.group, seq: id.seq}
}

// IdentitySize is the size of store.state in bytes.
const IdentitySize = 2 * slotSize

// seqSkip is more than the number of writes that an old store.state from a backup can have missed. Other nodes drop
// messages with a lower life as late, so the number of a life must never be used again; see [Store.Life].
const seqSkip = 1 << 20

// EncodeIdentity returns the content of a store.state that replaces a corrupt or lost file.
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

// Lock takes the locks that the server holds while it uses a store, for a tool that changes files. owner is shown to
// other processes that find the store locked.
func Lock(fs vfs.FS, owner string) (io.Closer, error) {
	lock, err := fs.Lock("LOCK", owner)
	if err != nil {
		return nil, err
	}
	l := &toolLock{lock: lock}
	l.state, err = fs.Open(stateName, vfs.Write)
	if errors.Is(err, vfs.ErrNotExist) {
		return l, nil // store.state is lost, and the tool may restore it
	}
	if err == nil {
		err = lockState(l.state)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// toolLock holds the locks on the file LOCK and, if that file exists, on store.state.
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
