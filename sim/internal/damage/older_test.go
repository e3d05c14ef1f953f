package damage

import (
	"bytes"
	"testing"

	"sierradb/core/segment"
)

// TestWatchEnds: a repair that puts an older entry in place of the last one is excused only if the disk has
// neither the frame of that nor its head.
func TestWatchEnds(t *testing.T) {
	f := func(left int64, misplaced bool, term uint64, excused bool) {
		t.Helper()
		d := newRestingBucket(t)
		log := d.Log(0)
		last := log[len(log)-1]
		seed, _ := d.seed(last.File)
		write := func(term uint64) []byte {
			t.Helper()
			e := last.Entry
			e.Term = term
			frame, _ := segment.AppendFrame(nil, seed, 0, e)
			if err := d.Corrupt(last.File, last.Offset, frame); err != nil {
				t.Fatal(err)
			}
			return frame
		}
		newer := write(2)
		if !d.Inject(last.File, last.Offset+left, make([]byte, last.Size-left), "a test") ||
			misplaced && !d.Inject(last.File, 0, newer, "a test") {
			t.Fatal("the last segment can't be damaged")
		}
		note := d.WatchEnds()
		repaired, got := write(term), false
		note(func(_ int, from uint64) { got = from == d.last })
		if got != excused {
			t.Errorf("%d bytes are left, misplaced: %v, term %d comes back: excused: %v", left, misplaced, term, got)
		}
		d.NoteRepair()
		d.Repair("a test")
		if data, _ := d.ReadFile(last.File); excused && !bytes.HasPrefix(data[last.Offset:], repaired) {
			t.Error("bytes of the newer entry were put into the older one")
		}
	}
	f(0, false, 1, true)
	f(0, true, 1, false)
	f(segment.FrameHead, false, 1, false)
	f(0, false, 2, false) // the right entry
}

func TestFirstFrameFrom(t *testing.T) {
	d := newRestingBucket(t)
	log := d.Log(0)
	for _, f := range log[1:3] {
		if !d.Inject(f.File, f.Offset, make([]byte, f.Size), "a test") {
			t.Fatalf("entry %d can't be corrupted", f.Entry.Index)
		}
	}
	f := func(index, term, want uint64) {
		t.Helper()
		if got := d.FirstFrameFrom(0, segment.Entry{Index: index, Term: term}); got != want {
			t.Errorf("from entry %d of term %d on, the first intact one is %d, expected %d", index, term, got, want)
		}
	}
	f(1, 1, 1)
	f(2, 1, 4)
	f(2, 2, 0)
	f(d.last+1, 1, 0)
}
