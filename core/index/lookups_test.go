package index

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// watchedDisk notes its operations. A read that may not wait finds nothing in memory.
type watchedDisk struct{ ops []vfs.Op }

func (d *watchedDisk) Before(op vfs.Op) vfs.Verdict {
	if op.NoWait {
		return vfs.Verdict{Err: vfs.ErrCold}
	}
	d.ops = append(d.ops, op)
	return vfs.Verdict{}
}

func (*watchedDisk) After(vfs.Op) {}

// take returns how many operations of a kind there were since the last call.
func (d *watchedDisk) take(kind vfs.OpKind) int {
	n := len(slices.DeleteFunc(d.ops, func(op vfs.Op) bool { return op.Kind != kind }))
	d.ops = nil
	return n
}

// watch opens the index again on a disk that notes its operations.
func (x *aged) watch() *watchedDisk {
	d := new(watchedDisk)
	x.o.FS = vfs.Inject(x.o.FS, d)
	x.reopen()
	d.ops = nil
	return d
}

// withAllRecords returns an index whose files have all kinds of records, and a stream with several runs.
func withAllRecords(t *testing.T, format int) (*aged, *failingDisk) {
	x, d := onFailingDisk(t, format)
	x.o.TableEvents = runLength + 12
	x.Note(1, Location{Offset: placeOf(1).Offset})
	for i := range 2 * x.o.TableEvents {
		stream := "long"
		if i%20 == 0 {
			stream = fmt.Sprint("a-", i)
		}
		x.add(0, stream, "A", fmt.Sprint("t", i%2))
	}
	through := deletion.MarkOf(placeOf(len(x.events)))
	x.delete(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "a-", Through: through}})
	x.finish(x.NextFlush())
	x.finish(x.NextFlush())
	return x, d
}

// eachLookup has each kind of lookup that reads files.
var eachLookup = map[string]func(x *aged) (any, error){
	"Find": func(x *aged) (any, error) {
		at, _, err := x.Find(x.events[1].ID, 0, true)
		return at, err
	},
	"NextVersion": func(x *aged) (any, error) { return x.NextVersion(0, event.StreamKey{ID: "a-0"}) },
	"Partition":   func(x *aged) (any, error) { return x.Partition(nil, 0, 100, 200, 1000, true) },
	"Stream": func(x *aged) (any, error) {
		return x.Stream(nil, 0, event.StreamKey{ID: "long"}, 100, 200, 1000, false)
	},
	"KeptStreams": func(x *aged) (any, error) {
		x.SortStreams(1)
		return x.KeptStreams(nil, "", event.StreamKey{}, 1000, x.gone)
	},
	"Near": func(x *aged) (any, error) {
		_, at, err := x.Near(5)
		return at, err
	},
	"Candidates": func(x *aged) (any, error) {
		found, _, err := x.Candidates(nil, 0, &event.Filter{Tags: []string{"t1"}}, 0, 1000, new(1000))
		return found, err
	},
	"CandidatesBefore": func(x *aged) (any, error) {
		found, _, err := x.CandidatesBefore(nil, 0, &event.Filter{Prefix: "a-"}, 0, 200, 1000, new(1000))
		return found, err
	},
}

// Whichever read of a lookup fails, it returns the right answer or an error.
func TestLookups_EachReadFails(t *testing.T) {
	for _, format := range []int{2, sorted.Format} {
		x, d := withAllRecords(t, format)
		for name, lookup := range eachLookup {
			x.reopen()
			want := fmt.Sprint(healthy(lookup(x)))
			for _, staysDown := range []bool{false, true} {
				for n := 1; n == 1 || len(d.failed) > 0; n++ {
					x.reopen()
					d.failsIn, d.staysDown, d.failed = n, staysDown, nil
					got, err := lookup(x)
					d.failsIn = 0
					if err == nil && fmt.Sprint(got) != want {
						t.Fatalf("format %d: after %v, %s returns %v, want %v", format, d.failed, name, got, want)
					}
				}
			}
		}
	}
}

