package bucket_test

import (
	"bytes"
	"errors"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/vfs"
)

// withLostReplacement returns a bucket whose entry 2 has replaced one with the same size and the same numbers. The disk
// has lost that write, so the file has the replaced frame.
func withLostReplacement(t *testing.T, events int) (*bucket.Bucket, []segment.Entry) {
	t.Helper()
	fs := vfs.NewMem(vfs.MemOptions{})
	b := open(t, fs)
	t.Cleanup(func() { must(t, b.Close()) })
	must(t, b.SaveState(segment.State{Term: 2}, true))
	s := newScript(7, nil)
	log := []segment.Entry{s.txn(1, 1, 0, 1, 20), s.txn(1, 2, 1, events, 20)}
	must(t, b.Append(log))
	syncAll(t, fs, b)
	name := b.SegmentOf(2)
	before, err := fs.ReadFile(name)
	must(t, err)

	log[1].Term = 2
	log[1].Data = bytes.Clone(log[1].Data)
	log[1].Data[len(log[1].Data)-1] ^= 1
	must(t, b.Append(log[1:]))
	syncAll(t, fs, b)
	must(t, errors.Join(b.Apply(log[0]), b.Apply(log[1])))
	off := b.PositionOf(2).Offset
	must(t, fs.Corrupt(name, off, before[off:off+segment.FrameSize(len(log[1].Data))]))
	return b, log
}

func TestReplacedEntry_IsCorruptionForEachReader(t *testing.T) {
	for _, events := range []int{1, 3} { // a cursor decodes single events in a way of their own
		b, log := withLostReplacement(t, events)
		f := func(reader string, err error) {
			t.Helper()
			if !errors.Is(err, event.ErrCorrupt) {
				t.Errorf("%s of %d events gets %v", reader, events, err)
			}
		}
		pos := b.PositionOf(2)
		var cursor segment.Cursor
		found := cursor.Event(pos, new(event.Event))
		f("a scan", found)
		_, err := cursor.Frame(pos)
		f("a read for another node", err)
		_, err = b.Transaction(pos)
		f("a retry", err)
		_, err = b.Entries(nil, 2, 3, 1<<20)
		f("a follower", err)
		f("the scrub", b.Scrub(0)().Run(job.Unpaced()))
		extent, err := b.Extent(2)
		must(t, err)
		scan, err := segment.NewScanner(extent.Reader, extent.Bytes)
		must(t, err)
		if _, flaw, err := scan.Frame(extent.Offset); flaw == nil {
			t.Errorf("the archive gets the frame of %d events, %v", events, err)
		}

		if entry, err := b.FindRepairRange(found); entry != 2 || err != nil {
			t.Fatalf("entry %d is to be repaired, %v", entry, err)
		}
		must(t, repair(b, log[1]))
		checkReads(t, b, log)
	}
}
