package bucket_test

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/sim/mutants"
	"sierradb/vfs"
)

// tableOptions let a bucket keep about 10 trims in memory.
func tableOptions() bucket.Options {
	o := options
	o.TableBytes, o.DeletionMemory = 4000, new(deletion.Memory)
	return o
}

// newTabledLog returns a log whose stream "a" begins at a version, by a trim that is in a table.
func newTabledLog(t *testing.T, first event.Version) *deletingLog {
	f := newDeletingLog(t)
	f.reopenWith(f.fs, tableOptions())
	f.record(trim("a", first))
	f.trimOthers(0, 12)
	f.wantWork()
	if len(f.tables()) != 1 || f.DeletionBytes() != 0 {
		t.Fatalf("the tables are %v, and %d bytes are in memory", f.tables(), f.DeletionBytes())
	}
	return f
}

// trimOthers gives n further streams an event, and trims them.
func (f *deletingLog) trimOthers(from, n int) {
	for i := range n {
		id := fmt.Sprint("other-", from+i)
		f.commit(event.Transaction{Key: keyOf(id).Key, Partition: 2, Events: []event.NewEvent{{Stream: id, Name: "n"}}},
			segment.CommitTime{})
		first := deletion.First{Partition: 2, Stream: keyOf(id), Version: 1}
		f.record(deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{first}})
	}
}

// wantWork does the work that is due right after the records.
func (f *deletingLog) wantWork() {
	f.t.Helper()
	_, err := f.work(1000)
	must(f.t, err)
}

func (f *deletingLog) tables() []string {
	return slices.DeleteFunc(f.fs.Names(), func(name string) bool { return !strings.Contains(name, deletion.TableExt) })
}

func (f *deletingLog) wantOthers(n int) {
	f.t.Helper()
	for i := range n {
		if first, err := f.FirstVersion(2, keyOf(fmt.Sprint("other-", i)), 1); first != 1 || err != nil {
			f.t.Fatalf("stream %d begins at %d: %v", i, first, err)
		}
	}
}

func TestTables_BoundTheMemory(t *testing.T) {
	f := newTabledLog(t, 3)
	const others = 1500
	for i := 12; i < others; i += 4 {
		f.trimOthers(i, 4)
		f.wantWork()
		if f.DeletionBytes() >= 1000 || len(f.tables()) > 8 {
			t.Fatalf("%d trims take %d bytes and %d tables", i, f.DeletionBytes(), len(f.tables()))
		}
	}
	for _, losesFile := range []bool{false, true} {
		before := f.tables()
		if losesFile {
			must(t, f.fs.Remove(dir+"/"+bucket.DeletionsName))
		}
		f.reopenWith(f.fs, tableOptions())
		if f.DeletionBytes() >= 1000 || slices.Equal(before, f.tables()) == losesFile {
			t.Errorf("a start takes %d bytes; the tables %v have become %v", f.DeletionBytes(), before, f.tables())
		}
		f.wantOthers(others)
		f.wantGone(3, false)
	}
	f.record(hurry, seal)
	f.wantWork()
	f.wantGone(3, true)
}

// readsAsKept says whether the first event of "a" is read with its content.
func (f *deletingLog) readsAsKept() (bool, error) {
	var cursor segment.Cursor
	var ev event.Event
	err := cursor.Event(f.PositionOf(1), &ev)
	return err == nil && ev.Fate == event.Kept, err
}

func newCorruptTable(t *testing.T) *deletingLog {
	f := newTabledLog(t, 3)
	must(t, f.fs.FlipBit(f.tables()[0], 10, 1))
	f.reopenWith(f.fs, tableOptions())
	return f
}

