package bucket_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/internal/base/reserve"
	"sierradb/internal/testkit/slowtest"
	"sierradb/sim/mutants"
	"sierradb/vfs"
)

const inventoryFile = dir + "/" + bucket.InventoryName

// newListedLog returns a log of format 7 that has been stopped once with so many further segments.
func newListedLog(t *testing.T, segments int) (*deletingLog, bucket.Options) {
	f, o := newDeletingLog(t), options
	o.Reserve, o.TableEvents = reserve.New(f.fs), 1<<17
	f.addSegments("c", segments)
	f.reopenWith(f.fs, o)
	must(t, f.Finish())
	return f, o
}

func (f *deletingLog) readFirst() error {
	positions, err := f.PartitionPositions(nil, 1, 0, 0, 1, false)
	must(f.t, err)
	var cursor segment.Cursor
	return cursor.Event(positions[0], new(event.Event))
}

func TestInventory_StartOpensNoOlderSegment(t *testing.T) {
	var opened []int
	for _, segments := range []int{200, slowtest.Size(20_000, 600)} {
		f, o := newListedLog(t, segments)
		stored, calls := f.StoredBytes(), &segmentCalls{FS: f.fs}
		f.reopenWith(calls, o)
		opened = append(opened, calls.n)
		if f.StoredBytes() != stored {
			t.Errorf("the bucket has %d bytes on the disk, and had %d", f.StoredBytes(), stored)
		}
		must(t, f.readFirst())
		_, err := f.work(1000)
		must(t, err)
		if calls.n < segments {
			t.Errorf("the work after the start has opened and read %d segments %d times", segments, calls.n)
		}
	}
	if opened[1] > opened[0] {
		t.Errorf("the starts open and read segments %v times", opened)
	}
}

// openSegments counts the segments that are open.
type openSegments struct {
	vfs.FS
	n int
}

type openSegment struct {
	vfs.File
	of *openSegments
}

func (o *openSegments) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := o.FS.Open(name, flag)
	if err != nil || !strings.HasSuffix(name, ".seg") {
		return f, err
	}
	o.n++
	return &openSegment{f, o}, nil
}

func (f *openSegment) Close() error {
	f.of.n--
	return f.File.Close()
}

func TestInventory_OnlyReadersKeepSegmentsOpen(t *testing.T) {
	f, o := newListedLog(t, 200)
	open := &openSegments{FS: f.fs}
	f.reopenWith(open, o)
	positions, err := f.PartitionPositions(nil, 1, 0, 0, 1, false)
	must(t, errors.Join(err, f.readFirst()))
	before := open.n
	next := f.Scrub(100)
	for i, j := 0, next(); j != nil; i, j = i+1, next() {
		if i == 50 { // the comparison with the inventory must not close the segment that the scrub reads
			_, err := f.work(1000)
			must(t, err)
		}
		must(t, j.Run(job.Unpaced()))
	}
	if open.n != before {
		t.Errorf("%d segments are open after the background work, and %d were before it", open.n, before)
	}
	must(t, new(segment.Cursor).Event(positions[0], new(event.Event)))
}

// startWithOldCopy puts the first segment back as it was before its compaction.
func startWithOldCopy(t *testing.T) *deletingLog {
	f, o := newListedLog(t, 70)
	old, err := f.fs.ReadFile(firstFile)
	must(t, err)
	f.record(trim("a", 3), hurry, seal)
	_, err = f.work(1000)
	must(t, errors.Join(err, f.Finish()))
	f.wantGone(3, true)
	must(t, vfs.WriteFile(f.fs, firstFile, old))
	f.reopenWith(f.fs, o)
	return f
}

// provesOldCopy says whether a deletion ever counts as done while an old copy has its content.
func provesOldCopy(t *testing.T) bool {
	f := startWithOldCopy(t)
	isProven := func() bool {
		through, _ := f.Compacted()
		return through == deletion.MarkOf(f.End())
	}
	early := isProven()
	_, err := f.work(1000)
	if err != nil || !isProven() {
		t.Fatalf("the deletion is not done: %v", err)
	}
	return early || f.inFiles("a", 0)
}

func TestInventory_OlderCopyIsCompactedAgain(t *testing.T) {
	if provesOldCopy(t) {
		t.Error("the deletion is done, and its content is in a file")
	}
}

