package core

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/vfs"
)

// TestOpen_Founding: the nodes of a cluster share its id, salt and members, and nobody is formed
// before it was told so.
func TestOpen_Founding(t *testing.T) {
	founding := NewFounding(actor.NewRand(7), 3)
	for node := range 3 {
		fs := vfs.NewMem(vfs.MemOptions{})
		o := settings(uint64(node))
		o.Node, o.Founding = node, founding
		s := open(t, fs, o)
		if s.Formed() {
			t.Fatalf("node %d is formed at once", node)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		o.Founding = nil // an existing store has its own
		s = open(t, fs, o)
		if s.Node() != node || s.Cluster() != founding.Cluster || s.Salt() != founding.Salt ||
			!slices.Equal(s.Members(), founding.Members) || s.Formed() {
			t.Fatalf("node %d: %+v", node, s.identity)
		}
		if err := s.SetFormed(); err != nil {
			t.Fatal(err)
		}
		fs.PowerCut(actor.NewRand(1), vfs.CutLosesAll)
		s = open(t, fs, o)
		if !s.Formed() {
			t.Errorf("node %d has forgotten that it is formed", node)
		}
	}
}

func TestOpen_Alone(t *testing.T) {
	s := open(t, vfs.NewMem(vfs.MemOptions{}), settings(1))
	if !slices.Equal(s.Members(), []event.Member{{ID: 1}}) || s.Node() != 0 || !s.Formed() {
		t.Errorf("a node alone: node %d, members %v, formed %t", s.Node(), s.Members(), s.Formed())
	}
}

func TestOpen_OtherFounding(t *testing.T) {
	founding := NewFounding(actor.NewRand(7), 3)
	fs := vfs.NewMem(vfs.MemOptions{})
	made := settings(1)
	made.Node, made.Founding = 1, founding
	if err := open(t, fs, made).Close(); err != nil {
		t.Fatal(err)
	}
	f := func(fs vfs.FS, change func(*Options, *Founding), words string) {
		t.Helper()
		o, other := made, *founding
		other.Members = slices.Clone(founding.Members)
		o.Founding = &other
		change(&o, &other)
		if _, err := Open(fs, o); !errors.Is(err, event.ErrInvalid) || !strings.Contains(err.Error(), words) {
			t.Errorf("%v does not say %q", err, words)
		}
	}
	f(fs, func(o *Options, _ *Founding) { o.Node = 2 }, "this is node 2, but the data directory belongs to node 1")
	f(fs, func(o *Options, _ *Founding) { o.Node = 3 }, "must be 0 to 2 in a cluster of 3 nodes, got 3")
	f(fs, func(_ *Options, f *Founding) { f.Cluster[3]++ }, "the cluster id "+founding.Cluster.String()[:6])
	f(fs, func(_ *Options, f *Founding) { f.Salt++ }, "another salt")
	f(fs, func(_ *Options, f *Founding) { f.Members[2].ID = 5 }, "for node 2 the Raft id 5")
	f(fs, func(_ *Options, f *Founding) { f.Members[2].ID = f.Members[0].ID }, "two nodes")
	f(fs, func(_ *Options, f *Founding) { f.Members[2].Node = 0 }, "member 2 of a founding must be of node 2, got node 0")
	f(fs, func(_ *Options, f *Founding) {
		f.Members = f.Members[:2]
	}, "as number of nodes 2, but this data directory was made with 3")
	f(fs, func(_ *Options, f *Founding) { f.Members = nil }, "founded by 1 to 7 nodes, got 0")
	f(vfs.NewMem(vfs.MemOptions{}), func(o *Options, _ *Founding) {
		o.Founding = nil
	}, "a new store of node 1 needs the founding")
}

// TestOpen_Grown: a node that was alone knows whether it is one of several now, and is the same store all the time.
func TestOpen_Grown(t *testing.T) {
	fs, o := vfs.NewMem(vfs.MemOptions{}), settings(1)
	first := Identity{}
	for i, nodes := range []int{1, 3, 3, 1, 0} {
		o.Nodes = nodes
		s := open(t, fs, o)
		if !slices.Equal(s.Members(), []event.Member{{ID: 1}}) || !s.Formed() {
			t.Errorf("start as one of %d: members %v, formed %t", nodes, s.Members(), s.Formed())
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		id, _, err := ReadIdentity(fs)
		if i == 0 {
			first = id
		}
		if err != nil || id.HasPeers() != (nodes > 1) || !id.Same(first) || !first.Same(id) {
			t.Errorf("after a start as one of %d: %+v, %v", nodes, id, err)
		}
	}
}

// TestOpen_Joined: a node that has joined one that was founded alone stays the node that it is.
func TestOpen_Joined(t *testing.T) {
	first := open(t, vfs.NewMem(vfs.MemOptions{}), settings(1))
	fs, o := vfs.NewMem(vfs.MemOptions{}), settings(2)
	o.Node, o.Nodes, o.RaftID = 1, 3, 77
	o.Founding = &Founding{Cluster: first.Cluster(), Salt: first.Salt(), Members: first.Members(), RestoredAt: 9}
	for life := range 4 {
		s := open(t, fs, o)
		if s.Node() != 1 || s.RaftID() != 77 || s.RestoredAt() != 9 || !slices.Equal(s.Members(), first.Members()) {
			t.Errorf("life %d: node %d with Raft id %d, founded by %v", life, s.Node(), s.RaftID(), s.Members())
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		o.Founding, o.RaftID = nil, 0
	}
}
