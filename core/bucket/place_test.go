package bucket_test

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// TestCheckPlace: a place is one of the log that somebody has read, not of one that an older backup has made of it.
func TestCheckPlace(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	b, err := bucket.Open(fs, dir, options)
	must(t, err)
	s := newScript(1, nil)
	add := func(b *bucket.Bucket, size int) event.Place {
		t.Helper()
		e := s.txn(1, b.LastIndex()+1, b.LastIndex(), 2, size)
		must(t, errors.Join(b.Append([]segment.Entry{e}), b.Apply(e)))
		return b.End()
	}
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
	early := add(b, 100)
	backup := fs.Clone()
	late := add(b, 200)
	latest := add(b, 200)
	must(t, errors.Join(b.CheckPlace(event.Place{}), b.CheckPlace(early), b.CheckPlace(late), b.CheckPlace(latest)))
	must(t, errors.Join(b.SaveState(segment.State{Term: 1, Vote: 1, Commit: b.LastIndex()}, true), b.Close()))
	b = openIndexed(t, fs)
	if end := b.End(); end != latest {
		t.Errorf("the log ends at %v, and at %v after a start", latest, end)
	}
	must(t, b.Close())
	b, err = bucket.Open(backup, dir, options)
	must(t, err)
	for _, e := range b.Unapplied() {
		must(t, b.Apply(e))
	}
	if err := b.CheckPlace(late); !errors.Is(err, event.ErrWrongPosition) {
		t.Errorf("a place behind the end of the log: %v", err)
	}
	s = newScript(1, nil)
	s.txn(1, 1, 0, 2, 100)
	for range 3 {
		add(b, 300)
	}
	for _, p := range []event.Place{late, latest} { // where a frame begins now, and where none does
		if err := b.CheckPlace(p); !errors.Is(err, event.ErrWrongPosition) {
			t.Errorf("place %v of the log as it was before the restore: %v", p, err)
		}
	}
	must(t, b.CheckPlace(early))
	must(t, b.Close())
}

// TestCheckPlace_BadRead: one bad read does not let a place of another history pass for one in a corrupt frame.
func TestCheckPlace_BadRead(t *testing.T) {
	f, at := logWithCommitTimes(t)
	other := event.Place{Segment: at.Segment.Number(), Offset: at.Offset, CRC: 12345}
	var opening vfs.Counter
	b := open(t, vfs.Inject(f.fs.Clone(), &opening))
	reads := opening.Kinds[vfs.OpRead]
	must(t, b.Close())
	for read := 1; read <= 3; read++ {
		b := open(t, vfs.Inject(f.fs.Clone(), vfs.On(vfs.OpRead).Nth(reads+read, vfs.Verdict{Shift: 8})))
		if err := b.CheckPlace(other); !errors.Is(err, event.ErrWrongPosition) {
			t.Errorf("with bad read %d: %v", read, err)
		}
		must(t, b.Close())
	}
}

// TestCheckPlace_SegmentEnded: after a restore the first segment ends earlier than it did. A place that it does not
// reach any more is one of the other log, not of a corrupt frame.
func TestCheckPlace_SegmentEnded(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	b := open(t, fs)
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
	s := newScript(1, nil)
	add := func(b *bucket.Bucket, size int) {
		t.Helper()
		e := s.txn(1, b.LastIndex()+1, b.LastIndex(), 1, size)
		must(t, errors.Join(b.Append([]segment.Entry{e}), b.Apply(e)))
	}
	add(b, 100)
	backup := fs.Clone()
	for range 5 {
		add(b, 200)
	}
	late := b.End()
	must(t, b.Close())
	b = open(t, backup)
	for _, e := range b.Unapplied() {
		must(t, b.Apply(e))
	}
	s = newScript(1, nil)
	s.txn(1, 1, 0, 1, 100)
	add(b, b.DataMax()-200)
	if end := b.End(); end.Segment != 2 {
		t.Fatalf("the log ends at %+v, want it in the second segment", end)
	}
	if err := b.CheckPlace(late); !errors.Is(err, event.ErrWrongPosition) {
		t.Errorf("place %+v of the log as it was before the restore: %v", late, err)
	}
	must(t, b.Close())
}

