package inspect_test

import (
	"errors"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// busyFS lets a server work before each operation of a reader.
type busyFS struct {
	vfs.FS
	work func()
}

func (fs busyFS) Open(name string, flag vfs.Flag) (vfs.File, error) {
	fs.work()
	f, err := fs.FS.Open(name, flag)
	return busyFile{f, fs.work}, err
}

func (fs busyFS) List(dir string) ([]string, error) {
	fs.work()
	return fs.FS.List(dir)
}

type busyFile struct {
	vfs.File
	work func()
}

func (f busyFile) ReadAt(p []byte, off int64) (int, error) {
	f.work()
	return f.File.ReadAt(p, off)
}

func (f busyFile) Size() (int64, error) {
	f.work()
	return f.File.Size()
}

// TestVerify_BesideServer: while a log is read, a server appends to it, rolls segments, dies and starts again. None
// of that looks like corruption.
func TestVerify_BesideServer(t *testing.T) {
	slowtest.Long(t)
	restarts, seeds := 0, slowtest.Size(600, 40)
	for seed := range uint64(seeds) {
		r := actor.NewRand(seed)
		s, err := storetest.New(seed, 1, 4)
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		check(err)
		check(s.Append(r.Range(1, 40), 300))
		id, _, err := core.ReadIdentity(s.FS)
		check(err)
		work := func() {
			switch r.Intn(12) {
			case 0, 1, 2:
				check(s.Append(r.Range(1, 20), 300))
			case 3:
				check(s.Reserve(r.Range(1, 20), 600))
			case 4:
				check(s.SaveCommits())
			case 5:
				restarts++
				check(s.Restart(r.Chance(1, 2)))
			}
		}
		rep, err := inspect.Verify(busyFS{s.FS, work}, id, 0, nil)
		check(err)
		if len(rep.Corruption) > 0 {
			t.Errorf("seed %d: %d entries and this damage were found: %+v", seed, rep.Entries, rep.Corruption)
		}
		check(s.Close())
	}
	if restarts < seeds {
		t.Errorf("the servers started again %d times", restarts)
	}
}

// TestVerify_BesideFollower: at any moment of a walk, a follower may replace the entries that are not committed.
// Neither its old note that they were synced nor the new leader's commit index makes that look like corruption.
func TestVerify_BesideFollower(t *testing.T) {
	f := func(last uint64, commits bool) {
		t.Helper()
		for moment := 1; ; moment++ {
			s, err := storetest.NewFollower(uint64(moment))
			if err != nil {
				t.Fatal(err)
			}
			id, _, err := core.ReadIdentity(s.FS)
			var replaceErr error
			fs, done := storetest.Meanwhile(s.FS, moment, func() { replaceErr = s.FollowNewLeader(last, commits) })
			rep, verifyErr := inspect.Verify(fs, id, 0, nil)
			if err := errors.Join(err, replaceErr, verifyErr, s.Close()); err != nil {
				t.Fatal(err)
			}
			if len(rep.Corruption) > 0 || rep.Last < storetest.FollowerCommit {
				t.Fatalf("new log up to %d at operation %d: %d entries, %+v", last, moment, rep.Last, rep.Corruption)
			}
			if !done() {
				return
			}
		}
	}
	f(storetest.FollowerCommit+1, false)
	f(storetest.FollowerLast, false)
	f(storetest.FollowerLast+15, true)
}

// TestVerify_CorruptBesideFollower: a follower's writes do not hide corruption before the entries that it replaces.
func TestVerify_CorruptBesideFollower(t *testing.T) {
	for moment := 1; ; moment++ {
		s, err := storetest.NewFollower(1)
		if err != nil {
			t.Fatal(err)
		}
		at, _ := walk(t, s.FS)
		id, _, err := core.ReadIdentity(s.FS)
		err = errors.Join(err, s.FS.FlipBit(at.files[5], at.offsets[5]+40, 0))
		var replaceErr error
		fs, done := storetest.Meanwhile(s.FS, moment, func() { replaceErr = s.FollowNewLeader(40, true) })
		rep, verifyErr := inspect.Verify(fs, id, 0, nil)
		if err := errors.Join(err, replaceErr, verifyErr, s.Close()); err != nil {
			t.Fatal(err)
		}
		if len(rep.Corruption) != 1 || rep.Corruption[0].First != 5 {
			t.Fatalf("operation %d: %+v, want entry 5", moment, rep.Corruption)
		}
		if !done() {
			return
		}
	}
}

// frameVisitor is a function that gets the frames of a walk. Corruption ends the walk.
type frameVisitor func(*segment.Frame) error

func (frameVisitor) Segment(*inspect.Segment) error { return nil }

func (v frameVisitor) Frame(_ int64, f *segment.Frame) error { return v(f) }

func (frameVisitor) Corruption(d *inspect.Corruption) error { return &d.CorruptionError }

// TestWalk_CommitOfReplacedEntries: a new leader's commit index does not count for the replaced entries that a walk has
// read, wherever the new log ends.
func TestWalk_CommitOfReplacedEntries(t *testing.T) {
	f := func(seed, replaceAt, last uint64) {
		t.Helper()
		s, err := storetest.NewFollower(seed)
		if err != nil {
			t.Fatal(err)
		}
		id, _, idErr := core.ReadIdentity(s.FS)
		log, err := inspect.Open(s.FS, id, 0)
		if err := errors.Join(idErr, err); err != nil {
			t.Fatal(err)
		}
		err = log.Walk(frameVisitor(func(f *segment.Frame) error {
			if f.Entry.Index != replaceAt {
				return nil
			}
			return s.FollowNewLeader(last, true)
		}))
		if err := errors.Join(err, s.Close()); err != nil {
			t.Fatal(err)
		}
		if log.Commit != storetest.FollowerCommit {
			t.Errorf("seed %d, new log up to %d after entry %d was read: the commit index is %d", seed, last, replaceAt,
				log.Commit)
		}
	}
	for seed := range uint64(4) {
		for last := uint64(storetest.FollowerCommit + 2); last <= storetest.FollowerLast+2; last++ {
			f(seed, storetest.FollowerCommit+3, last)
			f(seed, storetest.FollowerLast, last)
		}
	}
}
