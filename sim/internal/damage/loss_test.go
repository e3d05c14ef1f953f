package damage

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// TestLosable corrupts the header or the first frame of each segment: the entries
// before it must stay, and later segments tell that more were committed.
func TestLosable(t *testing.T) {
	d := newRestingBucket(t)
	files := d.Files(0)
	end := d.logEnd(files)
	if end.entry != d.last {
		t.Fatalf("the log ends with entry %d on the disk, expected %d", end.entry, d.last)
	}
	for name := range files {
		number, ok := segmentNumber(name)
		if !ok {
			continue
		}
		seed, _ := d.seed(name)
		h, start, err := segment.DecodeHeader(seed, number, files[name])
		if err != nil {
			t.Fatal(err)
		}
		for _, off := range []int64{20, start + 30} {
			spoilt := maps.Clone(files)
			spoilt[name] = bytes.Clone(files[name])
			spoilt[name][off] ^= 1
			delete(spoilt, "buckets/00000/raft.state")
			got := d.logEnd(spoilt)
			if got.entry != h.Base-1 {
				t.Errorf("%s is spoilt at %d: the log ends with entry %d, expected %d", name, off, got.entry, h.Base-1)
			}
			named := d.commitNamed(0, spoilt, got)
			if number < end.number && named < h.Base {
				t.Errorf("%s is spoilt at %d, and the segments after it name entry %d", name, off, named)
			}
		}
	}
}

// TestCommitInFrames: a frame that stands nearer to the end of the log than the
// frames between would need is no witness.
func TestCommitInFrames(t *testing.T) {
	txn := event.Transaction{Events: []event.NewEvent{{Stream: "a", Name: "Happened"}}}
	data := segment.AppendBody(nil, &txn, 3, []event.Assigned{{Version: 3}}, 4, 3)
	seed := uint32(7)
	entry := segment.Entry{Kind: segment.Transaction, Term: 1, Index: 4, Data: data}
	frame, _ := segment.AppendFrame(nil, seed, 0, entry)
	f := func(gap int, next, between, want uint64) {
		t.Helper()
		if got := commitInFrames(seed, append(make([]byte, gap), frame...), 0, next, between); got != want {
			t.Errorf("a frame of entry 4 stands %d bytes after the end, entry %d is missing, %d fit before: %d, expected %d",
				gap, next, between, got, want)
		}
	}
	const one = (segment.FrameMin + segment.FrameAlign - 1) / segment.FrameAlign * segment.FrameAlign
	f(one, 3, 0, 3)
	f(0, 3, 0, 0)
	f(0, 3, 1, 3)
	f(one, 2, 0, 0)
	f(2*one, 2, 0, 3)
	f(one, 4, 0, 0)
	f(0, 4, 9, 0)
}

// TestMustKeep_BehindIndex puts the last frame before the end of the index files, and loses the one before it. The
// misplaced frame proves the commit of the lost one only to a start that reads the whole log.
func TestMustKeep_BehindIndex(t *testing.T) {
	d := newRestingBucketOf(t, 45)
	if err := d.Remove("buckets/00000/raft.state"); err != nil {
		t.Fatal(err)
	}
	log := d.Log(0)
	first := slices.IndexFunc(log, func(f Frame) bool { return f.File == log[len(log)-1].File })
	indexed, lost, last := log[len(log)-3], log[len(log)-2], log[len(log)-1]
	to := log[first].Offset + 16*segment.FrameMin&^(segment.FrameAlign-1)
	data, err := d.ReadFile(last.File)
	if err != nil || to+last.Size > indexed.Offset {
		t.Fatalf("the last segment has too few entries, %d: %v", len(log)-first, err)
	}
	if !d.Inject(last.File, lost.Offset, make([]byte, lost.Size+last.Size), "two lost writes") ||
		!d.Inject(last.File, to, data[last.Offset:][:last.Size], "a misdirected write") {
		t.Fatal("the corruptions overlap")
	}
	d.Review()
	d.NoteSkipped(0, indexed.Entry.Index)
	if d.loss.MustKeep >= lost.Entry.Index {
		t.Errorf("a start behind the index files must keep %d entries of %d", d.loss.MustKeep, d.last)
	}
	d.NoteSkipped(0, 0)
	if d.loss.MustKeep != lost.Entry.Index {
		t.Errorf("a start that reads the whole log must keep %d entries of %d", d.loss.MustKeep, d.last)
	}
}
