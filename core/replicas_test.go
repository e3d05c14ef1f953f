package core

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/vfs"
)

const member1 = "buckets/00001/member"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// numbered returns a map for a store with settings.
func numbered(number uint64) *placement.Map {
	m := placement.Everywhere(3, 3, 3)
	m.Number = number
	return m
}

// logged is how many entries the buckets of these tests have: they fill three segments.
const logged = 5

func fill(t *testing.T, s *Store, id event.BucketID) {
	t.Helper()
	b, err := s.Bucket(id)
	must(t, err)
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
	for i := range uint64(logged) {
		must(t, b.Append([]segment.Entry{{Kind: segment.ConfChange, Term: 1, Index: i + 1, Data: make([]byte, 3000)}}))
	}
}

// wholeDisk has the store of format 1 of a node of three, with all of it durable.
func wholeDisk(t *testing.T, node int) *vfs.Mem {
	t.Helper()
	fs, o := vfs.NewMem(vfs.MemOptions{}), settings(uint64(node))
	o.Node, o.Founding = node, NewFounding(actor.NewRand(7), 3)
	s := open(t, fs, o)
	for b := range event.BucketID(3) {
		fill(t, s, b)
	}
	fs.PowerCut(actor.NewRand(1), vfs.CutKeepsAll)
	return fs
}

// founder is the replica that node 0 of wholeDisk has.
var founder = ReplicaInfo{ID: NewFounding(actor.NewRand(7), 3).Members[0].ID, Shared: true}

// placedDisk has the store of node 0 with map 1, and no replica of bucket 2.
func placedDisk(t *testing.T) *vfs.Mem {
	t.Helper()
	fs := wholeDisk(t, 0)
	s := open(t, fs, settings(1))
	must(t, errors.Join(s.SaveMap(numbered(1)), s.DropReplica(2), s.Close()))
	return fs
}

// content is what a store has of a bucket.
type content struct {
	ReplicaInfo
	entries uint64
}

// contentOf returns zero if there is no replica. No bucket may be corrupt.
func contentOf(t *testing.T, s *Store, id event.BucketID) content {
	t.Helper()
	b, err := s.Bucket(id)
	if errors.Is(err, ErrNoReplica) {
		return content{ReplicaInfo: s.Replica(id)}
	}
	must(t, err)
	must(t, b.Frozen())
	return content{s.Replica(id), b.LastIndex()}
}

func filesOf(fs *vfs.Mem, b event.BucketID) []string {
	return slices.DeleteFunc(fs.Names(), func(name string) bool { return !strings.HasPrefix(name, bucketDir(b)) })
}

// TestOpen_StaysWhole: without a map a store gets none of the files that go with one.
func TestOpen_StaysWhole(t *testing.T) {
	fs := wholeDisk(t, 0)
	s := open(t, fs, settings(1))
	for b := range event.BucketID(3) {
		if got := contentOf(t, s, b); got != (content{founder, logged}) {
			t.Errorf("bucket %d: %+v", b, got)
		}
	}
	must(t, s.Close())
	state, err := fs.ReadFile(stateName)
	if err != nil || state[88]&1 != 0 || state[slotSize+88]&1 != 0 || s.Map() != nil || len(s.Warnings) > 0 {
		t.Errorf("placed %d and %d, map %v, warnings %q, %v", state[88], state[slotSize+88], s.Map(), s.Warnings, err)
	}
	for _, name := range fs.Names() {
		if name != "LOCK" && !strings.HasSuffix(name, ".state") && !strings.HasSuffix(name, ".seg") {
			t.Errorf("there is a file %s", name)
		}
	}
}

