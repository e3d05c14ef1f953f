package bucket_test

import (
	"errors"
	"path"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/journal"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// scrubAll does a round of the scrub, and returns the files in which it has found corruption.
func scrubAll(t *testing.T, b *bucket.Bucket, random uint64) (files []string) {
	t.Helper()
	next := b.Scrub(random)
	for j := next(); j != nil; j = next() {
		var done bool
		var err error
		for !done && err == nil {
			done, err = j.Step(500)
		}
		if corruption := new(event.CorruptionError); errors.As(err, &corruption) {
			files = append(files, corruption.File)
		} else {
			must(t, err)
		}
	}
	return files
}

func TestScrub_FindsLaterCorruption(t *testing.T) {
	fs, _, log := written(t, 40, 40, 300, true)
	b := openIndexed(t, fs)
	if files := scrubAll(t, b, 0); files != nil {
		t.Fatalf("corruption in the intact files %v", files)
	}
	corruptEntry(t, fs, log[0])
	corruptEntry(t, fs, log[39])
	indexFile := indexFiles(t, fs)[0]
	must(t, fs.FlipBit(indexFile, 20, 1))
	first, last := seg1, dir+"/"+segmentName(int(b.End().Segment))
	if got, want := scrubAll(t, b, 0), []string{indexFile, first, last}; !slices.Equal(got, want) {
		t.Errorf("corruption in %v, want %v", got, want)
	}
	if got, want := scrubAll(t, b, 1), []string{indexFile, last, first}; !slices.Equal(got, want) {
		t.Errorf("from the second segment on: corruption in %v, want %v", got, want)
	}
	must(t, b.Close())
}

func TestScrub_ReadsEachBlockOfAnIndexFile(t *testing.T) {
	fs, _, _ := written(t, 40, 40, 300, true)
	b := openIndexed(t, fs)
	name := indexFiles(t, fs)[0]
	data, err := fs.ReadFile(name)
	must(t, err)
	for at := int64(20); at < int64(len(data)); at += 4096 {
		must(t, fs.FlipBit(name, at, 1))
		if got := scrubAll(t, b, 0); !slices.Equal(got, []string{name}) {
			t.Errorf("with a wrong bit at %d: corruption in %v", at, got)
		}
		must(t, fs.FlipBit(name, at, 1))
	}
	must(t, b.Close())
}

func TestScrub_FindsARemovedSegment(t *testing.T) {
	fs, _, _ := written(t, 40, 40, 300, true)
	b := open(t, fs)
	must(t, fs.Remove(seg1))
	if _, err := b.Scrub(0)().Step(1 << 30); err == nil || !strings.Contains(err.Error(), seg1+" was removed") {
		t.Errorf("got %v", err)
	}
}

// TestScrub_LeavesOutWhatIsKnown: neither entries that a leader may still replace nor a corrupt range are reported.
func TestScrub_LeavesOutWhatIsKnown(t *testing.T) {
	for _, corrupt := range []struct {
		entry       int
		beforeStart bool
	}{{39, false}, {5, true}} {
		fs, _, log := written(t, 40, 38, 300, false)
		if corrupt.beforeStart {
			corruptEntry(t, fs, log[corrupt.entry-1])
		}
		b := open(t, fs)
		if !corrupt.beforeStart {
			corruptEntry(t, fs, log[corrupt.entry-1])
		}
		if files := scrubAll(t, b, 0); files != nil {
			t.Errorf("entry %d is reported, in %v", corrupt.entry, files)
		}
		must(t, b.Close())
	}
}

// withShortcuts copies the files to a disk that has direct reads.
func withShortcuts(t *testing.T, plain *vfs.Mem) *vfs.Mem {
	fs := vfs.NewMem(vfs.MemOptions{Shortcuts: true})
	must(t, fs.MkdirAll(dir))
	for _, name := range slices.DeleteFunc(plain.Names(), func(name string) bool { return name[len(name)-1] == '/' }) {
		data, err := plain.ReadFile(name)
		must(t, err)
		f, err := fs.Open(name, vfs.Write|vfs.Create)
		must(t, err)
		_, err = f.WriteAt(data, 0)
		must(t, errors.Join(err, f.Sync(), f.Close()))
	}
	return fs
}

func TestScrub_LeavesIntactFilesInTheCache(t *testing.T) {
	plain, _, log := written(t, 40, 40, 300, true)
	must(t, openIndexed(t, plain).Close())
	fs := withShortcuts(t, plain)
	var evicted evictions
	b := openIndexed(t, vfs.Inject(fs, &evicted))
	evicted = nil
	if files := scrubAll(t, b, 0); files != nil || evicted != nil {
		t.Fatalf("corruption in %v, and evictions of %v", files, evicted)
	}
	corruptEntry(t, fs, log[0])
	corruptEntry(t, fs, log[39])
	indexFile := indexFiles(t, fs)[0]
	must(t, fs.FlipBit(indexFile, 20, 1))
	want := []string{indexFile, seg1, dir + "/" + segmentName(int(b.End().Segment))}
	if files := scrubAll(t, b, 0); !slices.Equal(files, want) || !slices.Equal(slices.Compact(evicted), want) {
		t.Errorf("corruption in %v, and evictions of %v; want %v for both", files, evicted, want)
	}
	must(t, b.Close())
}

// A write to a part of an evicted page would have to read that page.
func TestRebuild_LeavesTheLastSegmentInTheCache(t *testing.T) {
	plain, _, _ := written(t, 40, 40, 300, true)
	must(t, openIndexed(t, plain).Close())
	fs := withShortcuts(t, plain)
	var evicted evictions
	b := openIndexed(t, vfs.Inject(fs, &evicted))
	evicted = nil
	for _, name := range indexFiles(t, fs) {
		b.Distrust(&event.CorruptionError{File: name})
	}
	_, err := doJobs(b)
	must(t, err)
	if last := dir + "/" + segmentName(int(b.End().Segment)); !slices.Contains(evicted, seg1) ||
		slices.Contains(evicted, last) {
		t.Errorf("the rebuild has evicted %v, and the last segment is %s", evicted, last)
	}
	must(t, b.Close())
}

// decayingDisk has lost one bit of a file, while the page cache still has the right bytes.
type decayingDisk struct {
	vfs.FS
	name string
	at   int64
}

type decayingFile struct {
	vfs.File
	disk      *decayingDisk
	name      string
	isEvicted bool // since the bit was lost
}

func (d *decayingDisk) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := d.FS.Open(name, flag)
	if err != nil {
		return nil, err
	}
	return &decayingFile{File: f, disk: d, name: name}, nil
}

