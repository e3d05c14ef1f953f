package core

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"

	"github.com/google/uuid"
)

// Founding is the result of a cluster's bootstrap: what all nodes must agree on before any replica votes. Each node
// stores the founding. Because the nodes share the salt, a frame has the same bytes on all nodes.
type Founding struct {
	Cluster uuid.UUID
	Salt    uint64         // secret: see [Store.Salt]
	Members []event.Member // one for each node, in the order of the nodes' indexes, from 0
	// RestoredAt is set if the store was restored: the entries of this Raft term or before it come from the backup.
	// Their membership changes were those of the lost cluster: they remain in the log, but are ignored.
	// 0: all changes count.
	RestoredAt uint64
	// Format is the format of the stores that are created from this founding. Every node must be able to read it.
	Format segment.StoreFormat `json:",omitempty"`
}

// MembersMax is the most members that a founding can have.
const MembersMax = 7

// NewFounding makes a founding for a cluster of n nodes. Raft ids are random, so that none is
// ever used again.
func NewFounding(r *actor.Rand, n int) *Founding {
	f := &Founding{Cluster: newCluster(r), Salt: r.Uint64(), Format: segment.FormatNewest}
	for i := range n {
		f.Members = append(f.Members, event.Member{ID: NewRaftID(r), Node: uint32(i)})
	}
	return f
}

// newCluster returns the id of a new cluster.
func newCluster(r *actor.Rand) uuid.UUID {
	id := newUUID(r)
	id[6] = id[6]&0x0f | clusterIDVersion<<4
	return id
}

// clusterIDVersion is the version of UUIDs that RFC 9562 leaves to applications. A restore keeps the version, because
// 0.11.0 serves public addresses without a login if the id has another one.
const clusterIDVersion = 8

// NewRaftID returns a random Raft id.
func NewRaftID(r *actor.Rand) uint64 { return 1 + r.Uint64n(raftIDMax) }

// raftIDMax is the highest id of a member. The Raft library reserves higher ids.
const raftIDMax = math.MaxInt64

// validate checks a founding for the node with the given index. id is the node's Raft id if it joins later, else 0.
func (f *Founding) validate(node int, id uint64) error {
	n := len(f.Members)
	switch {
	case n < 1 || n > MembersMax:
		return fmt.Errorf("%w: a cluster is founded by 1 to %d nodes, got %d", event.ErrInvalid, MembersMax, n)
	case id > raftIDMax || slices.ContainsFunc(f.Members, func(m event.Member) bool { return m.ID == id }):
		return fmt.Errorf("%w: a node that joins needs a Raft id of its own of 1 to %d, got %d",
			event.ErrInvalid, uint64(raftIDMax), id)
	case node < 0 || node >= n && id == 0:
		return fmt.Errorf("%w: the index of a node must be 0 to %d in a cluster of %d nodes, got %d",
			event.ErrInvalid, n-1, n, node)
	case f.Format > segment.FormatNewest:
		return fmt.Errorf("%w: the cluster has format %d, which this version does not know", event.ErrInvalid, f.Format)
	case f.Cluster == uuid.Nil:
		return fmt.Errorf("%w: a founding needs the id of the cluster", event.ErrInvalid)
	}
	for i, m := range f.Members {
		if m.Node != uint32(i) {
			return fmt.Errorf("%w: member %d of a founding must be of node %d, got node %d", event.ErrInvalid, i, i, m.Node)
		}
		if m.ID < 1 || m.ID > raftIDMax {
			return fmt.Errorf("%w: the Raft id of node %d must be 1 to %d, got %d", event.ErrInvalid, i, uint64(raftIDMax), m.ID)
		}
		if slices.ContainsFunc(f.Members[:i], func(o event.Member) bool { return o.ID == m.ID }) {
			return fmt.Errorf("%w: two nodes of a founding have the Raft id %d", event.ErrInvalid, m.ID)
		}
	}
	return nil
}

// group is a node's membership in its cluster. The zero value stands for a single node. In store.state it is the
// founding record, little endian:
//
//	0  node    u32  index of this node
//	4  flags   u32  1 once all nodes are known to have stored the founding; 2: the node joined later; 4: it was founded
//	                alone, and last started as one of several
//	8  {Raft id u64} of the members, in the order of their nodes; then that of a node that joined; then, with flag 8, the
//	                term up to which changes of members don't count, see Founding.RestoredAt
type group struct {
	node       uint32
	formed     bool               // see Store.Formed
	ids        [MembersMax]uint64 // Raft ids of the members; the rest is 0
	joinedID   uint64             // the Raft id of this node if it joined later, else 0
	grown      bool               // the node was founded alone, and had peers at its last start
	restoredAt uint64             // Founding.RestoredAt
}