// Under an attempt no lookup waits for the disk, and what it misses is no corruption. Each read counts as cost,
// except in a list, which its limit bounds.
func TestLookups_UnderAnAttempt(t *testing.T) {
	for _, format := range []int{2, sorted.Format} {
		x, _ := withAllRecords(t, format)
		d := x.watch()
		for name, lookup := range eachLookup {
			x.reopen()
			d.ops = nil
			x.UseAttempt(new(vfs.Attempt))
			if _, err := lookup(x); !errors.Is(err, vfs.ErrCold) || len(d.ops) > 0 || x.IsCorrupt() {
				t.Errorf("format %d: %s returns %v, and has waited for %v", format, name, err, d.ops)
			}
			x.UseAttempt(nil)
			before := x.finder.Reads
			healthy(lookup(x))
			if got, want := x.finder.Reads-before, d.take(vfs.OpRead); got != want && name != "KeptStreams" {
				t.Errorf("format %d: %d reads of %s count as %d", format, want, name, got)
			}
		}
		if _, _, err := x.o.Names.Find(new(vfs.Attempt), "long"); !errors.Is(err, vfs.ErrCold) || len(d.ops) > 0 {
			t.Errorf("format %d: the lookup of a name returns %v, and has waited for %v", format, err, d.ops)
		}
	}
}

// The candidates of a search ascend. Those in one run share its read, whatever is looked up between them.
func TestPartition_AscendingSequencesReadARunOnce(t *testing.T) {
	x, _ := withAllRecords(t, sorted.Format)
	healthy(x.Partition(nil, 0, 0, 0, 1, false))
	for n := uint64(1); n < runLength; n += 1 + n%2 {
		healthy(x.NextVersion(0, event.StreamKey{ID: "long"}))
		before := x.finder.Reads
		healthy(x.Partition(nil, 0, n, n, 1, false))
		if x.finder.Reads > before {
			t.Fatalf("the run is read again for sequence %d", n)
		}
	}
}

// A scan reads only the files that have its events, and asks no file again once it has passed it.
func TestScan_WorkIsLinearInTheFiles(t *testing.T) {
	const files, events = 12, 3
	x := newAged(t, events, false)
	for i := range files * events {
		x.add(0, []string{"each", "each", fmt.Sprint("only-", i/events)}[i%events], "A")
	}
	for x.Waiting() > 0 {
		x.finish(x.NextFlush())
	}
	cost := func(lookup func()) (reads, probes int) {
		x.reopen()
		lookup()
		return x.finder.Reads, x.finder.probes
	}
	newest, _ := cost(func() { healthy(x.Partition(nil, 0, files*events-1, math.MaxUint64, 1, false)) })
	for n := range uint64(files * events) {
		if reads, _ := cost(func() { healthy(x.Partition(nil, 0, n, n, 1, false)) }); reads > newest {
			t.Errorf("sequence %d takes %d reads, and the newest one %d", n, reads, newest)
		}
	}
	for _, reverse := range []bool{false, true} {
		scan := func() { healthy(x.Stream(nil, 0, event.StreamKey{ID: "each"}, 0, 100, 100, reverse)) }
		if _, probes := cost(scan); probes > 3*files {
			t.Errorf("a scan of %d files has probed %d filters", files, probes)
		}
	}
	// Beside the filters of all files, only the oldest one is read.
	reads, _ := cost(func() { healthy(x.Stream(nil, 0, event.StreamKey{ID: "only-0"}, 0, 100, 100, false)) })
	if reads > files+2*newest {
		t.Errorf("a stream in one of %d files takes %d reads", files, reads)
	}
}

// A reader that begins near an entry passes a bounded part of the log, and few marks suffice for that.
func TestNear_IsWithinReach(t *testing.T) {
	const entries, size = 200, markEvery / 8
	x := newAged(t, 0, false)
	locate := func(entry uint64) Location {
		return Location{Segment: int(entry / 150), Offset: size * int64(entry%150)}
	}
	for entry := uint64(1); entry <= entries; entry++ {
		x.Note(entry, locate(entry))
		if entry%60 == 0 {
			x.Seal(Checkpoint{Entry: entry})
		}
	}
	x.finish(x.NextFlush())
	x.finish(x.NextFlush())
	marks := map[uint64]bool{}
	for entry := uint64(1); entry <= entries; entry++ {
		near, at, err := x.Near(entry)
		if err != nil || near == 0 || near > entry || at != locate(near) || (entry-near)*size >= markEvery {
			t.Fatalf("near entry %d is %d at %v, %v", entry, near, at, err)
		}
		marks[near] = true
	}
	if near, _, err := x.Near(0); near != 0 || err != nil || len(marks) > entries/4 {
		t.Errorf("%d entries have %d marks; before the first one is %d, %v", entries, len(marks), near, err)
	}
}

