package bucket_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/vfs"
)

// indexFiles returns the names of the bucket's index files.
func indexFiles(t tester, fs vfs.FS) (names []string) {
	t.Helper()
	all, err := fs.List(dir)
	must(t, err)
	for _, name := range all {
		if strings.HasSuffix(name, index.Ext) {
			names = append(names, dir+"/"+name)
		}
	}
	return names
}

// doJobs does what is to be done for the index, and returns how many jobs there were and the errors.
func doJobs(b *bucket.Bucket) (n int, errs error) {
	for j := b.NextIndexJob(true); j != nil; j = b.NextIndexJob(true) {
		for done := false; !done; {
			var err error
			if done, err = j.Step(3); err != nil {
				errs = errors.Join(errs, err, b.IndexJobDone(j))
				return n, errs
			}
		}
		n++
		if b.IndexJobDone(j) != nil {
			return n, errors.New("a job that is done can't be taken back")
		}
	}
	return n, errs
}

// TestIndex_MadeAnew corrupts a block of each index file. Lookups fail with the file's name, and work again once the
// file was made anew from the log, also if there is no room for all in one table. Entries without events end the log.
func TestIndex_MadeAnew(t *testing.T) {
	fs, _, log := written(t, 400, 400, 30, true)
	b := open(t, fs)
	for range 3 {
		log = append(log, segment.Entry{Kind: segment.Empty, Index: uint64(len(log)) + 1, Term: 1})
	}
	must(t, b.Append(log[400:]))
	syncAll(t, fs, b)
	for _, e := range log[400:] {
		must(t, b.Apply(e))
	}
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1, Commit: 403}, true))
	must(t, b.Close())
	for _, tableEvents := range []int{1000, 7} {
		fs := fs.Clone()
		must(t, openIndexed(t, fs).Close())
		files := indexFiles(t, fs)
		if len(files) != 2 {
			t.Fatalf("there are the index files %v, want one with its terms file", files)
		}
		o := options
		o.TableEvents = tableEvents
		b, err := bucket.Open(fs, dir, o)
		must(t, err)
		must(t, fs.FlipBit(files[0], 4096+100, 1)) // the start has read the first block
		for i := 0; i < 400 && err == nil; i++ {
			ev := events(log[i])[0]
			_, _, err = b.Find(ev.ID, ev.Partition, false)
		}
		var d *event.CorruptionError
		if !errors.As(err, &d) || d.File != files[0] {
			t.Fatalf("a lookup in a damaged index file returned %v", err)
		}
		b.Distrust(err)
		if n, err := doJobs(b); n == 0 || err != nil {
			t.Fatalf("%d jobs were done: %v", n, err)
		}
		checkReads(t, b, log)
		if made := indexFiles(t, fs); !slices.Equal(made, files) {
			t.Errorf("with tables of %d events the index files are %v", tableEvents, made)
		}
		must(t, b.Close())
		b, err = bucket.Open(fs, dir, o)
		must(t, err)
		if !b.WasSkipped() {
			t.Error("the next start read all of the log")
		}
		checkReads(t, b, log)
		must(t, b.Close())
	}
}

// TestIndex_CorruptParts corrupts each block behind the records before a start: the footer and the facts, which the
// start reports, and the root, through which it looks for the last tick. It then reads the whole log.
func TestIndex_CorruptParts(t *testing.T) {
	whole, _, log := written(t, 40, 40, 300, true)
	must(t, openIndexed(t, whole).Close())
	file := indexFiles(t, whole)[0]
	data, err := whole.ReadFile(file)
	must(t, err)
	for back := 1; back <= 3; back++ {
		fs := whole.Clone()
		must(t, fs.FlipBit(file, int64(len(data)-4096*back+20), 1))
		b, err := bucket.Open(fs, dir, options)
		must(t, err)
		if isRoot := back == 3; (len(b.Report().IndexFlaws) == 0) != isRoot || b.WasSkipped() {
			t.Errorf("block %d from the end: skipped %v, %v", back, b.WasSkipped(), b.Report().IndexFlaws)
		} else if _, _, err := b.Find(events(log[0])[0].ID, 0, true); err != nil {
			t.Errorf("block %d from the end: a lookup returned %v", back, err)
		}
		if _, err := doJobs(b); err != nil {
			t.Fatal(err)
		}
		checkReads(t, b, log)
		must(t, b.Close())
	}
}