const (
	groupHead     = 8
	groupFormed   = 1 << 0
	groupJoined   = 1 << 1
	groupGrown    = 1 << 2
	groupRestored = 1 << 3
)

func foundingGroup(node int, f *Founding) group {
	g := group{node: uint32(node), restoredAt: f.RestoredAt}
	for i, m := range f.Members {
		g.ids[i] = m.ID
	}
	return g
}

// list returns the members.
func (g group) list() []event.Member {
	if g.ids[0] == 0 {
		return []event.Member{{ID: 1}}
	}
	var members []event.Member
	for i, id := range g.ids {
		if id != 0 {
			members = append(members, event.Member{ID: id, Node: uint32(i)})
		}
	}
	return members
}

func (g group) isFormed() bool { return g.formed || g.ids[1] == 0 || g.joinedID != 0 }

// encode returns the founding record, or nothing for a single node.
func (g group) encode() []byte {
	if g == (group{}) {
		return nil
	}
	le := binary.LittleEndian
	b := le.AppendUint32(nil, g.node)
	var flags uint32
	if g.formed {
		flags |= groupFormed
	}
	if g.joinedID != 0 {
		flags |= groupJoined
	}
	if g.grown {
		flags |= groupGrown
	}
	if g.restoredAt != 0 {
		flags |= groupRestored
	}
	b = le.AppendUint32(b, flags)
	for _, m := range g.list() {
		b = le.AppendUint64(b, m.ID)
	}
	if g.joinedID != 0 {
		b = le.AppendUint64(b, g.joinedID)
	}
	if g.restoredAt != 0 {
		b = le.AppendUint64(b, g.restoredAt)
	}
	return b
}

// decodeGroup decodes the founding record of n bytes at the start of b. ok is false if the record is torn or corrupt.
func decodeGroup(b []byte, n, crc uint32) (g group, ok bool) {
	if n == 0 {
		return g, true
	}
	le := binary.LittleEndian
	if n < groupHead || n > groupHead+8*(MembersMax+2) || crc32.Checksum(b[:n], castagnoli) != crc {
		return g, false
	}
	flags := le.Uint32(b[4:])
	g.node = le.Uint32(b)
	g.formed = flags&groupFormed != 0
	g.grown = flags&groupGrown != 0
	for _, last := range []struct {
		flag  uint32
		value *uint64
	}{{groupRestored, &g.restoredAt}, {groupJoined, &g.joinedID}} {
		if flags&last.flag != 0 && n >= groupHead+8 {
			n -= 8
			*last.value = le.Uint64(b[n:])
		}
	}
	for i := range min(int(n)-groupHead, 8*MembersMax) / 8 {
		g.ids[i] = le.Uint64(b[groupHead+8*i:])
	}
	if g.ids == [MembersMax]uint64{1} {
		g.ids[0] = 0 // a single node has the same value with and without a record
	}
	return g, true
}

// checkFounding compares the options with the founding of the existing store.
func (id identity) checkFounding(node int, f *Founding) error {
	if node != int(id.group.node) {
		return fmt.Errorf("%w: this is node %d, but the data directory belongs to node %d of its cluster: "+
			"set node.index and node.count (--node-index, --node-count) as before", event.ErrInvalid, node, id.group.node)
	}
	if f == nil {
		return nil
	}
	differs := func(what string, given, existing any) error {
		return fmt.Errorf("%w: the cluster's founding has %s %v, but this data directory was made with %v",
			event.ErrInvalid, what, given, existing)
	}
	members := id.group.list()
	switch {
	case len(f.Members) != len(members):
		return differs("as number of nodes", len(f.Members), len(members))
	case f.Cluster != id.cluster:
		return differs("the cluster id", f.Cluster, id.cluster)
	case f.Salt != id.salt:
		// The salt is secret, so the error does not show it.
		return fmt.Errorf("%w: the cluster's founding has another salt than this data directory", event.ErrInvalid)
	}
	for i, m := range f.Members {
		if m != members[i] {
			return differs(fmt.Sprintf("for node %d the Raft id", i), m.ID, members[i].ID)
		}
	}
	return nil
}
