package index

import (
	"errors"
	"fmt"
	"math"
	"path"
	"reflect"
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// segmented is an index of a log with several segments, terms and changes of members. Each entry has one event, and a
// table has three. Each fourth event is one of the own partition.
type segmented struct {
	*aged
	entries uint64
}

var segmentedLog = Checkpoint{
	Segments: []Segment{{1, 64}, {4, 72}, {5, 80}, {9, 88}},
	Terms:    []Term{{1, 1}, {3, 2}, {7, 5}},
	Changes:  []Change{{2, 1, []byte("first")}, {6, 2, []byte("second")}},
}

// upTo returns what the log has behind one entry, up to another.
func upTo(behind, entry uint64) Checkpoint {
	c := Checkpoint{Entry: entry, Offset: placeOf(int(entry)).Offset, CRC: uint32(1000 + entry)}
	lacks := func(i uint64) bool { return i <= behind || i > entry }
	c.Segments = slices.DeleteFunc(slices.Clone(segmentedLog.Segments), func(s Segment) bool { return lacks(s.Base) })
	c.Terms = slices.DeleteFunc(slices.Clone(segmentedLog.Terms), func(t Term) bool { return lacks(t.First) })
	c.Changes = slices.DeleteFunc(slices.Clone(segmentedLog.Changes), func(c Change) bool { return lacks(c.Index) })
	return c
}

func locationOf(entry uint64) Location {
	return Location{Segment: len(upTo(0, entry).Segments) - 1, Offset: placeOf(int(entry)).Offset}
}

func addEntry(x *Index, entry uint64) (Checkpoint, error) {
	p := event.PartitionID(entry % 2)
	if entry%4 == 0 {
		p = 2
	}
	ev := event.Event{
		ID: uuid.UUID{byte(entry)}, Partition: p, Sequence: x.NextSequence(p), Stream: fmt.Sprintf("s%02d", entry), Name: "A",
	}
	x.Note(entry, locationOf(entry))
	return upTo(entry, entry), x.Add(&ev, locationOf(entry))
}

// newSegmented returns an index with a file for each full table.
func newSegmented(t *testing.T, format int, entries uint64) *segmented {
	x := &segmented{newAged(t, 3, true), entries}
	x.format = format
	for entry := uint64(1); entry <= entries; entry++ {
		healthy(addEntry(x.Index, entry))
		if x.IsFull(false) {
			x.Seal(upTo(entry-3, entry))
			x.finish(x.NextFlush())
		}
	}
	return x
}

func rereadEntries(before Checkpoint) Reread {
	return func(made *Index) (Checkpoint, error) {
		before.Entry++
		return addEntry(made, before.Entry)
	}
}

// checkFacts compares what the index says about its files with the log and the disk.
func (x *segmented) checkFacts(wantEnds ...uint64) {
	x.t.Helper()
	ends, segments := x.Ends()
	if len(ends) != len(wantEnds) {
		x.t.Fatalf("the files end with %v, want %v", ends, wantEnds)
	}
	var written uint64
	for i, end := range wantEnds {
		if want := upTo(written, end); fmt.Sprint(ends[i]) != fmt.Sprint(want) || segments[i] != locationOf(end).Segment {
			x.t.Fatalf("file %d ends with %v in segment %d, want %v", i, ends[i], segments[i], want)
		}
		written = end
	}
	if want := upTo(0, written); !reflect.DeepEqual(*x.Sealed(), want) || x.Events() != written-written/4 {
		x.t.Fatalf("the index covers %v with %d events of clients, want %v", *x.Sealed(), x.Events(), want)
	}
	if own := healthy(x.Partition(nil, 2, 0, written, 9, true)); len(own) != int(written/4) {
		x.t.Fatalf("the own partition has %v", own)
	}
	var total, largest int64
	names := healthy(x.o.FS.List("b"))
	sizes := map[uint64]int64{}
	for _, name := range names {
		first, _, _ := ParseName(name)
		size := int64(len(healthy(vfs.ReadFile(x.o.FS, "b/"+name, 1<<20))))
		sizes[first] += size
		total, largest = total+size, max(largest, sizes[first])
	}
	if x.StoredBytes() != total || x.RebuildBytes() != 2*largest || len(x.Checks()) != len(names) {
		x.t.Fatalf("%v count as %d bytes, and a rebuild as %d", sizes, x.StoredBytes(), x.RebuildBytes())
	}
	for entry := uint64(1); entry <= written; entry++ {
		near, at, err := x.Near(entry)
		if err != nil || near == 0 || near > entry || at != locationOf(near) || at.Segment != locationOf(entry).Segment {
			x.t.Fatalf("near entry %d is %d at %v, %v", entry, near, at, err)
		}
	}
}

func TestFiles_KeepWhatTheySayOfTheLog(t *testing.T) {
	for _, format := range []int{2, sorted.Format} {
		x := newSegmented(t, format, 9)
		x.checkFacts(3, 6, 9)
		x.reopen()
		x.checkFacts(3, 6, 9)
		x = newSegmented(t, sorted.Format, 9)
		x.finish(x.NextMerge())
		x.checkFacts(6, 9)
		for i := range x.files {
			x.must(x.flatten(i, format))
			x.checkFacts(6, 9)
			level := x.files[i].level
			x.Distrust(x.files[i].name)
			before, _ := x.Corrupt()
			x.finish(x.Remake(rereadEntries(before)))
			x.checkFacts(6, 9)
			if x.files[i].level != level {
				t.Errorf("a file of level %d is rebuilt as one of level %d", level, x.files[i].level)
			}
		}
		x.must(errors.Join(x.flatten(0, format), x.flatten(1, format)))
		for left := 2 * (sorted.Format - format); left >= 0; left-- {
			if x.Outdated() != left || x.NeedsRebuild(nil, true) != (left > 0) || x.NeedsRebuild(nil, false) {
				t.Fatalf("%d files are outdated, want %d", x.Outdated(), left)
			}
			if left > 0 {
				x.finish(x.NextRebuild(nil, true, rereadEntries))
			}
		}
		x.reopen()
		x.checkFacts(6, 9)
		x.finish(x.start(x.newJob(nil, slices.Clone(x.files))))
		x.checkFacts(9)
		newSegmented(t, format, 3).checkFacts(3) // without events of the own partition
	}
}

// After a crash, the inputs of a merge may stand beside its result, and any file may be missing.
func TestChain_NamesWhatOpenUses(t *testing.T) {
	x := newSegmented(t, sorted.Format, 9)
	healthy(x.NextMerge().Step(math.MaxInt))
	x.must(x.Close())
	all := healthy(x.o.FS.List("b"))
	for subset := range 1 << len(all) {
		var names []string
		for i, name := range all {
			if subset>>i&1 == 1 {
				names = append(names, name)
			}
		}
		last := []uint64{5, 6, 9}[subset%3]
		opened, _ := Open(x.o, names, last)
		var want []string
		for _, f := range opened.files {
			if name := path.Base(f.name); slices.Contains(names, termsName(name)) {
				want = append(want, termsName(name))
			}
			want = append(want, path.Base(f.name))
		}
		if got := Chain(names, last); !slices.Equal(got, want) || opened.Written() > last {
			t.Fatalf("the chain of %v up to entry %d is %v, want %v", names, last, got, want)
		}
		x.must(opened.Close())
	}
}

func TestOpen_RefusesTheFilesOfOtherPartitions(t *testing.T) {
	x := newSegmented(t, sorted.Format, 3)
	for partitions, wantFiles := range map[int]int{2: 1, 3: 0} {
		o := x.o
		o.Partitions = partitions
		opened, flaws := Open(o, healthy(o.FS.List("b")), math.MaxUint64)
		if len(opened.files) != wantFiles || len(flaws) != 1-wantFiles {
			t.Errorf("a store with %d partitions uses %d files: %v", partitions, len(opened.files), flaws)
		}
	}
}

// A file is stale if it has an entry of the segment, and does not begin behind the record.
func TestOwe_EachSegmentAndRecord(t *testing.T) {
	for record := uint64(1); record <= 11; record++ {
		for segment := range locationOf(record).Segment + 1 {
			entries := record/6*6 + 5 // 5 ends in a segment that no file knows
			x := newSegmented(t, sorted.Format, entries)
			at := locationOf(record).mark()
			debt := Debt{First: at, Since: 7}
			x.Owe(uint64(segment)+1, debt, at)
			x.Owe(uint64(segment)+1, Debt{First: at, Since: 9}, at) // the older time counts
			x.Owe(uint64(segment)+1, Debt{}, 0)                     // adds nothing, and takes nothing away
			isStale := func(first, last uint64) bool {
				return first <= record && locationOf(first).Segment <= segment && segment <= locationOf(last).Segment
			}
			var want []Debt
			for _, f := range x.files {
				if isStale(f.first, f.Entry) {
					want = append(want, debt)
				}
				if (f.debt == debt) != isStale(f.first, f.Entry) {
					t.Fatalf("record %d for segment %d leaves %s with %v", record, segment, f.name, f.debt)
				}
			}
			// The active table does not know whether it begins a segment.
			inTable := record > x.Written() && segment >= locationOf(x.Written()).Segment
			if got := slices.Collect(x.Debts()); !slices.Equal(got, want) || x.active.stale != inTable ||
				x.NeedsRebuild(isAlwaysDue, false) != (want != nil) || (x.StaleBytes(0) > 0) != (want != nil) {
				t.Fatalf("record %d for segment %d leaves %v; the table is stale: %t", record, segment, got, x.active.stale)
			}
		}
	}
}

// A purged file remembers the deletions that it has, so a start neither repeats them nor relies on one that the log
// lacks.
func TestVerify_KnowsTheRecordOfAPurge(t *testing.T) {
	for _, format := range []int{2, sorted.Format} {
		for _, hasRecord := range []bool{true, false} {
			x, _ := onFailingDisk(t, format)
			x.fill(1)
			x.catchUp()
			x.eraseSecret()
			mark := deletion.MarkOf(x.learned)
			record := mark.Place(0)
			x.catchUp()
			x.must(x.flatten(0, format))
			x.reopen()
			doubted := x.Verify(func(at event.Place) bool { return hasRecord && at == record })
			x.Owe(1, Debt{First: mark}, mark)
			debts := slices.Collect(x.Debts())
			if doubted == hasRecord || (x.learned == record) != hasRecord || (len(debts) == 0) != hasRecord {
				t.Fatalf("format %d: the file is doubted: %t, knows %v, and owes %v", format, doubted, x.learned, debts)
			}
			if x.NeedTerms(0, 5, 9) || x.NeedTerms(0, 2, 2) || x.NeedTerms(2, 0, 9) || x.IsCorrupt() {
				t.Errorf("format %d: a search waits for a file without its events", format)
			}
			if x.NeedTerms(0, 4, 5) != doubted || x.IsCorrupt() != doubted {
				t.Errorf("format %d: a search does not wait for exactly the doubted file", format)
			}
		}
	}
}

func TestStreams_OwnOnesAreListedOnlyOnRequest(t *testing.T) {
	x := newSegmented(t, sorted.Format, 11)
	for !x.SortStreams(1) {
	}
	ids := func(streams []event.StreamEnd) (ids []string) {
		for _, s := range streams {
			ids = append(ids, s.Stream.ID)
		}
		return ids
	}
	all := []string{"s01", "s02", "s03", "s04", "s05", "s06", "s07", "s08", "s09", "s10", "s11"}
	ofClients := slices.DeleteFunc(slices.Clone(all), func(id string) bool { return id == "s04" || id == "s08" })
	before := []event.StreamEnd{{Stream: event.StreamKey{ID: "before"}}}
	for i, after := range ofClients {
		for limit := range len(ofClients) {
			want := append([]string{"before"}, ofClients[i+1:min(i+1+limit, len(ofClients))]...)
			got := ids(healthy(x.Streams(slices.Clone(before), "s", event.StreamKey{ID: after}, limit)))
			if !slices.Equal(got, want) {
				t.Fatalf("%d streams behind %s are %v, want %v", limit, after, got, want)
			}
		}
	}
	for since := range uint64(9) {
		got := ids(healthy(x.AllStreams(nil, "", event.StreamKey{}, 100, since)))
		if want := all[since/3*3:]; !slices.Equal(got, want) {
			t.Errorf("the streams since entry %d are %v, want %v", since, got, want)
		}
	}
}

// One id stands in each subset of the partitions, and each of these events in one of two files. A lookup in all
// partitions from one on finds the lowest.
func TestFind_LowestPartitionOfAllFiles(t *testing.T) {
	const partitions = 4
	id := uuid.UUID{1}
	for layout := range 3 * 3 * 3 * 3 { // a digit for each partition: its file, or 0
		x := newAged(t, 1, true)
		o := x.o
		o.Partitions = partitions
		x.Index = New(o)
		var has []event.PartitionID
		for file := 1; file <= 2; file++ {
			for p, digits := event.PartitionID(0), layout; digits > 0; p, digits = p+1, digits/3 {
				if digits%3 == file {
					has = append(has, p)
					x.must(x.Add(&event.Event{ID: id, Partition: p, Stream: "s"}, Location{Offset: 8 * int64(p)}))
				}
			}
			x.Seal(Checkpoint{Entry: uint64(file)})
			x.finish(x.NextFlush())
		}
		slices.Sort(has)
		for from := range event.PartitionID(partitions) {
			i, _ := slices.BinarySearch(has, from)
			at, ok, err := x.Find(id, from, true)
			if err != nil || ok != (i < len(has)) || ok && at.Offset != 8*int64(has[i]) {
				t.Errorf("an id in the partitions %v is found from %d on at %v: %t, %v", has, from, at, ok, err)
			}
		}
	}
}