func TestInventory_ArchiveSeesTheDebtOfAnOlderCopy(t *testing.T) {
	f := startWithOldCopy(t)
	_, err := f.Extent(1)
	must(t, err)
	if last, shown, _ := f.Debt(1); shown >= last {
		t.Errorf("the old copy is said to show the deletions up to %d, and lacks that of %d", shown, last)
	}
}

func TestInventory_Mutants(t *testing.T) {
	for _, name := range []string{"done-before-opened", "listed-label-believed"} {
		t.Run(name, func(t *testing.T) {
			mutants.Plant(t, name)
			if !provesOldCopy(t) {
				t.Error("it was not noticed")
			}
		})
	}
}

func TestInventory_CorruptHeaderCostsNoEvent(t *testing.T) {
	f, o := newListedLog(t, 70)
	must(t, f.fs.FlipBit(firstFile, 20, 1))
	f.reopenWith(f.fs, o)
	must(t, f.readFirst())
	if _, err := f.work(1000); !errors.Is(err, event.ErrCorrupt) || !strings.Contains(err.Error(), firstFile) {
		t.Errorf("the work after the start ends with %v", err)
	}
	_, err := f.work(1000)
	must(t, errors.Join(err, f.Finish()))
	if _, err := f.fs.ReadFile(inventoryFile); !errors.Is(err, vfs.ErrNotExist) {
		t.Errorf("the next start would not look at the segment: %v", err)
	}
}

func TestInventory_SegmentOfAnotherLogIsNotServed(t *testing.T) {
	const name = dir + "/0000000020.seg"
	other := newDeletingLog(t)
	other.record(hurry)
	other.addSegments("c", 70)
	data, err := other.fs.ReadFile(name)
	must(t, err)
	f, o := newListedLog(t, 70)
	must(t, vfs.WriteFile(f.fs, name, data))
	f.reopenWith(f.fs, o)
	positions, err := f.PartitionPositions(nil, 1, 0, event.NoVersion, 1000, false)
	must(t, err)
	refused := 0
	for _, p := range positions {
		_, _, err := p.Segment.ReadFrame(p.Offset, nil)
		if errors.Is(err, event.ErrCorrupt) != (p.Segment.Name() == name) {
			t.Fatalf("%s is read with %v", p.Segment.Name(), err)
		} else if err != nil {
			refused++
		}
	}
	if _, err := f.work(1000); refused == 0 || !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("%d reads were refused, and the work after the start ends with %v", refused, err)
	}
}

func TestInventory_OfAnotherHistoryIsRemoved(t *testing.T) {
	other, _ := newListedLog(t, 71)
	data, err := other.fs.ReadFile(inventoryFile)
	must(t, err)
	f, o := newListedLog(t, 70)
	must(t, vfs.WriteFile(f.fs, inventoryFile, data))
	f.reopenWith(f.fs, o)
	if _, err := f.fs.ReadFile(inventoryFile); !errors.Is(err, vfs.ErrNotExist) {
		t.Errorf("the file is kept: %v", err)
	}
}

// A running replica must not repair such a file: it would write a header for the empty one, and overwrite the other.
func TestInventory_CutOrMisfiledSegmentIsLeftToTheNextStart(t *testing.T) {
	for _, isCut := range []bool{true, false} {
		f, o := newListedLog(t, 70)
		const name = dir + "/0000000020.seg"
		data, err := f.fs.ReadFile(dir + "/0000000021.seg")
		must(t, err)
		if isCut {
			data = nil
		}
		must(t, vfs.WriteFile(f.fs, name, data))
		f.reopenWith(f.fs, o)
		_, found := f.work(1000)
		entry, err := f.FindRepairRange(found)
		left, _ := f.fs.ReadFile(name)
		if !errors.Is(found, event.ErrCorrupt) || entry != 0 || err == nil || !bytes.Equal(left, data) {
			t.Errorf("cut: %t; the work ends with %v, and a repair begins at entry %d: %v", isCut, found, entry, err)
		}
		f.reopenWith(f.fs, o)
		if f.IsWhole() {
			t.Errorf("cut: %t; the next start has not noticed the loss", isCut)
		}
	}
}

// unopenable refuses to open the first segment.
type unopenable struct {
	vfs.FS
	refuses bool
}

func (u *unopenable) Open(name string, flag vfs.Flag) (vfs.File, error) {
	if u.refuses && name == firstFile {
		return nil, vfs.ErrIO
	}
	return u.FS.Open(name, flag)
}

