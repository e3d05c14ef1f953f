package repair_test

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// newStore makes a store of two buckets that no server uses.
func newStore(t *testing.T, seed uint64) *vfs.Mem {
	t.Helper()
	s, err := storetest.New(seed, 2, 8)
	if err == nil {
		err = errors.Join(s.Append(100, 300), s.Reserve(5, 300), s.SaveCommits(), s.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return s.FS
}

func copyOf(t *testing.T, fs vfs.FS) *vfs.Mem {
	t.Helper()
	out := vfs.NewMem(vfs.MemOptions{})
	c, err := backup.New(fs, out, backup.Options{})
	for more := true; more && err == nil; {
		more, err = c.Step()
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func files(t *testing.T, fs *vfs.Mem) map[string]string {
	t.Helper()
	all, err := storetest.Files(fs)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// applyDurably carries out a plan, and fails unless a power cut would keep all of its changes.
func applyDurably(fs *vfs.Mem, p *repair.Plan) error {
	checkDurable := storetest.WatchDurability(fs)
	if err := p.Apply(); err != nil {
		return err
	}
	return checkDurable()
}

// apply repairs a store and returns what was done.
func apply(t *testing.T, fs *vfs.Mem, from vfs.FS) *repair.Plan {
	t.Helper()
	before := files(t, fs)
	p, err := repair.New(fs, repair.Options{From: from})
	if err != nil {
		t.Fatal(err)
	}
	if names := storetest.Differences(before, files(t, fs)); len(names) > 0 {
		t.Fatalf("the plan changed %v", names)
	}
	if err := applyDurably(fs, p); err != nil {
		t.Fatal(err)
	}
	return p
}

const (
	first  = "buckets/00000/0000000001.seg"
	second = "buckets/00000/0000000002.seg"
	state  = "buckets/00000/raft.state"
)

func TestRepair(t *testing.T) {
	whole := newStore(t, 1)
	out := copyOf(t, whole)
	want, err := storetest.Entries(whole.Clone())
	if err != nil {
		t.Fatal(err)
	}
	original := files(t, whole)
	segments, err := inspect.Segments(whole, 0)
	if err != nil {
		t.Fatal(err)
	}
	last := inspect.SegmentPath(0, segments[len(segments)-1])

	f := func(name string, corruption func(fs *vfs.Mem) error, alone bool) {
		t.Helper()
		corrupt := whole.Clone()
		if err := corruption(corrupt); err != nil {
			t.Fatal(err)
		}
		for _, from := range []vfs.FS{nil, out} {
			fs := corrupt.Clone()
			p, err := repair.New(fs, repair.Options{From: from})
			if err == nil {
				err = applyDurably(fs, p)
			}
			if from == nil && !alone {
				if err == nil && len(p.Left) == 0 {
					t.Errorf("%s: repaired without a copy: %+v", name, p.Actions)
				}
				continue
			}
			if err != nil || len(p.Actions) == 0 || len(p.Left) > 0 {
				t.Errorf("%s, copy %v: %v, %+v", name, from != nil, err, p)
				continue
			}
			got, err := storetest.Entries(fs.Clone())
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s, copy %v: the log differs, %v", name, from != nil, err)
			}
			now := files(t, fs)
			for _, changed := range storetest.Differences(original, now) {
				if !strings.HasPrefix(changed, p.Kept+"/") && changed != last && changed != state && changed != "store.state" {
					t.Errorf("%s, copy %v: %s differs from the original", name, from != nil, changed)
				}
			}
			if again := apply(t, fs, from); len(again.Actions) > 0 {
				t.Errorf("%s, copy %v: a second repair finds %+v", name, from != nil, again.Actions)
			}
		}
	}
	flip := func(file string, at ...int64) func(fs *vfs.Mem) error {
		return func(fs *vfs.Mem) error {
			for _, off := range at {
				if err := fs.FlipBit(file, off, 5); err != nil {
					return err
				}
			}
			return nil
		}
	}
	remove := func(file string) func(fs *vfs.Mem) error { return func(fs *vfs.Mem) error { return fs.Remove(file) } }
	size := int64(len(original[second]))
	f("a bit of a frame", flip(second, 2000), true)
	f("a bit of the last frame of a segment", flip(second, size-12), true)
	f("a bit of a header", flip(second, 20), true)
	f("the header of another segment", func(fs *vfs.Mem) error {
		return fs.Corrupt(second, 0, []byte(original[first][:segment.HeaderSize]))
	}, true)
	f("a bit of a table", flip(second, 70), true)
	f("a bit in each of two places", flip(second, 20, 2000), true)
	f("a bit in each of two segments", func(fs *vfs.Mem) error {
		return errors.Join(flip(first, 500)(fs), flip(second, 20)(fs))
	}, true)
	f("two bits of a frame", flip(second, 2000, 2001), false)
	f("zeros", func(fs *vfs.Mem) error { return fs.Corrupt(second, 1024, make([]byte, 1024)) }, false)
	f("header and first frames", func(fs *vfs.Mem) error { return fs.Corrupt(second, 0, make([]byte, 1024)) }, false)
	f("the first segment lost", remove(first), false)
	f("a segment lost", remove(second), false)
	f("the last segment lost", remove(last), false)
	f("a segment truncated", func(fs *vfs.Mem) error {
		file, err := fs.Open(second, vfs.Write)
		if err != nil {
			return err
		}
		return errors.Join(file.Truncate(1000), file.Close())
	}, false)
	f("raft.state lost", remove(state), true)
	f("raft.state overwritten", func(fs *vfs.Mem) error {
		return fs.Corrupt(state, 0, []byte(strings.Repeat("x", 8192)))
	}, true)
	f("store.state lost", remove("store.state"), false)
	f("a copy of store.state damaged", flip("store.state", 50), true)
}

// TestRepair_Acceptable: where nothing shows how long a log was, a backup may be older than its last events. Only
// the operator can decide to give their numbers again.
func TestRepair_Acceptable(t *testing.T) {
	s, err := storetest.New(1, 2, 8)
	if err == nil {
		err = errors.Join(s.Append(100, 300), s.SaveCommits())
	}
	if err != nil {
		t.Fatal(err)
	}
	out := copyOf(t, s.FS)
	want, err := storetest.Entries(out.Clone())
	if err == nil {
		err = errors.Join(s.Append(20, 300), s.SaveCommits(), s.Close())
	}
	newer := copyOf(t, s.FS)
	all, err2 := storetest.Entries(newer.Clone())
	names, err3 := s.FS.List("buckets/00000")
	if err = errors.Join(err, err2, err3); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if err := s.FS.Remove("buckets/00000/" + name); err != nil {
			t.Fatal(err)
		}
	}
	if p := apply(t, s.FS, out); !p.Acceptable || len(p.Left) != 1 || len(p.Actions) == 0 {
		t.Errorf("a lost bucket is repaired from an older backup: %+v, left %+v", p.Actions, p.Left)
	}
	for _, from := range []vfs.FS{out, newer} { // the newer one is found in the end
		p, err := repair.New(s.FS, repair.Options{From: from, AcceptLoss: true})
		if err == nil {
			err = applyDurably(s.FS, p)
		}
		if err != nil || len(p.Left) > 0 {
			t.Errorf("left %+v, %v", p.Left, err)
		}
		if got, err := storetest.Entries(s.FS.Clone()); err != nil || !reflect.DeepEqual(got[0], want[0]) {
			t.Errorf("bucket 0 has %d entries, expected %d: %v", len(got[0]), len(want[0]), err)
		}
		want = all
	}
}

// TestRepair_Vote: a replica of several never gets a raft.state without its vote.
func TestRepair_Vote(t *testing.T) {
	s, err := storetest.NewOfCluster(1, 2, 8, 3)
	if err == nil {
		err = errors.Join(s.Append(100, 300), s.SaveCommits(), s.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	whole := s.FS.Clone()
	if err := s.FS.Remove(state); err != nil {
		t.Fatal(err)
	}
	for _, from := range []vfs.FS{nil, copyOf(t, whole)} {
		p := apply(t, s.FS, from)
		if len(p.Actions) > 0 || len(p.Left) != 1 || !strings.Contains(p.Left[0].Reason, "start the node") {
			t.Errorf("%+v", p)
		}
	}
}

// TestRepair_VoteOfGrown: nor does one that was founded alone, even if nothing in its log says that there are others.
func TestRepair_VoteOfGrown(t *testing.T) {
	fs := newStore(t, 1)
	s, err := core.Open(fs, core.Options{Buckets: 2, Partitions: 8, Nodes: 3, Rand: actor.NewRand(1)})
	if err == nil {
		err = errors.Join(s.Close(), fs.Remove(state))
	}
	if err != nil {
		t.Fatal(err)
	}
	p := apply(t, fs, nil)
	if len(p.Actions) > 0 || len(p.Left) != 1 || !strings.Contains(p.Left[0].Reason, "start the node") {
		t.Errorf("%+v", p)
	}
}

// TestRepair_Keeps: the replaced file stays, under a new name each time.
func TestRepair_Keeps(t *testing.T) {
	fs := newStore(t, 1)
	for _, kept := range []string{"replaced/1", "replaced/2"} {
		if err := fs.FlipBit(second, 2000, 3); err != nil {
			t.Fatal(err)
		}
		corrupt, err := fs.ReadFile(second)
		if err != nil {
			t.Fatal(err)
		}
		if p := apply(t, fs, nil); p.Kept != kept {
			t.Errorf("kept in %s, want %s", p.Kept, kept)
		}
		if got, err := fs.ReadFile(kept + "/" + second); err != nil || !slices.Equal(got, corrupt) {
			t.Errorf("%s does not hold the damaged file: %v", kept, err)
		}
	}
}

// TestRepair_OldBackup: if the corrupt end of the log is longer than that of the backup, what the
// backup lacks stays as it is. A newer backup may help with it.
func TestRepair_OldBackup(t *testing.T) {
	s, err := storetest.New(1, 1, 4)
	if err == nil {
		err = errors.Join(s.Append(100, 300), s.Append(10, 0), s.SaveCommits())
	}
	if err != nil {
		t.Fatal(err)
	}
	old := copyOf(t, s.FS)
	if err := errors.Join(s.Append(5, 0), s.SaveCommits(), s.Close()); err != nil {
		t.Fatal(err)
	}
	newer := copyOf(t, s.FS)
	numbers, err := inspect.Segments(newer, 0)
	if err != nil {
		t.Fatal(err)
	}
	last := inspect.SegmentPath(0, numbers[len(numbers)-1])
	data, err := newer.ReadFile(last)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.FS.Corrupt(last, 0, make([]byte, len(data))); err != nil {
		t.Fatal(err)
	}
	if p := apply(t, s.FS, old); len(p.Actions) == 0 || len(p.Left) == 0 {
		t.Errorf("from the old backup: %+v, left %+v", p.Actions, p.Left)
	}
	if now, err := s.FS.ReadFile(last); err != nil || len(now) < len(data) {
		t.Errorf("%s was cut from %d to %d bytes, %v", last, len(data), len(now), err)
	}
	if p := apply(t, s.FS, newer); len(p.Left) > 0 {
		t.Errorf("from the newer backup: left %+v", p.Left)
	}
}

// TestRepair_StateAndEndLost: raft.state is lost, and the end of the log holds something else. Nothing tells how many
// entries there were, so it takes an operator to give them up.
func TestRepair_StateAndEndLost(t *testing.T) {
	fs := newStore(t, 1)
	names, err := inspect.Segments(fs, 0)
	if err != nil {
		t.Fatal(err)
	}
	last := inspect.SegmentPath(0, names[len(names)-1])
	data, err := fs.ReadFile(last)
	if err == nil {
		err = errors.Join(fs.Corrupt(last, 0, []byte(strings.Repeat("noise", len(data)/5))), fs.Remove(inspect.StatePath(0)))
	}
	if err != nil {
		t.Fatal(err)
	}
	p, err := repair.New(fs, repair.Options{})
	if err != nil || len(p.Left) == 0 || !p.Acceptable {
		t.Errorf("left is %v, %v", p.Left, err)
	}
}
