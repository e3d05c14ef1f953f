package bucket_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/internal/base/reserve"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// reopenPacking opens the bucket again with packing, and returns its options.
func (f *deletingLog) reopenPacking(plainSegments int) bucket.Options {
	o := options
	o.PlainSegments = plainSegments
	o.Reserve = reserve.New(f.fs)
	must(f.t, f.Close())
	var err error
	f.Bucket, err = bucket.Open(f.fs, dir, o)
	must(f.t, err)
	return o
}

// finish does some work and all that follows from it.
func (f *deletingLog) finish(w *job.Job) (err error) {
	for w != nil {
		for done := false; !done && err == nil; {
			done, err = w.Step(500)
		}
		w, err = f.Compactor().End(w, err)
	}
	return err
}

func (f *deletingLog) packAll() {
	f.t.Helper()
	for w := f.Compactor().NextPacking(); w != nil; w = f.Compactor().NextPacking() {
		must(f.t, f.finish(w))
	}
}

// formats returns the format that the file of each segment needs: 0 if it is plain, and 6 if it is packed.
func (f *deletingLog) formats() (formats []segment.StoreFormat) {
	for _, name := range f.fs.Names() {
		if strings.HasSuffix(name, vfs.TempSuffix) {
			f.t.Errorf("%s is left", name)
		} else if strings.HasSuffix(name, ".seg") {
			file, err := packed.Open(f.fs, name, vfs.Read)
			must(f.t, err)
			formats = append(formats, segment.FormatOfFile(file))
			must(f.t, file.Close())
		}
	}
	return formats
}

func TestPacking_LeavesTheNewestPlain(t *testing.T) {
	for _, c := range []struct {
		plain int
		packs bool
	}{{1, true}, {3, true}, {100, false}, {0, false}} {
		f := newDeletingLog(t)
		f.reopenPacking(c.plain)
		f.packAll()
		got := f.formats()
		want := make([]segment.StoreFormat, len(got))
		for i := 0; c.packs && i < len(want)-c.plain; i++ {
			want[i] = segment.Format6
		}
		if len(got) < 4 || !slices.Equal(got, want) {
			t.Errorf("%+v: the segments need the formats %v, want %v", c, got, want)
		}
		f.reopen()
		f.record(trim("a", 3), hurry)
		f.wantGone(3, false)
		f.wantCompacted(1000, 1)
		f.wantGone(3, true)
	}
}

func TestCompaction_PacksTheSegment(t *testing.T) {
	f := newDeletingLog(t)
	f.record(trim("a", 3), hurry)
	f.wantCompacted(1000, 1)
	if got := f.formats()[0]; got != segment.Format6 {
		t.Errorf("the compacted segment needs format %d", got)
	}
}

// An undo needs the deleted content in the archive, so only a compaction that is due may remove it sooner.
func TestAwaitArchive(t *testing.T) {
	for name, remove := range map[string]func(*deletingLog){
		"packing": (*deletingLog).packAll,
		"early compaction": func(f *deletingLog) {
			_, err := f.work(1000)
			must(t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDeletingLog(t)
			f.reopenPacking(1)
			f.record(trim("a", eachStream), trim("b", eachStream))
			first, err := f.Extent(1)
			must(t, err)
			f.Compactor().AwaitArchive(first.Last)
			remove(f)
			if !f.inFiles("a", 0) {
				t.Fatal("a segment has lost content before its last entry was shipped")
			}
			f.Compactor().AwaitArchive(first.Last + 1)
			remove(f)
			if f.inFiles("a", 0) || !f.inFiles("a", int(first.Last)/2+1) {
				t.Error("the content is not removed from just the segment that is shipped")
			}
		})
	}
}

func TestPacking_WithoutDeletionsAwaitsNoArchive(t *testing.T) {
	f := newDeletingLog(t)
	f.reopenPacking(1)
	f.Compactor().AwaitArchive(1)
	f.packAll()
	if got := f.formats(); got[0] != segment.Format6 {
		t.Errorf("the segments need the formats %v", got)
	}
}

