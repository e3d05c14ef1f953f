package inspect_test

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// firstNode returns node 0 of a cluster, which has buckets 0 and 1, and not bucket 2.
func firstNode(t *testing.T) (*storetest.Cluster, *storetest.Node, core.Identity) {
	t.Helper()
	c, err := storetest.NewCluster(1, []int{0}, []int{0}, []int{1})
	if err != nil {
		t.Fatal(err)
	}
	id, _, err := core.ReadIdentity(c.Nodes[0].FS)
	if err != nil {
		t.Fatal(err)
	}
	return c, c.Nodes[0], id
}

func TestVerify_Holdings(t *testing.T) {
	c, n, id := firstNode(t)
	f := func(what string, change error, b event.BucketID, want inspect.Holding, entries int) {
		t.Helper()
		r, err := inspect.Verify(n.FS, id, b, nil)
		if err = errors.Join(change, err); err != nil || r.Holding != want || r.Entries != uint64(entries) ||
			(len(r.Corruption) > 0) != (want == inspect.ReplicaLost) {
			t.Errorf("%s: %+v, %v; want %v with %d entries", what, r, err, want, entries)
		}
	}
	f("at home", nil, 1, inspect.ReplicaWhole, len(c.Logs[1]))
	f("at home elsewhere", nil, 2, inspect.ReplicaAbsent, 0)
	m := c.Map.Next()
	m.Buckets[2] = placement.Bucket{Homes: []int{0}, Move: placement.Move{From: 1, To: 0, Why: placement.Balance}}
	f("about to come", n.SaveMap(m), 2, inspect.ReplicaAbsent, 0)
	m = m.Next()
	m.Buckets[2] = placement.Bucket{Homes: []int{0}}
	f("the map has forgotten the move", n.SaveMap(m), 2, inspect.ReplicaAbsent, 0)
	f("just made", n.Fill(2, nil, 0), 2, inspect.ReplicaFilling, 0)
	f("filling", n.Fill(2, c.Logs[2][:9], 9), 2, inspect.ReplicaFilling, 9)
	f("its directory is gone", n.DropReplica(1), 1, inspect.ReplicaLost, 0)
	f("its directory is empty", n.FS.MkdirAll(core.BucketDir(1)), 1, inspect.ReplicaLost, 0)
	m = m.Next()
	m.Buckets[1] = placement.Bucket{Homes: []int{0, 1}, Move: placement.Move{To: 1, Why: placement.Shortage}}
	f("gone while another node gets it", n.SaveMap(m), 1, inspect.ReplicaLost, 0)
}