func (f *decayingFile) Evict() error {
	f.isEvicted = f.name == f.disk.name
	return nil
}

func (f *decayingFile) ReadAt(p []byte, off int64) (int, error) {
	if f.isEvicted {
		return f.ReadDirect(p, off)
	}
	return f.File.ReadAt(p, off)
}

func (f *decayingFile) ReadUnlocked(p []byte, off int64) (int, error) { return f.ReadDirect(p, off) }

func (f *decayingFile) ReadDirect(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if at := f.disk.at - off; f.name == f.disk.name && at >= 0 && at < int64(n) {
		p[at] ^= 1
	}
	return n, err
}

// Each layer between the scrub and the disk has to pass on a direct read: the pool, the journal, a segment that the
// start has not opened, and a packed file with its cache of blocks.
func TestScrub_ReadsEachKindOfFileFromTheDisk(t *testing.T) {
	f, o := newListedLog(t, 3)
	o.PlainSegments, o.Blocks = 3, new(packed.Cache)
	f.reopenWith(f.fs, o)
	f.packAll()
	must(t, f.Finish())
	if formats := f.formats(); formats[0] == 0 || formats[len(formats)-2] != 0 {
		t.Fatalf("the segments have the formats %v, want packed and plain ones", formats)
	}
	for _, name := range f.fs.Names() {
		if path.Ext(name) != ".seg" && path.Ext(name) != index.Ext {
			continue
		}
		disk := &decayingDisk{FS: f.fs}
		f.reopenWith(journal.New(vfs.NewPool(disk, 100), 0, 0, journal.SizeMin, actor.NoHooks{}, nil), o)
		must(t, f.readFirst())
		if files := scrubAll(t, f.Bucket, 0); files != nil {
			t.Fatalf("corruption in the intact files %v", files)
		}
		data, err := f.fs.ReadFile(name)
		must(t, err)
		disk.name, disk.at = name, int64(min(len(data)/2, 300))
		if files := scrubAll(t, f.Bucket, 0); !slices.Equal(files, []string{name}) {
			t.Errorf("the disk has lost a bit of %s, and the scrub finds corruption in %v", name, files)
		}
		disk.name = ""
	}
}

// evictions notes the names of the files that are evicted.
type evictions []string

func (*evictions) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

func (e *evictions) After(op vfs.Op) {
	if op.Kind == vfs.OpEvict {
		*e = append(*e, op.Name)
	}
}

// The cache has the frames of the last segment, but a failed sync has kept them from the disk.
func TestScrub_ReadsTheLastSegmentFromTheDiskWithoutItsLock(t *testing.T) {
	fs, _, log := written(t, 3, 3, 300, true)
	fs = withShortcuts(t, fs)
	var locked lockedFiles
	b := openIndexed(t, vfs.Inject(fs, &locked))
	whole, err := fs.ReadFile(seg1)
	must(t, err)
	corruptEntry(t, fs, log[1])
	f, err := fs.Open(seg1, vfs.Write)
	must(t, err)
	_, err = f.WriteAt(whole, 0)
	must(t, err)
	if fs.BeginSync([]vfs.File{f}, nil).Fail(true) == nil {
		t.Fatal("the sync does not fail")
	}
	if files := scrubAll(t, b, 0); !slices.Equal(files, []string{seg1}) || slices.Contains(locked, seg1) {
		t.Errorf("corruption in %v, and locks of %v", files, locked)
	}
}

// lockedFiles notes the names of the files whose lock a read takes.
type lockedFiles []string

func (*lockedFiles) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

func (l *lockedFiles) After(op vfs.Op) {
	if op.Locks {
		*l = append(*l, op.Name)
	}
}

func TestScrub_SaysThatTheLastSegmentDelaysAppends(t *testing.T) {
	f, _ := newListedLog(t, 3)
	var delays []bool
	next := f.Scrub(0)
	for j := next(); j != nil; j = next() {
		delays = append(delays, j.DelaysAppends)
	}
	if slices.Index(delays, true) != len(delays)-1 || len(delays) < 2 {
		t.Errorf("the jobs of a round delay appends: %v", delays)
	}
}

// Appends could wait for any read of the last segment from the disk, and a rebuild can't pause for them.
func TestRebuild_ReadsTheLastSegmentFromTheCache(t *testing.T) {
	fs, _, log := written(t, 3, 3, 300, true)
	disk := &decayingDisk{FS: fs}
	b := openIndexed(t, disk)
	disk.name, disk.at = seg1, 300
	b.Distrust(&event.CorruptionError{File: indexFiles(t, fs)[0]})
	if jobs, err := doJobs(b); jobs == 0 || err != nil {
		t.Fatalf("after %d jobs, the rebuild has read the disk: %v", jobs, err)
	}
	disk.name = ""
	checkReads(t, b, log)
}