// TestSaveMap_KeepsRaftIDs: the first map gives each replica the id under which it has voted so far.
func TestSaveMap_KeepsRaftIDs(t *testing.T) {
	founding := NewFounding(actor.NewRand(7), 3)
	f := func(node int, founding *Founding, joinedAs, want uint64) {
		t.Helper()
		fs, o := vfs.NewMem(vfs.MemOptions{}), settings(1)
		o.Node, o.Founding, o.RaftID = node, founding, joinedAs
		s := open(t, fs, o)
		write(t, s)
		must(t, s.SaveMap(numbered(1)))
		for range 2 {
			if got := contentOf(t, s, 2); got != (content{ReplicaInfo{ID: want, Shared: true}, 1}) {
				t.Errorf("node %d has %+v, want the id %d", node, got, want)
			}
			fs.Kill()
			s = open(t, fs, o)
		}
	}
	f(0, nil, 0, 1)
	f(2, founding, 0, founding.Members[2].ID)
	f(2, founding, 77, 77)
}

// TestOpen_JoinedWithMap: a node that joins a cluster with a map begins without replicas.
func TestOpen_JoinedWithMap(t *testing.T) {
	fs, o := vfs.NewMem(vfs.MemOptions{}), joining()
	s := open(t, fs, o)
	if _, err := s.Bucket(1); !errors.Is(err, ErrNoReplica) || !reflect.DeepEqual(s.Map(), o.Map) {
		t.Fatalf("bucket 1: %v, map %+v", err, s.Map())
	}
	must(t, s.MakeReplica(1, 99))
	fill(t, s, 1)
	must(t, s.Close())
	s = open(t, fs, o)
	want := content{ReplicaInfo{ID: 99, Filling: true, Shared: true}, logged}
	if got := contentOf(t, s, 1); got != want || contentOf(t, s, 0) != (content{}) || len(s.Warnings) > 0 {
		t.Errorf("bucket 1: %+v, warnings %q", got, s.Warnings)
	}
	if id, _, err := ReadIdentity(fs); err != nil || !id.Placed || !id.HasPeers() || id.Index() != 11 {
		t.Errorf("%+v, %v", id, err)
	}
}

func joining() Options {
	o := settings(1)
	o.Node, o.RaftID, o.Founding, o.Map = 11, 77, NewFounding(actor.NewRand(7), 3), numbered(4)
	return o
}

func TestMakeReplica_KeepsOneThatExists(t *testing.T) {
	s := open(t, placedDisk(t), settings(1))
	if err := s.MakeReplica(1, 99); !errors.Is(err, event.ErrInvalid) || contentOf(t, s, 1) != (content{founder, logged}) {
		t.Errorf("%v, and there is %+v", err, contentOf(t, s, 1))
	}
}

// TestDropReplica_FullDisk: to give a replica up is how a full disk gets room.
func TestDropReplica_FullDisk(t *testing.T) {
	fs := placedDisk(t)
	s := open(t, fs, settings(1))
	fs.SetCapacity(fs.Used())
	must(t, s.DropReplica(1))
	if free, err := s.Free(); err != nil || free == 0 || len(filesOf(fs, 1)) > 0 {
		t.Errorf("%d bytes are free, %q are left, %v", free, filesOf(fs, 1), err)
	}
}

// TestSaveMap_FullDisk: the first map also writes a member file for each bucket.
func TestSaveMap_FullDisk(t *testing.T) {
	fs := wholeDisk(t, 0)
	s := open(t, fs, settings(1))
	b, err := s.Bucket(0)
	must(t, err)
	b.Compactor().Next(0, 0)
	fs.SetCapacity(fs.Used())
	must(t, s.SaveMap(numbered(1)))
	must(t, s.SaveMap(numbered(2)))
	must(t, s.SaveReplica(1, ReplicaInfo{ID: founder.ID}))
	must(t, s.WriteFile("peers.json", []byte("{}")))
}

// TestDropReplica_OtherDirectory: a volume of its own has a lost+found.
func TestDropReplica_OtherDirectory(t *testing.T) {
	const other = "buckets/00001/lost+found/17"
	fs := placedDisk(t)
	must(t, errors.Join(fs.MkdirAll("buckets/00001/lost+found"), vfs.WriteFile(fs, other, nil)))
	s := open(t, fs, settings(1))
	must(t, s.DropReplica(1))
	if left := filesOf(fs, 1); !slices.Equal(left, []string{other}) {
		t.Errorf("%q are left", left)
	}
	must(t, s.MakeReplica(1, 99))
}

