package inspect_test

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// found is what a walk over a bucket found.
type found struct {
	segments   []inspect.Segment
	offsets    map[uint64]int64  // of frames, by index
	files      map[uint64]string // in which they are
	entries    []uint64
	corruption []inspect.Corruption
}

func (w *found) Segment(s *inspect.Segment) error {
	w.segments = append(w.segments, *s)
	return nil
}

func (w *found) Frame(off int64, f *segment.Frame) error {
	w.entries = append(w.entries, f.Entry.Index)
	w.offsets[f.Entry.Index], w.files[f.Entry.Index] = off, w.segments[len(w.segments)-1].Name
	return nil
}

func (w *found) Corruption(d *inspect.Corruption) error {
	w.corruption = append(w.corruption, *d)
	return nil
}

func walk(t *testing.T, fs vfs.FS) (*found, *inspect.Log) {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	if err != nil {
		t.Fatal(err)
	}
	l, err := inspect.Open(fs, id, 0)
	if err != nil {
		t.Fatal(err)
	}
	w := &found{offsets: map[uint64]int64{}, files: map[uint64]string{}}
	if err := l.Walk(w); err != nil {
		t.Fatal(err)
	}
	return w, l
}

// newStore makes a store of one bucket with n transactions. It stays open, as under a server.
func newStore(t *testing.T, n int) *storetest.Store {
	t.Helper()
	s, err := storetest.New(1, 1, 4)
	if err == nil {
		err = s.Append(n, 300)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func TestWalk_Whole(t *testing.T) {
	s := newStore(t, 60)
	w, l := walk(t, s.FS)
	last, _, _ := l.Last()
	if len(w.entries) != 60 || last != 60 || len(w.corruption) != 0 || len(w.segments) < 4 {
		t.Fatalf("%d entries in %d segments, the last is %d, damage %v", len(w.entries), len(w.segments), last, w.corruption)
	}
	if l.Commit != 59 {
		t.Errorf("frames name commit index %d, want 59", l.Commit)
	}
	if err := s.SaveCommits(); err != nil {
		t.Fatal(err)
	}
	if _, l := walk(t, s.FS); l.Commit != 60 {
		t.Errorf("raft.state names commit index %d, want 60", l.Commit)
	}
}

// TestWalk_Corruption: whatever is corrupt, everything else is found, and what is missing is named.
func TestWalk_Corruption(t *testing.T) {
	whole := newStore(t, 60)
	if err := whole.SaveCommits(); err != nil {
		t.Fatal(err)
	}
	at, _ := walk(t, whole.FS)
	f := func(name string, corruption func(fs *vfs.Mem) error, file, reason string, missing ...uint64) {
		t.Helper()
		fs := whole.FS.Clone()
		if err := corruption(fs); err != nil {
			t.Fatal(err)
		}
		w, l := walk(t, fs)
		if len(w.corruption) != 1 || w.corruption[0].File != file || !strings.Contains(w.corruption[0].Reason, reason) {
			t.Errorf("%s: found %+v, want %q in %s", name, w.corruption, reason, file)
			return
		}
		var gone []uint64
		for i := uint64(1); i <= 60; i++ {
			if !slices.Contains(w.entries, i) {
				gone = append(gone, i)
			}
		}
		if !slices.Equal(gone, missing) || w.corruption[0].Missing() != uint64(len(missing)) {
			t.Errorf("%s: entries %v are missing, want %v; %+v", name, gone, missing, w.corruption[0])
		}
		if len(missing) > 0 && w.corruption[0].Next > 0 && len(l.Lost) == 0 {
			t.Errorf("%s: no lost events are named", name)
		}
	}
	flip := func(file string, off int64) func(fs *vfs.Mem) error {
		return func(fs *vfs.Mem) error { return fs.FlipBit(file, off, 3) }
	}
	all := func(from, to uint64) (out []uint64) {
		for i := from; i <= to; i++ {
			out = append(out, i)
		}
		return out
	}
	second, third := at.segments[1], at.segments[2]
	last := at.segments[len(at.segments)-1]
	f("payload", flip(at.files[20], at.offsets[20]+60), at.files[20], "checksum", 20)
	f("length", flip(at.files[20], at.offsets[20]+1), at.files[20], "", 20)
	f("last frame of a segment", flip(at.files[third.Base-1], at.offsets[third.Base-1]+40), second.Name,
		"checksum", third.Base-1)
	f("last frame", flip(at.files[60], at.offsets[60]+40), at.files[60], "checksum", 60)
	f("header", flip(second.Name, 30), second.Name, "header's checksum")
	f("table", flip(second.Name, 75), second.Name, "table")
	f("header of the first segment", flip(at.segments[0].Name, 30), at.segments[0].Name, "header's checksum")
	f("first segment lost", func(fs *vfs.Mem) error {
		return fs.Remove(at.segments[0].Name)
	}, at.segments[0].Name, "missing", all(1, second.Base-1)...)
	f("segment lost", func(fs *vfs.Mem) error {
		return fs.Remove(second.Name)
	}, second.Name, "missing", all(second.Base, third.Base-1)...)
	f("last segment lost", func(fs *vfs.Mem) error {
		return fs.Remove(last.Name)
	}, last.Name, "missing", all(last.Base, 60)...)
	f("segment truncated", func(fs *vfs.Mem) error {
		file, err := fs.Open(second.Name, vfs.Write)
		if err != nil {
			return err
		}
		defer file.Close()
		return file.Truncate(at.offsets[third.Base-2] + 10)
	}, second.Name, "", third.Base-2, third.Base-1)
	f("raft.state lost", func(fs *vfs.Mem) error {
		return fs.Remove(inspect.StatePath(0))
	}, inspect.StatePath(0), "missing")
}

// TestWalk_Unfinished: what follows the commit index is no corruption, but a write in progress.
func TestWalk_Unfinished(t *testing.T) {
	s := newStore(t, 60)
	at, _ := walk(t, s.FS)
	if err := s.FS.FlipBit(at.files[60], at.offsets[60]+30, 0); err != nil {
		t.Fatal(err)
	}
	w, _ := walk(t, s.FS)
	if len(w.corruption) != 0 || len(w.entries) != 59 {
		t.Errorf("%d entries, damage %v; want 59 and none", len(w.entries), w.corruption)
	}
}

// TestWalk_FileRemoved: a server may remove a reserved segment after the directory was read.
func TestWalk_FileRemoved(t *testing.T) {
	s := newStore(t, 60)
	at, _ := walk(t, s.FS)
	reserved := inspect.SegmentPath(0, uint64(len(at.segments))+1)
	id, _, err := core.ReadIdentity(s.FS)
	if err == nil {
		err = vfs.WriteFile(s.FS, reserved, make([]byte, 100))
	}
	if err != nil {
		t.Fatal(err)
	}
	l, err := inspect.Open(s.FS, id, 0)
	if err == nil {
		err = s.FS.Remove(reserved)
	}
	w := &found{offsets: map[uint64]int64{}, files: map[uint64]string{}}
	if err == nil {
		err = l.Walk(w)
	}
	if err != nil || len(w.entries) != 60 || len(w.corruption) > 0 {
		t.Errorf("%d entries, damage %v, %v", len(w.entries), w.corruption, err)
	}
}

func TestSegments_MissingDirectory(t *testing.T) {
	if n, err := inspect.Segments(vfs.NewMem(vfs.MemOptions{}), event.BucketID(3)); len(n) != 0 || err != nil {
		t.Errorf("%v, %v", n, err)
	}
}

// A segment that was begun while the log was corrupt keeps a table whose sequences are too low, also after the repair.
// newUnsureStore makes segment 3 such a one.
func newUnsureStore(t *testing.T) (*storetest.Store, core.Identity) {
	s, err := storetest.New(1, 1, 1)
	must(t, err)
	must(t, s.Append(60, 300))
	must(t, s.SaveCommits())
	id, _, err := core.ReadIdentity(s.FS)
	must(t, err)
	file, err := s.FS.ReadFile(inspect.SegmentPath(0, 3))
	must(t, err)
	h, _, err := segment.DecodeHeader(segment.Seed(id.Salt, 0, 3), 3, file)
	must(t, err)
	h.NextSequences[0].Sequence--
	h.NextSequences[0].Unsure = true
	must(t, s.FS.Corrupt(inspect.SegmentPath(0, 3), 0, segment.AppendHeader(nil, h)))
	return s, id
}

func TestSkip_UnsureTableIsNoCorruption(t *testing.T) {
	s, id := newUnsureStore(t)
	l, err := inspect.Open(s.FS, id, 0)
	must(t, err)
	for range 2 {
		_, err := l.Skip()
		must(t, err)
	}
	got := &found{offsets: map[uint64]int64{}, files: map[uint64]string{}}
	must(t, l.Walk(got))
	if len(got.corruption) > 0 || len(got.entries) == 0 || len(l.Lost) > 0 {
		t.Errorf("%d entries behind two segments, with the corruption %v and the loss %v",
			len(got.entries), got.corruption, l.Lost)
	}
}

func TestWalk_UnsureTableBehindALoss(t *testing.T) {
	s, _ := newUnsureStore(t)
	must(t, s.FS.Remove(inspect.SegmentPath(0, 2)))
	if got, _ := walk(t, s.FS); len(got.corruption) != 1 {
		t.Errorf("only segment 2 is lost, and the walk finds %v", got.corruption)
	}
}