func TestTables_CorruptOneIsRebuilt(t *testing.T) {
	f := newCorruptTable(t)
	corrupt := f.tables()[0]
	if _, err := f.readsAsKept(); !errors.Is(err, vfs.ErrIO) {
		t.Errorf("a read ends with %v", err)
	}
	var cursor segment.Cursor
	if _, err := cursor.Frame(f.PositionOf(1)); !errors.Is(err, vfs.ErrIO) || errors.Is(err, event.ErrCorrupt) {
		t.Errorf("a read for another node ends with %v", err)
	}
	if _, err := f.Transaction(f.PositionOf(1)); !errors.Is(err, vfs.ErrIO) {
		t.Errorf("the read for a retry ends with %v", err)
	}
	f.record(trim("a", 5)) // the bucket goes on
	f.wantWork()
	for range 2 {
		f.wantGone(5, false)
		f.wantOthers(12)
		if tables := f.tables(); len(tables) != 1 || tables[0] == corrupt {
			t.Errorf("the tables are %v", tables)
		}
		f.reopenWith(f.fs, tableOptions())
	}
}

// The index says where the records of the table are, and the rebuild of an index file asks the table about each event.
func TestTables_CorruptTogetherWithTheIndex(t *testing.T) {
	f, o := newTabledLog(t, 3), tableOptions()
	o.TableEvents = 1 << 17
	f.reopenWith(f.fs, o)
	f.addSegments("c", 3)
	wide := deletion.Record{Kind: deletion.Trim, Firsts: slices.Repeat(trim("a", 1).Firsts, 128)}
	f.record(slices.Repeat([]deletion.Record{wide}, 70)...) // more than one piece of work takes
	f.trimOthers(12, 12)
	f.wantWork()
	must(t, f.Finish())
	f.reopenWith(f.fs, o)
	for _, name := range slices.Concat(f.tables(), indexFiles(t, f.fs)) {
		if !index.IsTerms(name) {
			must(t, f.fs.FlipBit(name, 10, 1))
		}
	}
	if _, err := f.FirstVersion(1, keyOf("a"), eachStream); !errors.Is(err, vfs.ErrIO) {
		t.Fatalf("a read ends with %v", err)
	}
	f.Distrust(&event.CorruptionError{File: f.firstIndexFile()})
	if _, err := doJobs(f.Bucket); !errors.Is(err, vfs.ErrIO) {
		t.Fatalf("the rebuild of the index ends with %v", err)
	}
	f.settle(1000)
	if f.IndexCorrupt() {
		t.Error("the index is still corrupt")
	}
	f.wantOthers(24)
	if first, err := f.FirstVersion(1, keyOf("a"), eachStream); first != 3 || err != nil {
		t.Errorf("the stream begins at %d: %v", first, err)
	}
}

// badSector fails all reads of one file.
type badSector string

func (s *badSector) Before(op vfs.Op) vfs.Verdict {
	if op.Kind == vfs.OpRead && op.Name == string(*s) {
		return vfs.Verdict{Err: vfs.ErrIO}
	}
	return vfs.Verdict{}
}

func (*badSector) After(vfs.Op) {}

func TestTables_UnreadableOneIsRebuilt(t *testing.T) {
	f, bad := newTabledLog(t, 3), new(badSector)
	f.reopenWith(vfs.Inject(f.fs, bad), tableOptions())
	*bad = badSector(f.tables()[0])
	for range 3 {
		if _, err := f.readsAsKept(); !errors.Is(err, vfs.ErrIO) {
			t.Fatalf("a read ends with %v", err)
		}
	}
	f.wantWork()
	f.wantGone(3, false)
}

func TestTables_ScrubFindsCorruption(t *testing.T) {
	f := newCorruptTable(t)
	if _, err := f.Scrub(0)().Step(1 << 20); !errors.Is(err, vfs.ErrIO) {
		t.Errorf("the scrub ends with %v", err)
	}
	f.wantWork()
	f.wantGone(3, false)
}

