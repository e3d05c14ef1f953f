package bucket_test

import (
	"errors"
	"fmt"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// openIndexed opens a bucket whose log is indexed in files, so that memory doesn't know where its entries are.
func openIndexed(t *testing.T, fs vfs.FS) *bucket.Bucket {
	t.Helper()
	o := options
	o.TableEvents = 1000
	for range 2 {
		b, err := bucket.Open(fs, dir, o)
		must(t, err)
		if b.WasSkipped() {
			return b
		}
		must(t, b.Finish())
		must(t, b.Close())
	}
	t.Fatal("the log is read in spite of index files")
	return nil
}

// TestEntries reads a log of several segments in pieces of each kind.
func TestEntries(t *testing.T) {
	fs, _, log := written(t, 40, 40, 300, true)
	t.Run("in memory", func(t *testing.T) { testEntries(t, open(t, fs), log) })
	t.Run("in files", func(t *testing.T) { testEntries(t, openIndexed(t, fs), log) })
}

func testEntries(t *testing.T, b *bucket.Bucket, log []segment.Entry) {
	for _, maxBytes := range []int64{0, 1, 700, 5000, 1 << 20} {
		for lo := uint64(1); lo <= 40; lo++ {
			for _, hi := range []uint64{lo + 1, min(lo+7, 41), 41} {
				got, err := b.Entries(nil, lo, hi, maxBytes)
				must(t, err)
				var size int64
				for i, e := range got {
					if !equal(e, log[int(lo)-1+i]) {
						t.Fatalf("from %d up to %d, %d bytes: entry %d is %+v", lo, hi, maxBytes, i, e)
					}
					size += segment.FrameSize(len(e.Data))
				}
				next := lo + uint64(len(got))
				if len(got) == 0 || next > hi || size > maxBytes && len(got) > 1 ||
					next < hi && size+segment.FrameSize(len(log[next-1].Data)) <= maxBytes {
					t.Fatalf("from %d up to %d, %d bytes: %d entries with %d bytes", lo, hi, maxBytes, len(got), size)
				}
			}
		}
	}
	for _, r := range [][2]uint64{{0, 3}, {3, 3}, {5, 4}, {40, 42}} {
		if _, err := b.Entries(nil, r[0], r[1], 100); !errors.Is(err, event.ErrInvalid) {
			t.Errorf("from %d up to %d: %v", r[0], r[1], err)
		}
	}
}

// TestEntries_Corruption: what comes before a corrupt frame is returned, and the frame itself is an
// error that names the place, whether recovery knows of the corruption or not.
func TestEntries_Corruption(t *testing.T) {
	fs, _, log := written(t, 9, 9, 300, true)
	off := offsetOf(t, fs, log[4])
	f := func(what string, b *bucket.Bucket) {
		t.Helper()
		for lo := uint64(1); lo <= 9; lo++ {
			got, err := b.Entries(nil, lo, 10, 1<<20)
			var d *event.CorruptionError
			switch {
			case lo == 5 && (!errors.As(err, &d) || d.File != seg1 || d.Offset != off):
				t.Errorf("%s: entry 5: %v", what, err)
			case lo < 5 && (err != nil || len(got) != int(5-lo)), lo > 5 && (err != nil || len(got) != int(10-lo)):
				t.Errorf("%s: from %d on: %d entries, %v", what, lo, len(got), err)
			}
		}
	}
	indexed := fs.Clone()
	must(t, openIndexed(t, indexed).Close())
	must(t, indexed.FlipBit(seg1, off+100, 1))
	f("in the part that a start skips", openIndexed(t, indexed))
	b := open(t, fs)
	must(t, fs.FlipBit(seg1, off+100, 1))
	f("since the start", b)
	must(t, b.Close())
	f("before the start", open(t, fs))
}

// BenchmarkEntries reads a log for a replica that lags behind: each entry alone, and in runs.
func BenchmarkEntries(b *testing.B) {
	fs, err := vfs.OpenOS(b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	o := options
	o.SegmentSize = 16 << 20
	bk, err := bucket.Open(fs, dir, o)
	if err != nil {
		b.Fatal(err)
	}
	defer bk.Close()
	const n = 50_000
	f := newFeed(1000)
	for i := uint64(1); i <= n; i++ {
		if err := bk.Append([]segment.Entry{f.entry(i)}); err != nil {
			b.Fatal(err)
		}
	}
	for _, maxBytes := range []int64{0, 64 << 10, 4 << 20} {
		b.Run(fmt.Sprintf("bytes=%d", maxBytes), func(b *testing.B) {
			read := 0
			var entries []segment.Entry
			for b.Loop() {
				lo := uint64(read%n) + 1
				if entries, err = bk.Entries(entries[:0], lo, n+1, maxBytes); err != nil {
					b.Fatal(err)
				}
				read += len(entries)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(read), "ns/entry")
		})
	}
}

// The search behind a corrupt frame must not take a frame that the disk has put behind the end of the log.
func TestEntries_MisplacedBehindTheLog(t *testing.T) {
	fs, _, log := written(t, 6, 6, 10, true)
	b := openIndexed(t, fs)
	var at []int64
	for _, e := range log {
		at = append(at, offsetOf(t, fs, e))
	}
	data, err := fs.ReadFile(seg1)
	must(t, err)
	f, err := fs.Open(seg1, vfs.Write)
	must(t, err)
	_, err = f.WriteAt(data[at[3]:at[4]], int64(len(data)+1024)&^7)
	must(t, errors.Join(err, f.Sync(), f.Close(), fs.Corrupt(seg1, at[2], make([]byte, at[4]-at[2]))))
	if got, err := b.Entries(nil, 4, 7, 1<<20); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("%d entries, %v", len(got), err)
	}
}