func TestInventory_UnreadableSegmentHoldsUpNoOther(t *testing.T) {
	f, o := newListedLog(t, 70)
	fs := &unopenable{FS: f.fs, refuses: true}
	f.reopenWith(fs, o)
	f.record(trim("c", 70), hurry, seal)
	before := f.StoredBytes()
	for range 2 {
		if _, err := f.work(1000); !errors.Is(err, vfs.ErrIO) {
			t.Fatalf("the work ends with %v", err)
		}
	}
	if _, why := f.Compacted(); !strings.Contains(why, "can't be opened") || f.StoredBytes() > before-70*2000 {
		t.Errorf("%d of %d bytes are left: %q", f.StoredBytes(), before, why)
	}
	fs.refuses = false
	_, err := f.work(1000)
	if _, why := f.Compacted(); err != nil || why != "" {
		t.Errorf("the deletion is not done: %q, %v", why, err)
	}
}

// misreads flips a bit in the reads of the first segment that isWrong selects.
type misreads struct{ isWrong func(vfs.Op) bool }

func (m *misreads) Before(op vfs.Op) vfs.Verdict {
	if m.isWrong != nil && op.Kind == vfs.OpRead && op.Name == firstFile && m.isWrong(op) {
		return vfs.Verdict{Flip: []vfs.Bit{{Byte: 1}}}
	}
	return vfs.Verdict{}
}

func (*misreads) After(vfs.Op) {}

// readAfterMisreads opens a packed segment while reads go wrong, and reads it again once they are right.
func readAfterMisreads(t *testing.T, isWrong func(vfs.Op) bool) error {
	f, o := newListedLog(t, 70)
	o.PlainSegments = 1
	f.reopenWith(f.fs, o)
	f.settle(0)
	f.packAll()
	must(t, f.Finish())
	disk := &misreads{isWrong}
	f.reopenWith(vfs.Inject(f.fs, disk), o)
	if err := f.readFirst(); !errors.Is(err, event.ErrCorrupt) {
		t.Fatalf("the wrong read gives %v", err)
	}
	disk.isWrong = nil
	return f.readFirst()
}

func TestInventory_MisreadSegmentIsReadAgain(t *testing.T) {
	allButSummary := func(op vfs.Op) bool { return op.Offset > 0 }
	must(t, readAfterMisreads(t, func(vfs.Op) bool { return true }))
	must(t, readAfterMisreads(t, allButSummary))
	t.Run("planted", func(t *testing.T) {
		mutants.Plant(t, "misread-table-stays-lost")
		if readAfterMisreads(t, allButSummary) == nil {
			t.Error("it was not noticed")
		}
	})
}

// After a crash, the inventory and the saved deletions may not know that a segment was packed.
func TestInventory_SegmentWithANewerLabelIsNotOverdue(t *testing.T) {
	t.Run("the deletions were not saved", func(t *testing.T) { startWithOlderInventory(t, false) })
	t.Run("the deletions were saved", func(t *testing.T) { startWithOlderInventory(t, true) })
}

func startWithOlderInventory(t *testing.T, savesDeletions bool) {
	f, o := newListedLog(t, 70)
	o.PlainSegments = 1
	f.record(trim("a", 1))
	f.reopenWith(f.fs, o)
	must(t, f.Finish())
	older, err := f.fs.ReadFile(inventoryFile)
	must(t, err)
	f.reopenWith(f.fs, o)
	_, err = f.work(1000) // opens the segments
	must(t, errors.Join(err, f.finish(f.Compactor().NextPacking())))
	f.record(trim("a", 3))
	if savesDeletions {
		many := deletion.Record{Kind: deletion.Trim, Firsts: slices.Repeat(trim("a", 3).Firsts, 64)}
		f.record(slices.Repeat([]deletion.Record{many}, 64)...)
		_, err = f.work(1000)
		must(t, err)
		_, err = f.fs.ReadFile(dir + "/" + bucket.DeletionsName)
		must(t, err)
	}
	must(t, vfs.WriteFile(f.fs, inventoryFile, older))
	f.reopenWith(f.fs, o)
	f.Compactor().AwaitArchive(1)
	_, err = f.work(week - week/8) // a second before the trims are due
	must(t, err)
	if f.inFiles("a", 0) || !f.inFiles("a", 2) {
		t.Error("the files do not have just the events that were trimmed after the packing")
	}
}
