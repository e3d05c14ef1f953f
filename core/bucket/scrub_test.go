package bucket_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/vfs"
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

func TestScrub_LeavesIntactFilesInTheCache(t *testing.T) {
	plain, _, log := written(t, 40, 40, 300, true)
	must(t, openIndexed(t, plain).Close())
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
	var evicted evictions
	b := openIndexed(t, vfs.Inject(fs, &evicted))
	evicted = nil
	if files := scrubAll(t, b, 0); files != nil || evicted != nil {
		t.Fatalf("corruption in %v, and evictions of %v", files, evicted)
	}
	corruptEntry(t, fs, log[0])
	indexFile := indexFiles(t, fs)[0]
	must(t, fs.FlipBit(indexFile, 20, 1))
	want := []string{indexFile, seg1}
	if files := scrubAll(t, b, 0); !slices.Equal(files, want) || !slices.Equal(slices.Compact(evicted), want) {
		t.Errorf("corruption in %v, and evictions of %v; want %v for both", files, evicted, want)
	}
	must(t, b.Close())
}

// evictions notes the names of the files that are evicted.
type evictions []string

func (*evictions) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

func (e *evictions) After(op vfs.Op) {
	if op.Kind == vfs.OpEvict {
		*e = append(*e, op.Name)
	}
}