// TestIndex_Hopeless corrupts the log, too: then the file can't be made anew, and the next start reads all of the log.
func TestIndex_Hopeless(t *testing.T) {
	fs, _, log := written(t, 40, 40, 300, true)
	b := openIndexed(t, fs)
	files := indexFiles(t, fs)
	must(t, fs.FlipBit(seg1, offsetOf(t, fs, log[4])+100, 1))
	b.Distrust(&event.CorruptionError{File: files[0]})
	_, err := doJobs(b)
	if !errors.Is(err, event.ErrCorrupt) {
		t.Fatalf("a damaged log was indexed: %v", err)
	}
	if after := indexFiles(t, fs); !slices.Equal(after, files) {
		t.Errorf("the index files are %v now, not %v", after, files)
	}
	must(t, b.Close())
	b = open(t, fs)
	if len(b.CorruptRanges()) != 1 {
		t.Errorf("the next start found the holes %v, want one", b.CorruptRanges())
	}
}

// indexed returns a disk with a log of 40 entries, whose index is in several files.
func indexed(t *testing.T, seed uint64) (*vfs.Mem, []segment.Entry, bucket.Options) {
	t.Helper()
	fs, o, s := vfs.NewMem(vfs.MemOptions{}), options, newScript(seed, nil)
	var log []segment.Entry
	for i := uint64(1); i <= 40; i++ {
		log = append(log, s.txn(1, i, i-1, 1, 300))
	}
	o.TableEvents = 10
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	must(t, errors.Join(b.SaveState(segment.State{Term: 1}, true), b.Append(log)))
	for _, e := range log {
		must(t, b.Apply(e))
	}
	must(t, errors.Join(b.SaveState(segment.State{Term: 1, Commit: 40}, true), b.Finish(), b.Close()))
	return fs, log, o
}

// TestIndex_OfAnotherHistory: the first index file is one of a log that went on differently. An interrupted backup can
// leave such a file.
func TestIndex_OfAnotherHistory(t *testing.T) {
	other, _, _ := indexed(t, 7)
	fs, log, o := indexed(t, 8)
	name := indexFiles(t, fs)[0]
	data, err := other.ReadFile(name)
	must(t, err)
	must(t, fs.Remove(name))
	must(t, vfs.WriteFile(fs, name, data))
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	for _, e := range log {
		if _, ok, err := b.Find(events(e)[0].ID, events(e)[0].Partition, false); !ok || err != nil {
			t.Fatalf("the event of entry %d is not found: %v", e.Index, err)
		}
	}
	must(t, b.Close())
}

// TestIndex_MadeAnewOnFullDisk: there is room for the new files, but not to merge them. They stay as they are.
func TestIndex_MadeAnewOnFullDisk(t *testing.T) {
	fs, _, log := written(t, 8000, 8000, 10, true)
	o := options
	o.TableEvents = 1400
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	_, err = doJobs(b)
	must(t, err)
	files, size := indexFiles(t, fs), 0
	for _, name := range files[:2] { // the first file and its terms
		data, err := fs.ReadFile(name)
		must(t, err)
		size += len(data)
	}
	fs.SetCapacity(fs.Used() + uint64(size)*11/4)
	b.Distrust(&event.CorruptionError{File: files[0]})
	j := b.NextIndexJob(true)
	must(t, errors.Join(j.Run(job.Unpaced()), b.IndexJobDone(j)))
	if made := indexFiles(t, fs); len(made) <= len(files) || b.IndexCorrupt() {
		t.Errorf("%v have become %v", files, made)
	}
	checkReads(t, b, log)
	must(t, b.Close())
}

// TestIndex_BeyondTheLog lets the disk lose the last two entries and their commit index, but not their index file.
func TestIndex_BeyondTheLog(t *testing.T) {
	whole, _, _ := written(t, 7, 7, 100, true)
	b := openIndexed(t, whole)
	if got := b.Report().IndexedTo; got != 0 {
		t.Errorf("with the whole log, an index file is reported to go up to entry %d", got)
	}
	must(t, b.Close())

	fs, _, _ := written(t, 5, 5, 100, true)
	name := indexFiles(t, whole)[0]
	data, err := whole.ReadFile(name)
	must(t, err)
	f, err := fs.Open(name, vfs.Write|vfs.Create)
	must(t, err)
	_, err = f.WriteAt(data, 0)
	must(t, errors.Join(err, f.Close()))
	if r := open(t, fs).Report(); r.Entries != 5 || r.IndexedTo != 7 {
		t.Errorf("the report has %d entries and an index file up to %d, want 5 and 7", r.Entries, r.IndexedTo)
	}
}