// TestOpen_MemberBits flips each bit of the two records: the other one is used, and the file is repaired.
func TestOpen_MemberBits(t *testing.T) {
	fs := placedDisk(t)
	want, err := fs.ReadFile(member1)
	must(t, err)
	for _, record := range []int64{0, memberSecond} {
		for bit := range memberSize * 8 {
			c := fs.Clone()
			must(t, c.FlipBit(member1, record+int64(bit/8), uint8(bit%8)))
			got := contentOf(t, open(t, c, settings(2)), 1)
			if file, _ := c.ReadFile(member1); got != (content{founder, logged}) || !bytes.Equal(file, want) {
				t.Fatalf("record at %d, bit %d: %+v, mended: %t", record, bit, got, bytes.Equal(file, want))
			}
		}
	}
}

// TestOpen_MemberLost: a replica that has no id of its own keeps its log, and gets one that nobody ever had.
func TestOpen_MemberLost(t *testing.T) {
	neighbour, o := wholeDisk(t, 1), settings(1)
	o.Node = 1
	other := open(t, neighbour, o)
	must(t, other.SaveMap(numbered(1)))
	takeFrom := func(from *vfs.Mem, name string) func(*vfs.Mem) error {
		data, err := from.ReadFile(name)
		return func(fs *vfs.Mem) error { return errors.Join(err, vfs.WriteFile(fs, member1, data)) }
	}
	for what, lose := range map[string]func(*vfs.Mem) error{
		"missing": func(fs *vfs.Mem) error { return fs.Remove(member1) },
		"empty":   func(fs *vfs.Mem) error { return vfs.WriteFile(fs, member1, nil) },
		"damaged": func(fs *vfs.Mem) error {
			return errors.Join(fs.FlipBit(member1, 9, 0), fs.FlipBit(member1, memberSecond+9, 0))
		},
		"of another bucket": takeFrom(placedDisk(t), "buckets/00000/member"),
		"of another node":   takeFrom(neighbour, member1),
	} {
		fs := placedDisk(t)
		must(t, lose(fs))
		s := open(t, fs, settings(2))
		got := contentOf(t, s, 1)
		if got != (content{ReplicaInfo{ID: got.ID, Filling: true, Shared: true}, logged}) || got.ID == 0 ||
			got.ID == founder.ID || got.ID == other.Replica(1).ID {
			t.Errorf("%s: %+v", what, got)
		}
		if len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], member1) {
			t.Errorf("%s: warnings %q", what, s.Warnings)
		}
		fs.PowerCut(actor.NewRand(1), vfs.CutLosesAll)
		s = open(t, fs, settings(3))
		if contentOf(t, s, 1) != got || len(s.Warnings) > 0 {
			t.Errorf("%s: %+v after %+v, warnings %q", what, contentOf(t, s, 1), got, s.Warnings)
		}
	}
}

// TestOpen_MemberMisread: what a disk gets wrong once, or can't read, costs a replica neither its id nor its files.
func TestOpen_MemberMisread(t *testing.T) {
	fs := placedDisk(t)
	reads := vfs.On(vfs.OpRead).In(member1)
	for _, fault := range []vfs.Injector{
		reads.From(1, vfs.Verdict{Err: vfs.ErrIO}), vfs.FailNth(vfs.OpList, "00001", 1, vfs.ErrIO),
	} {
		if _, err := open(t, vfs.Inject(fs, fault), settings(2)).Bucket(1); !errors.Is(err, vfs.ErrIO) {
			t.Errorf("%v: %v", fault, err)
		}
		fs.Kill()
	}
	s := open(t, vfs.Inject(fs, reads.Nth(1, vfs.Verdict{Shift: 512})), settings(2))
	if got := contentOf(t, s, 1); got != (content{founder, logged}) {
		t.Errorf("after a wrong read: %+v", got)
	}
}

