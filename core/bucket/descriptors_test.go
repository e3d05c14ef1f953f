package bucket_test

import (
	"testing"

	"sierradb/core/segment"
	"sierradb/internal/testkit/vfstest"
	"sierradb/vfs"
)

// TestDescriptors appends, recovers and reads a log of 3,000 segments with 64 descriptors.
func TestDescriptors(t *testing.T) {
	const segments, perSegment = 3_000, 4
	disk := vfs.NewMem(vfs.MemOptions{})
	below := &vfstest.Descriptors{FS: disk, Max: 64}
	start := func() vfs.FS { return vfs.NewPool(below, 64) }
	fs := start()
	b := open(t, fs)
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
	f := newFeed(100)
	f.txn.Events[0].Payload = make([]byte, 850)
	batch := make([]segment.Entry, perSegment)
	for range segments {
		for i := range batch {
			batch[i] = f.entry(b.LastIndex() + uint64(i) + 1)
		}
		must(t, b.Append(batch))
		syncAll(t, fs, b)
		for _, e := range batch {
			must(t, b.Apply(e))
		}
	}
	last := b.LastIndex()
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1, Commit: last}, true))
	read := func() {
		t.Helper()
		for i := uint64(1); i <= last; i += perSegment {
			if e, err := b.Entry(i); err != nil || e.Index != i {
				t.Fatalf("entry %d of %d is %d: %v", i, last, e.Index, err)
			}
		}
	}
	read()
	must(t, b.Close())
	b = open(t, start())
	if r := b.Report(); r.Segments < segments || b.Applied() != last || len(r.Holes) > 0 {
		t.Fatalf("after %d entries recovery found %+v", last, r)
	}
	read()
	must(t, b.Append([]segment.Entry{f.entry(last + 1)}))
	must(t, b.Close())
	if open, _, _ := below.Count(); open > 0 {
		t.Errorf("%d files are open after Close", open)
	}
}

// TestNoDescriptorLeft appends to a segment that the pool has closed, while it can't be opened. That is a shortage as
// a full disk is one: nothing was written, and the log goes on once there are descriptors.
func TestNoDescriptorLeft(t *testing.T) {
	below := &vfstest.Descriptors{FS: vfs.NewMem(vfs.MemOptions{})}
	fs := vfs.NewPool(below, 1)
	b := open(t, fs)
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
	f := newFeed(100)
	must(t, b.Append([]segment.Entry{f.entry(b.LastIndex() + 1)}))
	syncAll(t, fs, b)
	other, err := fs.Open("other", vfs.Write|vfs.Create)
	must(t, err)
	_, err = other.TryLock() // so that it stays open, in place of the segment
	must(t, err)
	last := b.LastIndex()
	next := []segment.Entry{f.entry(last + 1)}
	below.Max = 1
	if err := b.Append(next); !vfs.IsShortage(err) {
		t.Fatalf("an append without a descriptor returned %v, want a shortage", err)
	}
	if b.LastIndex() != last {
		t.Errorf("the log ends at %d after the shortage, want %d", b.LastIndex(), last)
	}
	below.Max = 0
	must(t, b.Append(next))
	syncAll(t, fs, b)
	must(t, b.Close())
	b = open(t, vfs.NewPool(below, 64))
	if b.LastIndex() != last+1 {
		t.Errorf("after a restart the log ends at %d, want %d", b.LastIndex(), last+1)
	}
	must(t, b.Close())
}
