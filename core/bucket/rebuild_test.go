package bucket_test

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/reserve"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// badFirstBlock fails each read of the first block of a file, until the file is removed or replaced.
type badFirstBlock struct{ name string }

func (b *badFirstBlock) Before(op vfs.Op) vfs.Verdict {
	if op.Kind == vfs.OpRead && op.Name == b.name && op.Offset < sorted.BlockSize {
		return vfs.Verdict{Err: vfs.ErrIO}
	}
	return vfs.Verdict{}
}

func (b *badFirstBlock) After(op vfs.Op) {
	if op.To == b.name || op.Kind == vfs.OpRemove && op.Name == b.name {
		b.name = ""
	}
}

// newIndexedLog returns a log with all of its entries in one index file, and the options that open it.
func newIndexedLog(t *testing.T, prepare func(*deletingLog)) (*deletingLog, bucket.Options) {
	f, o := newDeletingLog(t), options
	o.TableEvents = 1 << 17
	f.reopenWith(f.fs, o)
	prepare(f)
	must(t, f.Finish())
	f.reopenWith(f.fs, o)
	return f, o
}

func (f *deletingLog) firstIndexFile() string {
	return slices.DeleteFunc(indexFiles(f.t, f.fs), index.IsTerms)[0]
}

func (f *deletingLog) wantIndexed() {
	f.t.Helper()
	if next, err := f.NextVersion(1, keyOf("a")); next != eachStream || err != nil || f.AwaitsRebuild() {
		f.t.Fatalf("the stream goes on at %d: %v; a rebuild is awaited: %t", next, err, f.AwaitsRebuild())
	}
}

// No reader has to report the sector: some go on without the answer.
func TestRebuild_BadSectorOfIndex(t *testing.T) {
	for name, meet := range map[string]func(*deletingLog){
		"lookup": func(f *deletingLog) { _, _ = f.NextVersion(1, keyOf("b")) },
		"scrub":  func(f *deletingLog) { _, _ = f.Scrub(0)().Step(1 << 20) },
		"record": func(f *deletingLog) { f.record(trim("b", 1)) },
	} {
		t.Run(name, func(t *testing.T) {
			f, o := newIndexedLog(t, func(*deletingLog) {})
			f.commit(event.Transaction{Key: keyOf("c").Key, Partition: 1, Events: []event.NewEvent{{Stream: "c", Name: "n"}}},
				segment.CommitTime{Stored: 1000, Tick: 7}) // so that the start needs nothing of the file
			bad := new(badFirstBlock)
			f.reopenWith(vfs.Inject(f.fs, bad), o)
			bad.name = f.firstIndexFile()
			meet(f)
			if !f.AwaitsRebuild() {
				t.Fatal("the sector went unnoticed")
			}
			f.settle(1000)
			f.wantIndexed()
		})
	}
}

func TestRebuild_BadSectorAtStartKeepsTheLastTick(t *testing.T) {
	f, o := newIndexedLog(t, func(f *deletingLog) {
		f.commit(event.Transaction{Key: keyOf("c").Key, Partition: 1, Events: []event.NewEvent{{Stream: "c", Name: "n"}}},
			segment.CommitTime{Stored: 1000, Tick: 7})
	})
	f.reopenWith(vfs.Inject(f.fs, &badFirstBlock{f.firstIndexFile()}), o)
	if f.LastTick() != 7 {
		t.Errorf("the last tick is %d", f.LastTick())
	}
	f.wantIndexed()
}

func TestRebuild_IndexClaimsTheReserve(t *testing.T) {
	for name, prepare := range map[string]func(*deletingLog){
		"with deletions":    func(f *deletingLog) { f.record(trim("b", 1), hurry, seal) },
		"without deletions": func(*deletingLog) {},
	} {
		t.Run(name, func(t *testing.T) {
			f, o := newIndexedLog(t, prepare)
			o.Reserve = reserve.New(f.fs)
			f.reopenWith(f.fs, o)
			f.settle(1000)
			f.fs.SetCapacity(f.fs.Used())
			f.Distrust(&event.CorruptionError{File: f.firstIndexFile()})
			if _, err := doJobs(f.Bucket); !errors.Is(err, vfs.ErrNoSpace) {
				t.Fatalf("without the reserve, the rebuild ends with %v", err)
			}
			f.wantWork()
			f.wantIndexed()
		})
	}
}

// newLongRebuild returns a log with a corrupt table whose rebuild takes two steps, of which the first fills a memtable.
func newLongRebuild(t *testing.T) *deletingLog {
	f := newTabledLog(t, 3)
	f.trimOthers(12, 60)
	wide := deletion.Record{Kind: deletion.Trim, Firsts: slices.Repeat(trim("a", 1).Firsts, 128)}
	f.record(slices.Repeat([]deletion.Record{wide}, 70)...)
	f.wantWork()
	must(t, f.fs.FlipBit(f.tables()[0], 10, 1))
	return f
}

func TestRebuild_TableOnFullDisk(t *testing.T) {
	for _, limit := range []int64{1 << 20, 5000} { // the trims fit into the memory, or need the reserve
		f, o := newLongRebuild(t), tableOptions()
		o.Reserve = reserve.New(f.fs)
		o.DeletionMemory.SetLimit(limit)
		f.reopenWith(f.fs, o)
		f.wantWork()
		f.fs.SetCapacity(f.fs.Used())
		if _, err := f.readsAsKept(); !errors.Is(err, sorted.ErrRebuildable) {
			t.Fatalf("a read ends with %v", err)
		}
		f.wantWork()
		f.wantOthers(72)
		if f.AwaitsRebuild() || o.DeletionMemory.IsFull(deletion.Trim) {
			t.Errorf("a rebuild is awaited: %t; %d of %d bytes are taken", f.AwaitsRebuild(), f.DeletionBytes(), limit)
		}
	}
}

// A quota refuses writes while the disk seems to have room.
func TestRebuild_TableWhileWritesFail(t *testing.T) {
	f := newLongRebuild(t)
	quota := vfs.On(vfs.OpWrite).In("*"+deletion.TableExt+vfs.TempSuffix).From(1, vfs.Verdict{Err: vfs.ErrNoSpace})
	f.reopenWith(vfs.Inject(f.fs, quota), tableOptions())
	if _, err := f.readsAsKept(); !errors.Is(err, sorted.ErrRebuildable) {
		t.Fatalf("a read ends with %v", err)
	}
	for range 4 {
		_, _ = f.work(1000) // each saving fails
	}
	f.wantOthers(72)
}

func TestRebuild_TableStopsAtACorruptRecord(t *testing.T) {
	f := newCorruptTable(t)
	record := f.PositionOf(f.LastIndex())
	must(t, f.fs.FlipBit(record.Segment.Name(), record.Offset+segment.FrameHead+1, 1))
	_, _ = f.readsAsKept()
	if _, err := f.work(1000); !errors.Is(err, event.ErrCorrupt) {
		t.Fatalf("the rebuild ends with %v", err)
	}
	if _, err := f.FirstVersion(2, keyOf("other-11"), 1); err == nil || errors.Is(err, sorted.ErrRebuildable) {
		t.Errorf("the lookup of the record's stream ends with %v", err)
	}
}
