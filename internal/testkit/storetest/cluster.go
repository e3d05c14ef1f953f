package storetest

import (
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Cluster is the stores of nodes that have some buckets each.
type Cluster struct {
	Logs  [][]segment.Entry // by bucket; that of bucket 0 has a change of members
	Map   *placement.Map
	Nodes []*Node
}

// Node is the open store of a node of a Cluster.
type Node struct {
	*core.Store
	FS *vfs.Mem

	rand *actor.Rand
}

// NewCluster makes a cluster with 8 partitions and 150 transactions. assigned has, by bucket, the nodes with a whole
// replica.
func NewCluster(seed uint64, assigned ...[]int) (*Cluster, error) {
	s, err := New(seed, len(assigned), 8)
	if err != nil {
		return nil, err
	}
	err = s.Append(75, 300)
	_, changeErr := s.Change([]byte("a map"))
	if err = errors.Join(err, changeErr, s.Append(75, 300), s.SaveCommits()); err != nil {
		return nil, err
	}
	founding := s.store.Founding()
	c := &Cluster{Map: placement.Everywhere(slices.Max(slices.Concat(assigned...))+1, len(assigned), 3).Next()}
	for b := range assigned {
		c.Map.Buckets[b].Homes = assigned[b]
	}
	if err = s.Close(); err == nil {
		c.Logs, err = Entries(s.FS)
	}
	for i := 0; i < len(c.Map.Nodes) && err == nil; i++ {
		n := &Node{FS: vfs.NewMem(vfs.MemOptions{}), rand: s.rand}
		c.Nodes = append(c.Nodes, n)
		n.Store, err = core.Open(n.FS, core.Options{
			Buckets: len(assigned), Partitions: 8, SegmentSize: SegmentSize, Rand: s.rand, Owner: "a test",
			Founding: founding, Node: i, RaftID: core.NewRaftID(s.rand), Map: c.Map,
		})
		for b := range assigned {
			if err == nil && slices.Contains(assigned[b], i) {
				err = n.Get(event.BucketID(b), c.Logs[b], len(c.Logs[b]))
			}
		}
	}
	return c, err
}

// Fill makes a new replica of a bucket, which is still filling. It has some entries, and knows that so many are
// committed.
func (n *Node) Fill(id event.BucketID, entries []segment.Entry, commit int) error {
	if err := errors.Join(n.DropReplica(id), n.MakeReplica(id, core.NewRaftID(n.rand))); err != nil || len(entries) == 0 {
		return err
	}
	b, err := n.Bucket(id)
	if err != nil {
		return err
	}
	st := segment.State{Term: entries[len(entries)-1].Term}
	err = errors.Join(b.SaveState(st, true), b.Append(entries))
	st.Commit = uint64(commit)
	return errors.Join(err, b.SaveState(st, true))
}

// Get does the same, and notes that the replica has caught up.
func (n *Node) Get(id event.BucketID, entries []segment.Entry, commit int) error {
	if err := n.Fill(id, entries, commit); err != nil {
		return err
	}
	return n.SaveReplica(id, core.ReplicaInfo{ID: n.Replica(id).ID, Shared: true})
}

// Meanwhile returns fs, but calls change before the n-th operation, counted from 1. done says whether it came to that.
func Meanwhile(fs vfs.FS, n int, change func()) (_ vfs.FS, done func() bool) {
	m := &meanwhile{left: n, change: change}
	return vfs.Inject(fs, m), func() bool { return m.left <= 0 }
}

type meanwhile struct {
	left   int
	change func()
}

func (m *meanwhile) Before(vfs.Op) vfs.Verdict {
	m.left--
	if m.left == 0 {
		m.change()
	}
	return vfs.Verdict{}
}

func (*meanwhile) After(vfs.Op) {}

// GiveAway stores the first map, by which a second node has a bucket, and deletes that.
func (s *Store) GiveAway(id event.BucketID) error {
	m := placement.Everywhere(2, len(s.commits), 1).Next()
	for b := range m.Buckets {
		m.Buckets[b].Homes = []int{0}
	}
	m.Buckets[id].Homes = []int{1}
	return errors.Join(s.store.SaveMap(m), s.store.DropReplica(id))
}
