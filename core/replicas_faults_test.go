package core

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/testkit/slowtest"
	"sierradb/vfs"
)

// outcome is what a start finds.
type outcome struct {
	number  uint64 // of the map, 0 in format 1
	buckets [3]content
}

func outcomeOf(t *testing.T, fs *vfs.Mem) (o outcome) {
	t.Helper()
	s := open(t, fs, settings(3))
	if m := s.Map(); m != nil {
		o.number = m.Number
		if !reflect.DeepEqual(m, numbered(m.Number)) {
			t.Fatalf("the map is %+v", m)
		}
	}
	for b := range event.BucketID(3) {
		o.buckets[b] = contentOf(t, s, b)
		if o.buckets[b] == (content{}) && len(filesOf(fs, b)) > 0 {
			t.Fatalf("%q are left of a copy", filesOf(fs, b))
		}
	}
	return o
}

// gate lets an injector begin when the store is open.
type gate struct{ vfs.Injector }

// step is a change of a store that has to happen whole or not at all.
type step struct {
	disk   *vfs.Mem
	do     func(*Store) error
	before []outcome
	after  outcome
}

func steps(t *testing.T) map[string]step {
	full := content{founder, logged}
	placed := []outcome{{1, [3]content{full, full, {}}}}
	nameless := content{ReplicaInfo{ID: NewRaftID(settings(3).Rand), Filling: true, Shared: true}, logged}
	return map[string]step{
		"first map": {wholeDisk(t, 0), func(s *Store) error { return s.SaveMap(numbered(1)) },
			[]outcome{{0, [3]content{full, full, full}}}, outcome{1, [3]content{full, full, full}}},
		"next map": {placedDisk(t), func(s *Store) error { return s.SaveMap(numbered(2)) },
			placed, outcome{2, [3]content{full, full, {}}}},
		"make": {placedDisk(t), func(s *Store) error { return s.MakeReplica(2, 99) },
			placed, outcome{1, [3]content{full, full, {ReplicaInfo: ReplicaInfo{ID: 99, Filling: true, Shared: true}}}}},
		"save": {placedDisk(t), func(s *Store) error { return s.SaveReplica(1, ReplicaInfo{ID: founder.ID}) },
			placed, outcome{1, [3]content{full, {ReplicaInfo{ID: founder.ID}, logged}, {}}}},
		"drop": {placedDisk(t), func(s *Store) error { return s.DropReplica(1) },
			placed, outcome{1, [3]content{full, {}, {}}}},
		"drop without id": {placedDisk(t), func(s *Store) error {
			_ = s.fs.Remove(member1) // if it fails, the step is the one above
			return s.DropReplica(1)
		}, append(placed, outcome{1, [3]content{full, nameless, {}}}), outcome{1, [3]content{full, {}, {}}}},
	}
}

// begin opens the store on a copy of the disk, which has a fault from then on.
func (c step) begin(t *testing.T, fault vfs.Injector) (*vfs.Mem, *Store, *gate) {
	fs, g := c.disk.Clone(), &gate{vfs.All()}
	s := open(t, vfs.Inject(fs, g), settings(2))
	g.Injector = fault
	return fs, s, g
}

// check ends the process in each way. The next start must find the step whole, or not begun unless it was done. What
// it finds must last, since the node acts on it.
func (c step) check(t *testing.T, r *actor.Rand, fs *vfs.Mem, done bool, what string) {
	t.Helper()
	for mode := range vfs.CutModes + 1 {
		disk := fs.Clone()
		if mode < vfs.CutModes {
			disk.PowerCut(r, vfs.CutMode(mode))
		}
		got := outcomeOf(t, disk)
		if got != c.after && (done || !slices.Contains(c.before, got)) {
			t.Fatalf("%s, cut %d, done %t: %+v", what, mode, done, got)
		}
		disk.PowerCut(r, vfs.CutLosesAll)
		if again := outcomeOf(t, disk); again != got {
			t.Fatalf("%s, cut %d: %+v, and after a power cut %+v", what, mode, got, again)
		}
	}
}