// TestCheckPlace_SegmentWithoutEntries: two segments in a row have lost their only entries and their headers, so that
// recovery counts both entries to the second. A place in the first is one among lost entries.
func TestCheckPlace_SegmentWithoutEntries(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	b := open(t, fs)
	s := newScript(1, nil)
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
	var places []event.Place
	for i := range uint64(4) {
		e := s.txn(1, i+1, i, 1, b.DataMax()-200)
		must(t, errors.Join(b.Append([]segment.Entry{e}), b.Apply(e)))
		places = append(places, b.End())
	}
	must(t, errors.Join(b.SaveState(segment.State{Term: 1, Vote: 1, Commit: 4}, true), b.Close()))
	for _, name := range []string{"/0000000002.seg", "/0000000003.seg"} {
		must(t, fs.Corrupt(dir+name, 0, make([]byte, 200)))
	}
	b = open(t, fs)
	for _, p := range places {
		if err := b.CheckPlace(p); err != nil {
			t.Errorf("place %+v: %v", p, err)
		}
	}
	must(t, b.Close())
}

// TestPlaces_OfThree: a replica that may have lost events begins no segment: the header would be longer than on other
// nodes.
func TestPlaces_OfThree(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	b, log := follower(t, fs, 6, 6)
	must(t, errors.Join(b.SaveState(segment.State{Term: 3, Vote: 2, Commit: 6}, true), b.Close()))
	must(t, fs.Corrupt(seg1, offsetOf(t, fs, log[2])+30, make([]byte, 20)))
	b, err := bucket.Open(fs, dir, ofThree())
	must(t, err)
	s := newScript(3, log)
	for i := uint64(7); i < 100; i++ {
		if err = b.Append([]segment.Entry{s.txn(3, i, 6, 1, 300)}); err != nil {
			break
		}
	}
	if err == nil {
		t.Error("the log goes on in another segment")
	}
}

// TestBehind_SamePlace: two corrupt ranges are known by the same file and offset. Each still has its own end.
func TestBehind_SamePlace(t *testing.T) {
	fs, _, log := written(t, 40, 40, 300, true)
	must(t, openIndexed(t, fs).Close())
	for _, i := range []int{1, 4} {
		at := offsetOf(t, fs, log[i])
		size := offsetOf(t, fs, log[i+1]) - at
		must(t, fs.Corrupt(seg1, at, make([]byte, size)))
	}
	for _, name := range fs.Names() {
		if strings.HasSuffix(name, ".idx") {
			must(t, fs.Remove(name))
		}
	}
	b := open(t, fs)
	corruptRanges := b.CorruptRanges()
	if len(corruptRanges) != 2 || corruptRanges[0].File != corruptRanges[1].File ||
		corruptRanges[0].Offset != corruptRanges[1].Offset {
		t.Fatalf("the holes are %+v, want two of the same place", corruptRanges)
	}
	for _, h := range corruptRanges {
		if end, ok := b.Behind(h.Corruption(), event.Place{}); !ok || end != h.Behind {
			t.Errorf("entry %d: a reader goes on from %+v, want %+v", h.First, end, h.Behind)
		}
	}
	must(t, b.Close())
}

// TestBehind_FileIsGone: a reader whose position is in a file that is gone must hear of the events that it misses.
func TestBehind_FileIsGone(t *testing.T) {
	fs, _, _ := written(t, 40, 40, 300, true)
	must(t, fs.Remove(dir+"/0000000002.seg"))
	b := open(t, fs)
	reader := event.Place{Segment: 2, Offset: options.SegmentSize / 2}
	if end, ok := b.Behind(b.CorruptRanges()[0].Corruption(), reader); !ok || end.Compare(reader) <= 0 {
		t.Errorf("the hole ends at %+v, before the reader at %+v", end, reader)
	}
	must(t, b.Close())
}