func TestPacking_RemovesWhatIsDeleted(t *testing.T) {
	f := newDeletingLog(t)
	f.reopenPacking(1)
	f.record(trim("a", 3))
	f.wantCompacted(1000, 0)
	f.packAll()
	f.wantGone(3, true)
	f.reopen()
	f.wantGone(3, true)
}

// A follower may get tombstones, and pack them, before it has any record. Without a label, a start could not tell that
// a repair has unpacked the segment since, and has brought the events back.
func TestPacking_TombstonesBeforeTheirRecordGetALabel(t *testing.T) {
	leader := newDeletingLog(t)
	leader.record(trim("a", 3), hurry)
	leader.wantCompacted(1000, 1)
	f := &deletingLog{t: t, fs: vfs.NewMem(vfs.MemOptions{})}
	f.Bucket = open(t, f.fs)
	f.reopenPacking(1)
	for i := uint64(1); i <= leader.LastIndex(); i++ {
		entries, err := leader.Entries(nil, i, i+1, 1<<20)
		must(t, errors.Join(err, f.SaveState(segment.State{Term: 1, Commit: i - 1}, false), f.Append(entries)))
		syncAll(t, f.fs, f.Bucket)
		must(t, f.Apply(entries[0]))
		f.packAll()
	}
	f.wantCompacted(1000, 1)
	file, err := packed.Open(f.fs, firstFile, vfs.Read)
	must(t, err)
	if packed.LabelOf(file) == (packed.Label{}) {
		t.Error("the segment has tombstones, and no label")
	}
	must(t, errors.Join(file.Close(), f.Close()))
}

func TestPacking_FailsApartFromDeletions(t *testing.T) {
	f := newDeletingLog(t)
	f.reopenPacking(1)
	f.record(trim("a", 3))
	f.wantCompacted(1000, 0)
	if _, err := f.Compactor().End(f.Compactor().NextPacking(), vfs.ErrIO); !errors.Is(err, vfs.ErrIO) {
		t.Fatalf("the packing ends with %v", err)
	}
	if _, why := f.Compacted(); f.Compactor().Overdue(1000, week) || strings.Contains(why, "failed") {
		t.Errorf("a deletion is overdue, or waits for this: %s", why)
	}
	f.record(hurry)
	_, _ = f.Compactor().End(f.Compactor().Next(1000, week), vfs.ErrIO)
	must(t, f.finish(f.Compactor().NextPacking()))
	if got := f.formats(); got[0] != 0 || got[1] != segment.Format6 {
		t.Errorf("after the first segment has failed, the formats are %v", got)
	}
	if _, why := f.Compacted(); !f.Compactor().Overdue(1000, week) || !strings.Contains(why, "failed") {
		t.Errorf("packing hides the failure of a compaction: %s", why)
	}
}

func TestPacking_LeavesTheReserveAlone(t *testing.T) {
	f := newDeletingLog(t)
	r := f.reopenPacking(1).Reserve
	f.record(trim("a", 3))
	f.wantCompacted(1000, 0) // it fills the reserve
	w := f.Compactor().NextPacking()
	if w == nil || r.BeginPacking(1) {
		t.Fatalf("the work is %v, or another bucket may pack meanwhile", w)
	}
	f.fs.SetCapacity(f.fs.Used())
	r.Claim() // for another bucket
	if err := f.finish(w); !errors.Is(err, vfs.ErrNoSpace) {
		t.Errorf("with only the reserve free, packing ends with %v", err)
	}
	r.Return()
	if f.Compactor().NextPacking() != nil || slices.Max(f.formats()) != 0 {
		t.Error("packing begins on a full disk")
	}
	f.fs.SetCapacity(1 << 30)
	if f.Compactor().NextPacking() == nil {
		t.Error("packing does not go on when there is space")
	}
	must(t, f.Close())
	if !r.BeginPacking(1) {
		t.Error("a closed bucket keeps the others from packing")
	}
	f.Bucket = open(t, f.fs)
}