// survives reports whether f has come to its end.
func survives(f func()) bool {
	defer func() {
		if p := recover(); p != nil && p != (crashed{}) {
			panic(p)
		}
	}()
	f()
	return true
}

// TestReplicas_Crashes ends each change of replicas and map at each operation, by a kill or a power cut.
func TestReplicas_Crashes(t *testing.T) {
	for name, c := range steps(t) {
		t.Run(name, func(t *testing.T) {
			r := actor.NewRand(9)
			for _, when := range []vfs.Moment{vfs.MidOp, vfs.AfterOp} {
				for n, done := 1, false; !done; n++ {
					fs, s, _ := c.begin(t, vfs.On().Crash(n, when, crashed{}))
					done = survives(func() { must(t, c.do(s)) })
					if done && n < 7 {
						t.Fatalf("it takes only %d operations", n-1)
					}
					c.check(t, r, fs, done, fmt.Sprintf("crash %v operation %d", when, n))
				}
			}
		})
	}
}

// TestReplicas_Errors fails each operation of each change. The store can be opened then, and another try succeeds.
func TestReplicas_Errors(t *testing.T) {
	slowtest.Skip(t)
	for name, c := range steps(t) {
		t.Run(name, func(t *testing.T) {
			r, count := actor.NewRand(9), new(vfs.Counter)
			_, s, _ := c.begin(t, count)
			must(t, c.do(s))
			for n := 1; n <= count.Ops; n++ {
				for _, fault := range []vfs.Injector{
					vfs.On().Nth(n, vfs.Verdict{Err: vfs.ErrIO, Short: 10, Drop: true}),
					vfs.On().From(n, vfs.Verdict{Err: vfs.ErrNoSpace}),
				} {
					fs, s, g := c.begin(t, fault)
					err := c.do(s)
					c.check(t, r, fs, err == nil, fmt.Sprint(fault))
					g.Injector = vfs.All()
					if err != nil {
						must(t, c.do(s))
						c.check(t, r, fs, true, fmt.Sprint("another try after ", fault))
					}
				}
			}
		})
	}
}

// TestReplicas_StartGoesOn: the start that deletes what is left of a replica is interrupted, too.
func TestReplicas_StartGoesOn(t *testing.T) {
	c, r := steps(t)["drop"], actor.NewRand(9)
	left, s, _ := c.begin(t, vfs.On(vfs.OpRename).Crash(1, vfs.AfterOp, crashed{}))
	if survives(func() { must(t, c.do(s)) }) {
		t.Fatal("nothing was renamed")
	}
	for n, done := 1, false; !done; n++ {
		fs := left.Clone()
		fault := vfs.On(vfs.OpRemove, vfs.OpSyncDir).Crash(n, vfs.AfterOp, crashed{})
		done = survives(func() { open(t, vfs.Inject(fs, fault), settings(2)) })
		c.check(t, r, fs, done, fmt.Sprint(fault))
	}
}

// TestOpen_JoiningCrashes: a node that joins has a store with its map, or none.
func TestOpen_JoiningCrashes(t *testing.T) {
	r := actor.NewRand(9)
	for n, done := 1, false; !done; n++ {
		fs := vfs.NewMem(vfs.MemOptions{})
		done = survives(func() { open(t, vfs.Inject(fs, vfs.On().Crash(n, vfs.AfterOp, crashed{})), joining()) })
		for mode := range vfs.CutModes {
			disk := fs.Clone()
			disk.PowerCut(r, vfs.CutMode(mode))
			exists, err := Exists(disk)
			must(t, err)
			o, want := joining(), numbered(5)
			o.Map = numbered(5)
			if exists {
				want = numbered(4)
			}
			if s := open(t, disk, o); !reflect.DeepEqual(s.Map(), want) || done && !exists {
				t.Fatalf("operation %d, cut %d: exists %t, map %+v", n, mode, exists, s.Map())
			}
		}
	}
}