// TestOpen_MapLost: the replicas are served all the same, and nothing of the file is believed.
func TestOpen_MapLost(t *testing.T) {
	fs := placedDisk(t)
	file, err := fs.ReadFile(mapName)
	must(t, err)
	f := func(lose func(*vfs.Mem) error) {
		t.Helper()
		c := fs.Clone()
		must(t, lose(c))
		s := open(t, c, settings(2))
		if !reflect.DeepEqual(s.Map(), new(placement.Map)) || len(s.Warnings) != 1 ||
			contentOf(t, s, 1) != (content{founder, logged}) || contentOf(t, s, 2) != (content{}) {
			t.Fatalf("map %+v, warnings %q", s.Map(), s.Warnings)
		}
	}
	f(func(c *vfs.Mem) error { return c.Remove(mapName) })
	f(func(c *vfs.Mem) error { return writeMap(c, goldenSalt, numbered(1)) })
	for n := range file {
		f(func(c *vfs.Mem) error { return c.FlipBit(mapName, int64(n), uint8(n%8)) })
		f(func(c *vfs.Mem) error { return vfs.WriteFile(c, mapName, file[:n]) })
	}
	unreadable := vfs.Inject(fs, vfs.FailNth(vfs.OpRead, mapName, 1, vfs.ErrIO))
	if _, err := Open(unreadable, settings(2)); !errors.Is(err, vfs.ErrIO) {
		t.Errorf("a file that can't be read: %v", err)
	}
}

// TestReadReplicaInfo: tools see what the server sees, and change nothing.
func TestReadReplicaInfo(t *testing.T) {
	fs := placedDisk(t)
	must(t, errors.Join(fs.Remove("buckets/00000/member"), fs.Rename(member1, "buckets/00001/removed")))
	before := fs.Names()
	id, _, err := ReadIdentity(fs)
	must(t, err)
	s := open(t, fs, Options{ReadOnly: true})
	for b, want := range []error{nil, ErrNoReplica, ErrNoReplica} {
		_, opened := s.Bucket(event.BucketID(b))
		if c, err := ReadReplicaInfo(fs, id, event.BucketID(b)); c != (ReplicaInfo{}) || err != want || opened != want {
			t.Errorf("bucket %d: %+v, %v; opened: %v", b, c, err, opened)
		}
	}
	if !slices.Equal(fs.Names(), before) {
		t.Errorf("there were %q, and are %q", before, fs.Names())
	}
	fs = placedDisk(t)
	if c, err := ReadReplicaInfo(fs, id, 1); c != founder || err != nil {
		t.Errorf("a whole copy: %+v, %v", c, err)
	}
	if _, err := ReadReplicaInfo(vfs.Inject(fs, vfs.FailNth(vfs.OpOpen, member1, 1, vfs.ErrNotExist)), id,
		1); err != ErrNoReplica {
		t.Errorf("a copy that is given up while it is read: %v", err)
	}
}

// TestStore_Concurrent is for the race detector: each bucket has its goroutine, and the map has another.
func TestStore_Concurrent(t *testing.T) {
	fs := placedDisk(t)
	s := open(t, fs, settings(1))
	var all sync.WaitGroup
	errs := make([]error, 4)
	for b := range event.BucketID(3) {
		all.Go(func() {
			errs[b] = errors.Join(s.DropReplica(b), s.MakeReplica(b, 9), s.SaveReplica(b, ReplicaInfo{ID: 9}))
		})
	}
	all.Go(func() { errs[3] = s.SaveMap(numbered(2)) })
	all.Wait()
	must(t, errors.Join(errors.Join(errs...), s.Close()))
	s = open(t, fs, settings(2))
	for b := range event.BucketID(3) {
		if got := contentOf(t, s, b); got != (content{ReplicaInfo: ReplicaInfo{ID: 9}}) || s.Map().Number != 2 {
			t.Errorf("bucket %d: %+v, with map %d", b, got, s.Map().Number)
		}
	}
}