// withForeignTable returns a log whose stream "a" begins at 1, and whose table is that of a log where it begins at 3.
func withForeignTable(t *testing.T) *deletingLog {
	f, other := newTabledLog(t, 1), newTabledLog(t, 3)
	data, err := other.fs.ReadFile(other.tables()[0])
	must(t, errors.Join(err, vfs.WriteFile(f.fs, f.tables()[0], data)))
	f.reopenWith(f.fs, tableOptions())
	return f
}

func TestTables_MissingOrOfAnotherHistory(t *testing.T) {
	withForeignTable(t).wantGone(1, false)

	f := newTabledLog(t, 3)
	must(t, f.fs.Remove(f.tables()[0]))
	f.reopenWith(f.fs, tableOptions())
	f.wantGone(3, false)
	if flaw := f.Report().DeletionsFlaw; !errors.Is(flaw, vfs.ErrNotExist) {
		t.Errorf("the start reports %v", flaw)
	}
}

func TestVerifyDeletions_NamesTheCorruptFile(t *testing.T) {
	f := newTabledLog(t, 3)
	want := func(files ...string) {
		t.Helper()
		o, table := tableOptions(), f.tables()[0]
		corruption, err := bucket.VerifyDeletions(f.fs, path.Dir(table), segment.Seed(o.Salt, o.Bucket, 0))
		isOf := func(d event.CorruptionError, file string) bool { return d.File == file }
		if err != nil || !slices.EqualFunc(corruption, files, isOf) {
			t.Errorf("got %v and %v, want the corruption of %v", corruption, err, files)
		}
	}
	want()
	for _, name := range []string{f.tables()[0], path.Join(path.Dir(f.tables()[0]), bucket.DeletionsName)} {
		must(t, f.fs.FlipBit(name, 20, 1))
		want(name)
	}
	f.reopenWith(f.fs, tableOptions())
	if flaw := f.Report().DeletionsFlaw; !errors.Is(flaw, event.ErrCorrupt) {
		t.Errorf("the start reports %v", flaw)
	}
}

// nthFailure fails one operation.
type nthFailure struct{ left int }

func (n *nthFailure) Before(vfs.Op) vfs.Verdict {
	n.left--
	if n.left == -1 {
		return vfs.Verdict{Err: vfs.ErrIO}
	}
	return vfs.Verdict{}
}

func (*nthFailure) After(vfs.Op) {}

// Each operation of a merge fails once. Then the power is cut, or the bucket goes on.
func TestTables_EveryOperationFails(t *testing.T) {
	for nth, hasStruck := 0, true; hasStruck; nth++ {
		f, fault := newTabledLog(t, 3), &nthFailure{left: -1}
		f.reopenWith(vfs.Inject(f.fs, fault), tableOptions())
		f.trimOthers(12, 12)
		fault.left = nth
		_, _ = f.work(1000) // the failure is the purpose
		hasStruck, fault.left = fault.left < 0, -1
		f.wantOthers(24)

		cut := &deletingLog{t: t, fs: f.fs.Clone()}
		cut.fs.PowerCut(actor.NewRand(uint64(nth)), vfs.CutMode(nth%2))
		var err error
		cut.Bucket, err = bucket.Open(cut.fs, dir, tableOptions())
		must(t, err)
		cut.wantOthers(24)
		must(t, cut.Close())

		f.wantWork()
		f.wantWork()
		f.wantOthers(24)
		f.reopenWith(f.fs, tableOptions())
		if len(f.tables()) != 1 || f.DeletionBytes() != 0 {
			t.Fatalf("after failure %d the tables are %v, and %d bytes are in memory", nth, f.tables(), f.DeletionBytes())
		}
	}
}

