package core

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"

	"github.com/google/uuid"
)

func settings(seed uint64) Options {
	return Options{Buckets: 3, Partitions: 8, SegmentSize: 8192, Rand: actor.NewRand(seed), Owner: "pid 1"}
}

func open(t *testing.T, fs vfs.FS, o Options) *Store {
	t.Helper()
	s, err := Open(fs, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// write puts an entry into each bucket and makes it durable.
func write(t *testing.T, s *Store) {
	t.Helper()
	for id := range event.BucketID(s.Buckets()) {
		b, err := s.Bucket(id)
		if err != nil {
			t.Fatal(err)
		}
		if err := b.SaveState(segment.State{Term: 1, Vote: 1}, true); err != nil {
			t.Fatal(err)
		}
		if err := b.Append([]segment.Entry{{Kind: segment.Empty, Term: 1, Index: b.LastIndex() + 1}}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOpen_Identity(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	s := open(t, fs, settings(1))
	id, cluster, salt := s.ID(), s.Cluster(), s.Salt()
	if id == uuid.Nil || id.Version() != 4 || cluster == id || salt == 0 {
		t.Errorf("identity %s, cluster %s, salt %x", id, cluster, salt)
	}
	write(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	fs.PowerCut(actor.NewRand(1), vfs.CutKeepsAll)
	s = open(t, fs, settings(2))
	if s.ID() != id || s.Cluster() != cluster || s.Salt() != salt || s.Buckets() != 3 || s.Partitions() != 8 ||
		s.SegmentSize() != 8192 || len(s.Warnings) != 0 {
		t.Errorf("after reopen: %+v", s)
	}
	for id := range event.BucketID(3) {
		if b, err := s.Bucket(id); err != nil || b.LastIndex() != 1 {
			t.Errorf("bucket %d: %v", id, err)
		}
	}
	if _, err := s.Bucket(3); !errors.Is(err, event.ErrInvalid) {
		t.Errorf("bucket 3 of 3: %v", err)
	}
}

func TestOpen_Locked(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	s := open(t, fs, settings(1))
	var locked *vfs.LockedError
	if _, err := Open(fs, settings(1)); !errors.As(err, &locked) || !strings.Contains(err.Error(), "pid 1") {
		t.Errorf("second open: %v", err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	open(t, fs, settings(1))
	fs.Kill()
	open(t, fs, settings(1))
}

func TestOpen_OtherSettings(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	if err := open(t, fs, settings(1)).Close(); err != nil {
		t.Fatal(err)
	}
	refuse := func(change func(*Options), words ...string) {
		t.Helper()
		o := settings(1)
		change(&o)
		_, err := Open(fs, o)
		if !errors.Is(err, event.ErrInvalid) {
			t.Fatalf("open: %v", err)
		}
		for _, w := range words {
			if !strings.Contains(err.Error(), w) {
				t.Errorf("%q does not say %q", err, w)
			}
		}
	}
	refuse(func(o *Options) {
		o.Buckets = 4
	}, "bucket.count is 4, but this data directory was made with 3, which can't be changed; start with bucket.count = 3")
	refuse(func(o *Options) {
		o.Partitions = 64
	}, "partition.count is 64, but this data directory was made with 8, which can't be changed; "+
		"start with partition.count = 8")
	refuse(func(o *Options) { o.Buckets = 0 }, "bucket.count", "0")
	refuse(func(o *Options) { o.Partitions = 1 << 17 }, "partition.count")
	refuse(func(o *Options) { o.SegmentSize = 100 }, "segment.size_bytes", "100", "4096")
	refuse(func(o *Options) { o.Rand = nil })
	o := settings(1)
	o.SegmentSize = 1 << 20
	s := open(t, fs, o)
	if s.SegmentSize() != 8192 || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], "8192") {
		t.Errorf("segment size %d, warnings %q", s.SegmentSize(), s.Warnings)
	}
}

// TestOpen_NoSegmentSize: who asks for none gets the directory's, and is not
// warned of it.
func TestOpen_NoSegmentSize(t *testing.T) {
	f := func(made, want int64) {
		t.Helper()
		fs := vfs.NewMem(vfs.MemOptions{})
		for i, size := range []int64{made, 0} {
			o := settings(1)
			o.SegmentSize = size
			s := open(t, fs, o)
			if s.SegmentSize() != want || len(s.Warnings) != 1-i { // of a new store there is a warning
				t.Errorf("made with %d, opened with %d: segment size %d, warnings %q", made, size, s.SegmentSize(), s.Warnings)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
	f(8192, 8192)
	f(0, DefaultSegmentSize)
}

// TestOpen_Existing: a volume that is not mounted must not become a new store.
func TestOpen_Existing(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	o := settings(1)
	o.Existing = true
	if _, err := Open(fs, o); err == nil || !strings.Contains(err.Error(), "is the volume mounted") {
		t.Fatalf("a missing store: %v", err)
	}
	if err := open(t, fs, settings(1)).Close(); err != nil {
		t.Fatal(err)
	}
	if err := open(t, fs, o).Close(); err != nil {
		t.Fatal(err)
	}
}

// TestOpen_TwoLostWrites: two starts of a cluster's node die with their first write of store.state, each after another
// part of it. The power cut that follows must leave one of the two slots whole.
func TestOpen_TwoLostWrites(t *testing.T) {
	o := settings(1)
	o.Founding = NewFounding(actor.NewRand(7), 3)
	killed := func(fs *vfs.Mem, when vfs.Moment) {
		t.Helper()
		defer func() {
			if p := recover(); p != (crashed{}) {
				t.Fatalf("the start was not killed at its first write: %v", p)
			}
			fs.Kill()
		}()
		s, err := Open(vfs.Inject(fs, vfs.On(vfs.OpWrite).In(stateName).Crash(1, when, crashed{})), o)
		t.Fatal(s, err)
	}
	r := actor.NewRand(3)
	for range 1000 {
		fs := vfs.NewMem(vfs.MemOptions{Sector: 512})
		if err := open(t, fs, o).Close(); err != nil {
			t.Fatal(err)
		}
		killed(fs, vfs.AfterOp)
		killed(fs, vfs.Moment(r.Intn(3)))
		fs.PowerCut(r, vfs.CutKeepsSubset)
		if s, err := Open(fs, o); err != nil {
			t.Fatal(err)
		} else if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
func TestOpen_ReadOnly(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	if _, err := Open(fs, Options{ReadOnly: true, Owner: "tool"}); !errors.Is(err, vfs.ErrNotExist) {
		t.Errorf("read-only open of nothing: %v", err)
	}
	s := open(t, fs, settings(1))
	write(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, fs, Options{ReadOnly: true, Owner: "tool"})
	if s.Buckets() != 3 || s.Partitions() != 8 {
		t.Errorf("%d buckets, %d partitions", s.Buckets(), s.Partitions())
	}
	b, err := s.Bucket(0)
	if err != nil || b.LastIndex() != 1 {
		t.Fatalf("bucket 0: %v", err)
	}
	if err := b.SaveState(segment.State{Term: 3}, true); !errors.Is(err, event.ErrReadOnly) {
		t.Errorf("writing: %v", err)
	}
}

func TestOpen_NewerFormat(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	if err := open(t, fs, settings(1)).Close(); err != nil {
		t.Fatal(err)
	}
	id := identity{seq: 9, buckets: 3}
	b := id.encode()
	b[8] = byte(formatNewest + 1)
	setChecksum(b)
	if err := fs.Corrupt(stateName, 0, b); err != nil {
		t.Fatal(err)
	}
	_, err := Open(fs, settings(1))
	if !errors.Is(err, errFormat) || !strings.Contains(err.Error(), "it is 9") ||
		!strings.Contains(err.Error(), "use the later release") {
		t.Errorf("format 9: %v", err)
	}
}

// TestStore_CloseWithoutSpace: network file systems may report a full disk when a file is closed. Everything is synced
// then.
func TestStore_CloseWithoutSpace(t *testing.T) {
	disk := vfs.Inject(vfs.NewMem(vfs.MemOptions{}),
		vfs.On(vfs.OpClose).In(stateName).From(1, vfs.Verdict{Err: vfs.ErrNoSpace}))
	s, err := Open(disk, settings(1))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