// repair is Repair, with the unpacking that it may need.
func (f *deletingLog) repair(entries []segment.Entry) error {
	_, _, err := f.Repair(entries)
	if errors.Is(err, job.ErrUnpacking) {
		must(f.t, f.finish(f.Compactor().NextUnpacking()))
		_, _, err = f.Repair(entries)
	}
	return err
}

// Each work that replaces the file of a segment has made the new content and its name durable when it ends.
func TestReplacedSegment_IsDurable(t *testing.T) {
	for name, replace := range map[string]func(*deletingLog){
		"compaction": func(f *deletingLog) {
			f.record(trim("a", 3), hurry)
			f.wantCompacted(1000, 1)
		},
		"packing": (*deletingLog).packAll,
		"repair": func(f *deletingLog) {
			f.packAll()
			must(t, f.fs.Corrupt(firstFile, 100, []byte("rotten")))
			_, err := f.FindRepairRange(&event.CorruptionError{File: firstFile})
			must(t, err)
			if _, _, err := f.Repair(f.log); !errors.Is(err, job.ErrUnpacking) {
				t.Fatalf("Repair returns %v", err)
			}
			must(t, f.finish(f.Compactor().NextUnpacking()))
		},
	} {
		f := newDeletingLog(t)
		f.reopenPacking(1)
		replace(f)
		want, err := f.fs.ReadFile(firstFile)
		must(t, err)
		if got, err := f.fs.Durable(firstFile); err != nil || !slices.Equal(got, want) {
			t.Errorf("after a %s, the segment has %d bytes, and a power cut leaves %d others; %v", name, len(want),
				len(got), err)
		}
	}
}

func TestRepair_UnpacksBesideTheBucket(t *testing.T) {
	f := newDeletingLog(t)
	f.reopenPacking(1)
	f.packAll()
	must(t, f.fs.Corrupt(firstFile, 100, []byte("rotten")))
	_, err := f.FindRepairRange(&event.CorruptionError{File: firstFile})
	must(t, err)
	if _, _, err := f.Repair(f.log); !errors.Is(err, job.ErrUnpacking) || f.formats()[0] == 0 {
		t.Fatalf("Repair has unpacked the segment itself, or: %v", err)
	}
	w := f.Compactor().NextUnpacking()
	_, err = w.Step(500)
	must(t, err)
	f.record(trim("a", 3)) // the bucket goes on
	if f.Compactor().Next(1000, week) != nil || f.Compactor().NextPacking() != nil {
		t.Error("other work begins meanwhile")
	}
	if _, err := f.Compactor().End(w, vfs.ErrIO); err == nil || f.formats()[0] == 0 {
		t.Fatalf("a failed copy replaces the segment, or: %v", err)
	}
	must(t, f.repair(f.log))
	f.wantGone(3, false)
	f.packAll()
	f.reopen()
	f.wantGone(3, true)
}

func TestRepair_UnpacksOnlyIfTheCopyFitsBesideTheReserve(t *testing.T) {
	f := newDeletingLog(t)
	r := f.reopenPacking(1).Reserve
	f.record(trim("a", 3))
	f.wantCompacted(1000, 0) // it fills the reserve
	f.packAll()
	must(t, f.fs.Corrupt(firstFile, 100, []byte("rotten")))
	_, err := f.FindRepairRange(&event.CorruptionError{File: firstFile})
	must(t, err)
	wantRefused := func(when string) {
		t.Helper()
		if _, _, err := f.Repair(f.log); !errors.Is(err, job.ErrUnpacking) {
			t.Fatalf("%s, Repair returns %v", when, err)
		}
		w := f.Compactor().NextUnpacking()
		_, err := w.Step(500)
		if !errors.Is(err, vfs.ErrNoSpace) || slices.Contains(f.fs.Names(), firstFile+vfs.TempSuffix) {
			t.Fatalf("%s, the copy is begun: %v", when, err)
		}
		_, _ = f.Compactor().End(w, err)
	}
	f.fs.SetCapacity(f.fs.Used())
	wantRefused("on a full disk")
	r.Claim() // for another bucket
	wantRefused("with only the reserve free")
	f.fs.SetCapacity(1 << 30)
	must(t, f.repair(f.log))
}