func TestTables_StayForAJobOfTheIndex(t *testing.T) {
	f, o := newTabledLog(t, 3), tableOptions()
	o.TableEvents = 1 << 17
	o.TableBytes = 4000
	f.reopenWith(f.fs, o)
	f.record(trim("a", 4))
	f.trimOthers(12, 12)
	job := f.NextIndexJob(false)
	f.wantWork()
	if job == nil || len(f.tables()) != 2 {
		t.Fatalf("there is a job: %t; the tables are %v", job != nil, f.tables())
	}
	for done := false; !done; {
		var err error
		done, err = job.Step(100)
		must(t, err)
	}
	must(t, f.IndexJobDone(job))
	f.wantWork()
	if len(f.tables()) != 1 {
		t.Errorf("after the job the tables are %v", f.tables())
	}
}

// believesSource says whether a copy takes a segment for compacted because the source had nothing to remove in it.
func believesSource(t *testing.T) bool {
	f := newDeletingLog(t)
	expiry := deletion.Expiry{Prefix: "c", Through: deletion.MarkOf(f.End())}
	f.record(deletion.Record{Kind: deletion.Expire, Expiry: expiry}, hurry, seal)
	f.wantWork()
	f.wantWork()
	seed := segment.Seed(salt, options.Bucket, 0)
	saved, err := bucket.ReadDeletionsForCopy(f.fs, dir, seed)
	if _, left := f.Compacted(); saved == nil || left != "" {
		t.Fatalf("the source has no snapshot, or %q is left: %v", left, err)
	}
	must(t, vfs.WriteFile(f.fs, dir+"/"+bucket.DeletionsName, saved.Encode(seed)))
	f.reopen()
	_, left := f.Compacted()
	return left == ""
}

func TestDeletions_DebtsOfACopyGoBackToTheLabels(t *testing.T) {
	if believesSource(t) {
		t.Error("the copy has no debt")
	}
}

// The last segment of a copy has a debt that no label bounds. An erasure that was completed before must stay complete.
func TestDeletions_CopyOwesNothingForEarlierSegments(t *testing.T) {
	f := newDeletingLog(t)
	many := trim("a", 3)
	many.Firsts = slices.Repeat(many.Firsts, 150)
	f.record(slices.Repeat([]deletion.Record{many}, 30)...) // enough for a snapshot
	f.record(hurry, seal)
	hurried := f.Hurried()
	f.commit(event.Transaction{Key: keyOf("c").Key, Partition: 1,
		Events: []event.NewEvent{{Stream: "c", Name: "n"}}}, segment.CommitTime{})
	f.record(trim("c", 1))
	f.wantWork()
	seed := segment.Seed(salt, options.Bucket, 0)
	saved, err := bucket.ReadDeletionsForCopy(f.fs, dir, seed)
	if saved == nil {
		t.Fatalf("the source has no snapshot: %v", err)
	}
	must(t, vfs.WriteFile(f.fs, dir+"/"+bucket.DeletionsName, saved.Encode(seed)))
	f.reopen()
	f.wantWork()
	if through, left := f.Compacted(); through < hurried || f.Compactor().IsAwaited(1000, week) {
		t.Errorf("the copy is compacted through %x, before the erasure at %x: %s", through, hurried, left)
	}
}

func TestTables_Mutants(t *testing.T) {
	f := func(bug string, isNoticed func(*testing.T) bool) {
		t.Run(bug, func(t *testing.T) {
			mutants.Plant(t, bug)
			if !isNoticed(t) {
				t.Error("it was not noticed")
			}
		})
	}
	f("copy-believes-debts", believesSource)
	f("table-error-means-kept", func(t *testing.T) bool {
		isKept, _ := newCorruptTable(t).readsAsKept()
		return isKept
	})
	f("sealed-deletions-dropped", func(t *testing.T) bool {
		f := newTabledLog(t, 3)
		f.record(trim("a", 5))
		f.trimOthers(12, 12)
		f.Compactor().Next(1000, week)
		first, _ := f.FirstVersion(1, keyOf("a"), eachStream)
		return first != 5
	})
	f("table-of-any-history", func(t *testing.T) bool {
		first, _ := withForeignTable(t).FirstVersion(1, keyOf("a"), eachStream)
		return first == 3
	})
}
