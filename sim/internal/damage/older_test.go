package damage

import (
	"bytes"
	"slices"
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

// TestHidesNewer: each remainder by which a repair can tell an outdated backup prevents the excuse.
func TestHidesNewer(t *testing.T) {
	log := newRestingBucket(t).Log(0)
	f := func(what string, first int, left int64, frames int, hides bool) {
		t.Helper()
		d := newRestingBucket(t)
		for _, frame := range log[first : first+frames] {
			if !d.Inject(frame.File, frame.Offset+left, make([]byte, frame.Size-left), "a test") {
				t.Fatalf("entry %d can't be corrupted", frame.Entry.Index)
			}
			left = 0
		}
		if got := d.HidesNewer(0, log[first].Entry, log[first+1].Entry.Index); got != hides {
			t.Errorf("two entries, of which %s: hidden: %v", what, got)
		}
	}
	second := slices.IndexFunc(log, func(frame Frame) bool { return frame.File != log[0].File })
	f("nothing is left", 1, 0, 3, true)
	f("one is left", 1, 0, 1, false)
	f("the first head is left", 1, segment.FrameHead, 3, false)
	f("the next frame is left", 1, 0, 2, false)
	f("the next header is left", second-2, 0, 3, false)
	f("nothing is left, at the end of the log", len(log)-3, 0, 3, false)
}
