package bucket_test

import (
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/segment"
	"sierradb/sim/mutants"
	"sierradb/vfs"
)

// endBeforeStaleFrame replaces entries 2 and 3 by one entry of the same size as 2, on a disk that loses the cut. It
// returns where the log ends after a start, which finds the old entry 3 right behind the new entry 2.
func endBeforeStaleFrame(t *testing.T) uint64 {
	fs := vfs.NewMem(vfs.MemOptions{})
	b, err := bucket.Open(fs, dir, roomy())
	must(t, err)
	must(t, b.SaveState(segment.State{Term: 3}, true))
	s := newScript(1, nil)
	old := []segment.Entry{s.txn(1, 1, 0, 1, 300), s.txn(2, 2, 0, 1, 300), s.txn(2, 3, 0, 1, 300)}
	must(t, b.Append(old))
	syncAll(t, fs, b)
	from, size := b.PositionOf(3).Offset, b.PositionOf(3).Offset-b.PositionOf(2).Offset
	before, err := fs.ReadFile(seg1)
	must(t, err)
	older := old[1]
	older.Term = 1
	must(t, b.Append([]segment.Entry{older}))
	syncAll(t, fs, b)
	must(t, b.Close())
	f, err := fs.Open(seg1, vfs.Write)
	must(t, err)
	_, err = f.WriteAt(before[from:min(from+2*size, int64(len(before)))], from)
	must(t, err)
	must(t, f.Sync())
	must(t, f.Close())
	b, err = bucket.Open(fs, dir, roomy())
	must(t, err)
	defer b.Close()
	return b.LastIndex()
}

func TestRecover_StaleFrame(t *testing.T) {
	if last := endBeforeStaleFrame(t); last != 2 {
		t.Errorf("the log ends at %d, want 2: entry 3 was replaced", last)
	}
}

// TestRecover_StaleFrameUnchained: without the checksum of the frame before it, the old entry would count.
func TestRecover_StaleFrameUnchained(t *testing.T) {
	mutants.Plant(t, "stale-frame-counts")
	if last := endBeforeStaleFrame(t); last != 3 {
		t.Errorf("the log ends at %d although a stale frame counts", last)
	}
}