// TestVerify_Replacement: a new store is assigned its buckets before it has them.
func TestVerify_Replacement(t *testing.T) {
	c, err := storetest.NewCluster(1, []int{0, 1}, []int{0, 1}, []int{0})
	if err != nil {
		t.Fatal(err)
	}
	fs, rand := vfs.NewMem(vfs.MemOptions{}), actor.NewRand(2)
	s, err := core.Open(fs, core.Options{
		Buckets: 3, Partitions: 8, SegmentSize: storetest.SegmentSize, Rand: rand, Owner: "a test",
		Founding: c.Nodes[0].Founding(), RaftID: core.NewRaftID(rand), Map: c.Map,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	f := func(what string, change error, b event.BucketID, want inspect.Holding) {
		t.Helper()
		id, _, idErr := core.ReadIdentity(fs)
		r, err := inspect.Verify(fs, id, b, nil)
		if err = errors.Join(change, idErr, err); err != nil || r.Holding != want ||
			(len(r.Corruption) > 0) != (want == inspect.ReplicaLost) {
			t.Fatalf("%s: %+v, %v; want %v", what, r, err, want)
		}
	}
	f("no other node has it", nil, 2, inspect.ReplicaLost)
	transfer := s.NewTransfer(0, core.NewRaftID(rand), c.Nodes[1].FS, nil)
	for done := false; !done; {
		f("being transferred", err, 0, inspect.ReplicaAbsent)
		done, err = transfer.Step(1 << 10)
	}
	f("transferred", err, 0, inspect.ReplicaFilling)
	f("lost after the transfer", s.DropReplica(0), 0, inspect.ReplicaLost)
	f("waiting for its turn", nil, 1, inspect.ReplicaAbsent)
	f("made empty", s.MakeReplica(1, core.NewRaftID(rand)), 1, inspect.ReplicaFilling)
	f("lost after that", s.DropReplica(1), 1, inspect.ReplicaLost)
}

// TestVerify_ReplicaMoves: at any moment of a reading, the node deletes its replica, and perhaps begins the next one.
func TestVerify_ReplicaMoves(t *testing.T) {
	c, n, id := firstNode(t)
	for _, anew := range []bool{false, true} {
		for op := 1; ; op++ {
			err := n.Get(2, c.Logs[2], len(c.Logs[2]))
			fs, moved := storetest.Meanwhile(n.FS, op, func() {
				if err = errors.Join(err, n.DropReplica(2)); anew {
					err = errors.Join(err, n.Fill(2, c.Logs[2][:3], 3))
				}
			})
			r, readErr := inspect.Verify(fs, id, 2, nil)
			want := map[inspect.Holding]int{inspect.ReplicaWhole: len(c.Logs[2]), inspect.ReplicaFilling: 3}[r.Holding]
			if err = errors.Join(err, readErr); err != nil || len(r.Corruption) > 0 || r.Entries != uint64(want) {
				t.Fatalf("before operation %d, anew %t: %+v, %v", op, anew, r, err)
			}
			if !moved() {
				break
			}
		}
	}
}

// TestVerify_FirstMap: the node stores its first map after a tool has read store.state, and gives a bucket away.
func TestVerify_FirstMap(t *testing.T) {
	s, err := storetest.New(1, 2, 8)
	if err != nil {
		t.Fatal(err)
	}
	id, _, err := core.ReadIdentity(s.FS)
	if err = errors.Join(err, s.Append(20, 100), s.GiveAway(1)); err != nil {
		t.Fatal(err)
	}
	if r, err := inspect.Verify(s.FS, id, 1, nil); err != nil || r.Holding != inspect.ReplicaAbsent ||
		len(r.Corruption) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestVerifyPlaced(t *testing.T) {
	_, n, id := firstNode(t)
	f := func(change error, want ...string) {
		t.Helper()
		corruption, err := inspect.VerifyPlaced(n.FS, id)
		var got []string
		for _, d := range corruption {
			got = append(got, d.File)
		}
		if err = errors.Join(change, err); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q are damaged, %v; want %q", got, err, want)
		}
	}
	f(nil)
	f(n.FS.FlipBit(core.ReplicaInfoPath(1), 9, 0), "buckets/00001/member")
	f(n.FS.FlipBit(core.MapName, 9, 0), "placement", "buckets/00001/member")
	f(errors.Join(n.FS.Remove(core.MapName), n.FS.Remove(core.ReplicaInfoPath(1))), "placement")
}

// TestReadEnd: the end of a log is found without its first segments, and behind its commit index.
func TestReadEnd(t *testing.T) {
	c, n, id := firstNode(t)
	last := uint64(len(c.Logs[1]))
	log := append(c.Logs[1], segment.Entry{Kind: segment.Empty, Term: 4, Index: last + 1})
	if err := n.Get(1, log, int(last)); err != nil {
		t.Fatal(err)
	}
	fs := vfs.Inject(n.FS, vfs.On(vfs.OpRead).In(inspect.SegmentPath(1, 1)).From(1, vfs.Verdict{Err: vfs.ErrIO}))
	if end, err := inspect.ReadEnd(fs, id, 1); err != nil || end != (inspect.End{Term: 4, Index: last + 1, Commit: last}) {
		t.Errorf("%+v, %v; %d entries are committed", end, err, last)
	}
}
