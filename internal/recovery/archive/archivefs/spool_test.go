package archivefs_test

import (
	"slices"
	"testing"

	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// notingSpool keeps nothing, and notes what it is told.
type notingSpool struct {
	archive.Store
	announced, surprises, dropped []string
}

func (s *notingSpool) Drop(name string) { s.dropped = append(s.dropped, name) }

func (s *notingSpool) Announce(now string, next []string) {
	if len(s.announced) == 0 || s.announced[0] != now {
		s.surprises = append(s.surprises, now)
	}
	s.announced = next
}

func TestFS_AnnouncesWhatIsReadNext(t *testing.T) {
	s := newSite(t)
	s.run(30)
	s.run(30)
	spool := &notingSpool{Store: s.store}
	fs, err := s.open(archivefs.Options{Spool: spool})
	s.must(err)
	segments, _ := fs.Segments(0)
	var order []archivefs.SegmentID
	for _, one := range segments {
		order = append(order, one.SegmentID)
	}
	read := func(ids ...archivefs.SegmentID) {
		spool.surprises = nil
		for _, id := range ids {
			_, err := vfs.ReadFile(fs, inspect.SegmentPath(id.Bucket, id.Number), 1<<20)
			s.must(err)
		}
	}
	for range 2 {
		read(order...)
		if len(spool.surprises) != 1 || len(spool.announced) > 0 {
			t.Errorf("in the order %v, %q were not announced, and %q in vain", order, spool.surprises, spool.announced)
		}
		slices.Reverse(order)
		fs.Expect(order)
	}

	f, err := fs.Open(inspect.SegmentPath(0, 3), vfs.Read)
	s.must(err)
	s.must(f.Close())
	if len(spool.announced) > 0 {
		t.Errorf("after a jump, %q are announced", spool.announced)
	}
	for _, id := range order {
		fs.Release(id)
	}
	if needed := s.needed(); !slices.Equal(spool.dropped, needed) {
		t.Errorf("%q are released, expected %q", spool.dropped, needed)
	}
}