// Add does not check the version of a stream that is only in files. A scan never hides the gap that this may leave.
func TestStream_ReportsAMissingVersion(t *testing.T) {
	x, key := newAged(t, 2, false), event.StreamKey{ID: "s"}
	for _, version := range []event.Version{0, 1, 3, 4} {
		x.versions[streamKey{0, key}] = version
		x.add(0, key.ID, "A")
		x.catchUp()
	}
	for _, reverse := range []bool{false, true} {
		if got, err := x.Stream(nil, 0, key, 0, 9, 9, reverse); len(got) != 2 || !errors.Is(err, event.ErrCorrupt) {
			t.Errorf("reverse %t: got %v, %v", reverse, got, err)
		}
	}
}

func TestStreams_EndWithTheirLastRun(t *testing.T) {
	const events = 2*runLength + 5
	x := newAged(t, 1+events, false)
	x.add(0, "short", "A")
	for range events {
		x.add(0, "\x00long", "A")
	}
	x.catchUp()
	x.SortStreams(1)
	var ends []int64
	got := healthy(x.KeptStreams(nil, "", event.StreamKey{}, 9, func(_ *event.StreamEnd, last Location) bool {
		ends = append(ends, last.Offset)
		return false
	}))
	want := []event.StreamEnd{
		{Stream: event.StreamKey{ID: "\x00long"}, Last: events - 1}, {Stream: event.StreamKey{ID: "short"}},
	}
	if !slices.Equal(got, want) || !slices.Equal(ends, []int64{placeOf(1 + events).Offset, placeOf(1).Offset}) {
		t.Errorf("the streams %v end at %v, want %v", got, ends, want)
	}
}

// Whichever records dominate a file, its filter answers nearly all lookups of new ids from memory: from the cache that
// the index was given, or else from its own.
func TestFind_NewIDsReadLittle(t *testing.T) {
	const events = 1000
	for _, format := range []int{2, sorted.Format} {
		for _, cache := range []*sorted.Cache{nil, sorted.NewCache(1 << 20)} {
			x := newAged(t, events, false)
			x.format, x.o.Cache = format, cache
			x.Index = New(x.o)
			for i := range events {
				if cache == nil {
					x.add(0, fmt.Sprint(i), "A")
				} else {
					x.add(0, "s", fmt.Sprint(i))
				}
			}
			x.catchUp()
			for i := range events {
				_, _, err := x.Find(uuid.UUID{byte(89 * i), byte(i >> 8), 15: 1}, 0, false)
				x.must(err)
			}
			if x.finder.Reads > events/20 || cache != nil && format == sorted.Format && cache.Bytes() == 0 {
				t.Errorf("format %d: %d new ids take %d reads; a cache is given: %t", format, events, x.finder.Reads, cache != nil)
			}
		}
	}
}

func TestFind_AsksNoFileOnceNoneCanHaveABetterAnswer(t *testing.T) {
	x := inThreeFiles(t)
	x.add(1, "s", "A")
	for _, any := range []bool{false, true} {
		if _, ok, _ := x.Find(x.events[len(x.events)-1].ID, 1, any); !ok || x.finder.probes > 0 {
			t.Errorf("the newest event is found after %d probes: %t", x.finder.probes, ok)
		}
	}
}

// Near takes no other record for a mark.
func TestNear_InAFileWithoutMarks(t *testing.T) {
	for stream, want := range map[string]error{"s": nil, "category-1": event.ErrCorrupt} {
		x := newAged(t, 1, true)
		x.add(0, stream, "A")
		x.catchUp()
		if near, _, err := x.Near(1); near != 0 || !errors.Is(err, want) {
			t.Errorf("beside the stream %s, entry %d is near, with %v", stream, near, err)
		}
	}
}
