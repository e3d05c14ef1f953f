package inspect_test

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestVerifyDeleted(t *testing.T) {
	s, err := storetest.New(1, 1, 4)
	must(t, err)
	defer s.Close()
	must(t, s.Append(100, 300))
	id, _, err := core.ReadIdentity(s.FS)
	must(t, err)
	before := s.FS.Clone()
	at, deleted, err := s.DeleteSome()
	must(t, err)
	named := func(fs vfs.FS, at event.Place) (r inspect.Report, files []string) {
		t.Helper()
		r, remnants, err := inspect.VerifyDeleted(fs, id, 0, at, nil)
		must(t, err)
		aside, err := inspect.SetAside(fs)
		must(t, err)
		for _, f := range append(remnants, aside...) {
			files = append(files, f.File)
		}
		return r, files
	}

	_, files := named(s.FS, at)
	for _, e := range deleted {
		if name := inspect.SegmentPath(0, e.At.Segment); !slices.Contains(files, name) {
			t.Errorf("%s is not among %v", name, files)
		}
	}
	if _, files := named(s.FS, event.Place{Segment: 1, Offset: deleted[0].At.Offset}); files != nil {
		t.Errorf("before the deletions: %v", files)
	}
	if r, files := named(before, at); len(files) < r.Segments {
		t.Errorf("a copy from before the deletions: %v", files)
	}

	must(t, s.Append(30, 300))
	must(t, s.Compact())
	events, err := s.Events()
	must(t, err)
	r, files := named(s.FS, at)
	if files != nil || r.Corruption != nil || r.Frail != nil || r.Events != uint64(len(events)) ||
		r.Tombstones < uint64(len(deleted)) {
		t.Errorf("after the sweep: %v, %+v, want %d events", files, r, len(events))
	}
	if _, files := named(s.FS, event.Place{Segment: at.Segment, Offset: at.Offset, CRC: at.CRC + 1}); files == nil {
		t.Error("a position of another history names no file")
	}

	first := inspect.SegmentPath(0, 1)
	want := []string{first, first + ".swept.tmp", first + ".misfiled", "replaced/1/" + first}
	must(t, s.FS.MkdirAll("replaced/1/"+core.BucketDir(0)))
	for _, name := range append(want[1:], "replaced/1/store.state") {
		must(t, vfs.WriteFile(s.FS, name, nil))
	}
	must(t, s.FS.FlipBit(first, 100, 0))
	must(t, s.FS.FlipBit(inspect.SegmentPath(0, 3), 0, 0))
	want = slices.Insert(want, 2, inspect.SegmentPath(0, 2)) // the missing entries may have begun it
	if r, files := named(s.FS, at); !slices.Equal(files, want) || len(r.Frail) != 1 {
		t.Errorf("got %v, want %v; frail: %v", files, want, r.Frail)
	}
}

func TestKeptStreams(t *testing.T) {
	s, err := storetest.New(2, 1, 4)
	must(t, err)
	defer s.Close()
	id, _, err := core.ReadIdentity(s.FS)
	must(t, err)
	must(t, s.Append(60, 300))
	for _, step := range []func() error{
		func() error { _, _, err := s.DeleteSome(); return err },
		s.WriteIndex,
		func() error { return s.Append(20, 300) },
		func() error { _, _, err := s.DeleteSome(); return err },
		s.Compact,
	} {
		must(t, step())
		events, err := s.Events()
		must(t, err)
		events = slices.DeleteFunc(events, func(e storetest.Written) bool { return e.Fate == event.Trimmed })
		want, got := make(map[string]int), make(map[string]int)
		for _, e := range events {
			want[e.Stream]++
		}
		n, corruption, err := inspect.KeptStreams(s.FS, id, 0, func(s event.StreamEnd, first event.Version) {
			got[s.Stream.ID] = int(s.Last-first) + 1
		})
		if err != nil || corruption != nil || n != uint64(len(events)) || !maps.Equal(got, want) {
			t.Fatalf("%d events, want %d; %v, %v\n%v, want\n%v", n, len(events), corruption, err, got, want)
		}
	}
}

// The streams are in the index file itself. The first segment is removed, so that a walk of the log would report it.
func TestStreams_NeedNoTermsFile(t *testing.T) {
	s, err := storetest.New(2, 1, 4)
	must(t, err)
	defer s.Close()
	id, _, err := core.ReadIdentity(s.FS)
	must(t, err)
	must(t, errors.Join(s.Append(60, 300), s.WriteIndex()))
	want, _, err := inspect.KeptStreams(s.FS, id, 0, func(event.StreamEnd, event.Version) {})
	must(t, err)
	fs := s.FS.Clone()
	names := fs.Names()
	must(t, errors.Join(fs.Remove(names[slices.IndexFunc(names, index.IsTerms)]), fs.Remove(inspect.SegmentPath(0, 1))))
	got, corruption, err := inspect.KeptStreams(fs, id, 0, func(event.StreamEnd, event.Version) {})
	if got != want || corruption != nil || err != nil {
		t.Errorf("%d events, want %d; %v, %v", got, want, corruption, err)
	}
}

// TestVerifyDeleted_Index: an index file has the names of the events that were whole when it was made.
func TestVerifyDeleted_Index(t *testing.T) {
	s, err := storetest.New(1, 1, 4)
	must(t, err)
	defer s.Close()
	indexed := func() (fs *vfs.Mem, name string) {
		must(t, s.SaveCommits())
		fs = s.FS.Clone()
		store, err := core.Open(fs, core.Options{Buckets: 1, Partitions: 4, Rand: actor.NewRand(1), Owner: "a test"})
		must(t, err)
		b, err := store.Bucket(0)
		must(t, err)
		must(t, errors.Join(b.Finish(), store.Close()))
		return fs, fs.Names()[slices.IndexFunc(fs.Names(), index.IsTerms)]
	}
	must(t, s.Append(100, 300))
	before, stale := indexed()
	at, _, err := s.DeleteSome()
	must(t, errors.Join(err, s.Append(30, 300), s.Compact()))
	fs, _ := indexed()
	id, _, err := core.ReadIdentity(fs)
	must(t, err)
	if _, files, err := inspect.VerifyDeleted(fs, id, 0, at, nil); err != nil || files != nil {
		t.Errorf("with an index from after the deletions: %v, %v", files, err)
	}
	data, err := before.ReadFile(stale)
	must(t, errors.Join(err, vfs.WriteFile(fs, stale, data)))
	_, files, err := inspect.VerifyDeleted(fs, id, 0, at, nil)
	if err != nil || len(files) != 1 || files[0].File != stale {
		t.Errorf("with %s from before them: %v, %v", stale, files, err)
	}
}
