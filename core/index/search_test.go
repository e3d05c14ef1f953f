package index

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// tagged is an index with the events that it has. Each event is an entry of the log.
type tagged struct {
	*Index
	t      rapid.TB
	fs     *vfs.Mem
	events []event.Event
	format int // to which the file of a table is turned
}

func newTagged(t rapid.TB, tableEvents int) *tagged {
	fs := vfs.NewMem(vfs.MemOptions{})
	x := &tagged{t: t, fs: fs, Index: New(Options{FS: fs, Dir: "b", Partitions: 2, Salt: 7, TableEvents: tableEvents})}
	x.format = sorted.Format
	x.must(fs.MkdirAll("b"))
	return x
}

func (x *tagged) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

// add adds an event to a stream of its own, and does the jobs that follow.
func (x *tagged) add(p event.PartitionID, prefix, name string, tags ...string) {
	n := uint64(len(x.events)) + 1
	ev := event.Event{
		ID: uuid.UUID{byte(n), byte(n >> 8), byte(n >> 16)}, Partition: p, Sequence: x.NextSequence(p),
		Stream: fmt.Sprint(prefix, n), Name: name, Tags: healthy(event.NewTags(tags...)),
	}
	x.events = append(x.events, ev)
	x.must(x.Add(&ev, Location{Offset: 8 * int64(n)}))
	if x.IsFull(false) {
		x.Seal(Checkpoint{Entry: n})
	}
	for j := x.nextJob(); j != nil; j = x.nextJob() {
		x.do(j)
		if j.table != nil {
			x.must(x.flatten(len(x.files)-1, x.format))
		}
	}
}

func (x *tagged) do(j *Job) {
	for done := false; !done; {
		done = healthy(j.Step(1000))
	}
	x.must(x.Done(j))
}

func (x *tagged) reread(before Checkpoint) Reread {
	n := before.Entry
	return func(made *Index) (Checkpoint, error) {
		n++
		return Checkpoint{Entry: n}, made.Add(&x.events[n-1], Location{Offset: 8 * int64(n)})
	}
}

// search returns all candidates of partition 0, and how many lookups it took.
func (x *tagged) search(f *event.Filter) (found []uint64, lookups int) {
	const budget = 1 << 30
	left := budget
	found, _, err := x.Candidates(nil, 0, f, 0, budget, &left)
	x.must(err)
	return found, budget - left
}

// TestCandidates_Exact: if the index has terms for all parts of a filter, the candidates are the events that match,
// however the search is cut into pieces.
func TestCandidates_Exact(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		some := func(what string, least int, all ...string) []string {
			list := rapid.SliceOfNDistinct(rapid.SampledFrom(all), least, 2, rapid.ID).Draw(t, what)
			return slices.Sorted(slices.Values(list))
		}
		prefixes := func() []string { return some("prefixes", 1, "a-", "b-", "{a-", "{c}") }
		names := func(least int) []string { return some("names", least, "A", "B", "a-") }
		tags := func() []string { return some("tags", 0, "x", "y", "A") }
		x := newTagged(t, rapid.SampledFrom([]int{0, 11, 60, 300}).Draw(t, "events of a table"))
		x.o.Small = rapid.Bool().Draw(t, "sparse")
		for range rapid.IntRange(0, 9).Draw(t, "bursts") {
			x.format = rapid.IntRange(2, sorted.Format).Draw(t, "format")
			p, prefix, name, tags := rapid.IntRange(0, 1).Draw(t, "partition"), prefixes()[0], names(1)[0], tags()
			for range rapid.SampledFrom([]int{1, 2, 30, 200}).Draw(t, "events") {
				x.add(event.PartitionID(p), prefix, name, tags...)
			}
		}
		f := &event.Filter{Names: names(0), Tags: tags()}
		if list := prefixes(); rapid.Bool().Draw(t, "has prefixes") {
			f.Prefix, f.OtherPrefixes = list[0], list[1:]
		}
		for range rapid.IntRange(0, 2).Draw(t, "other items") {
			f.OtherItems = append(f.OtherItems, event.FilterItem{Names: names(0), Tags: tags()})
		}
		from := rapid.Uint64Range(0, uint64(x.NextSequence(0))).Draw(t, "from")
		var got, want []uint64
		for _, ev := range x.events {
			if ev.Partition == 0 && uint64(ev.Sequence) >= from && f.Wants(&ev) {
				want = append(want, uint64(ev.Sequence))
			}
		}
		limit, budget := rapid.IntRange(1, 200).Draw(t, "limit"), rapid.SampledFrom([]int{60, 1000}).Draw(t, "lookups")
		for from < uint64(x.NextSequence(0)) {
			had, lookups := len(got), budget
			var next uint64
			var err error
			if got, next, err = x.Candidates(got, 0, f, from, limit, &lookups); err != nil || len(got) > had+limit {
				t.Fatalf("%d candidates: %v", len(got)-had, err)
			}
			if next == from {
				budget *= 2
			}
			from = next
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%+v: got %v, want %v", f, got, want)
		}
	})
}

func TestPartition_SingleSequencesInAnyOrder(t *testing.T) {
	x := newTagged(t, 400)
	for i := range 2000 {
		x.add(event.PartitionID(i%2), "s-", "N")
	}
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, len(x.events)-1).Draw(t, "first")
		for _, step := range rapid.SliceOf(rapid.IntRange(-20, 100)).Draw(t, "steps") {
			n = (n + step + len(x.events)) % len(x.events)
			ev := &x.events[n]
			got, err := x.Partition(nil, ev.Partition, uint64(ev.Sequence), uint64(ev.Sequence), 1, false)
			if want := []Location{{Offset: 8 * int64(n+1)}}; err != nil || !slices.Equal(got, want) {
				t.Fatalf("event %d is at %v, want %v: %v", n, got, want, err)
			}
		}
	})
}

// Otherwise a corrupt event of one category would fail the searches of another one.
func TestCandidates_RareTagHasNoneOfAnotherCategory(t *testing.T) {
	x := newTagged(t, 0)
	var want []uint64
	for i := range uint64(40 * 2 * runLength) {
		switch {
		case i%(2*runLength) > 0:
			x.add(0, "s-", "N")
		case i%(20*runLength) == 18*runLength:
			x.add(0, "other-", "N", "rare")
		default:
			x.add(0, "s-", "N", "rare")
			want = append(want, i)
		}
	}
	if got, _ := x.search(&event.Filter{Prefix: "s-", Tags: []string{"rare"}}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestCandidates_BoundedWork(t *testing.T) {
	x := newTagged(t, 2000)
	for i := range 20000 {
		tags := []string{"xy"[i%2:][:1]}
		if i == 12345 {
			tags = append(tags, "rare")
		}
		x.add(0, "s-", "N", tags...)
	}
	found, lookups := x.search(&event.Filter{Prefix: "s-", Names: []string{"N"}, Tags: []string{"rare"}})
	if !slices.Equal(found, []uint64{12345}) || lookups > 5 {
		t.Errorf("a rare tag: %v after %d lookups", found, lookups)
	}
	lookups = 20
	found, next, err := x.Candidates(nil, 0, &event.Filter{Tags: []string{"x", "y"}}, 0, 1, &lookups)
	if len(found) > 0 || err != nil || lookups < -1 || lookups > 0 || next < 1000 || next > 20*2*runLength {
		t.Errorf("tags that never meet: %v, %v; it stands at %d, with %d lookups left", found, err, next, lookups)
	}
}

func TestCandidates_WithoutTerms(t *testing.T) {
	x := newTagged(t, 2)
	for _, name := range []string{"A", "B", "A"} {
		x.add(0, "s-", name)
	}
	for _, f := range []*event.Filter{
		nil, {}, {Prefix: "t"}, {Prefix: "t-", OtherPrefixes: []string{"s"}}, {Names: []string{event.ErasedName}},
	} {
		if found, lookups := x.search(f); len(found) != 3 || lookups > 0 {
			t.Errorf("%+v: %v after %d lookups", f, found, lookups)
		}
	}
}

func TestCandidates_Corrupt(t *testing.T) {
	x := newTagged(t, 1)
	x.format = 2
	x.add(0, "s", "A")
	x.must(x.fs.FlipBit(x.files[0].name, 10, 1))
	lookups := 10
	_, _, err := x.Candidates(nil, 0, &event.Filter{Names: []string{"A"}}, 0, 1, &lookups)
	if !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("got %v", err)
	}
}

// No caller has to report the error: a file knows its own corruption, in whichever of its parts that is.
func TestCandidates_CorruptTermsFileIsRebuilt(t *testing.T) {
	x := newTagged(t, 1)
	x.add(0, "s", "A")
	names := healthy(x.fs.List("b"))
	x.must(x.fs.FlipBit("b/"+names[slices.IndexFunc(names, IsTerms)], 10, 1))
	lookups := 10
	_, _, err := x.Candidates(nil, 0, &event.Filter{Names: []string{"A"}}, 0, 1, &lookups)
	if _, isDue := x.Corrupt(); !errors.Is(err, event.ErrCorrupt) || !isDue {
		t.Errorf("after the error %v, a rebuild is due: %t", err, isDue)
	}
}

// candidatesInOldFile returns those for a name that only the second of two files has, which is of format 1.
func candidatesInOldFile(t *testing.T) []uint64 {
	x := newTagged(t, 1)
	x.add(0, "s", "A")
	x.format = 1
	x.add(0, "s", "B")
	x.shape.fanIn = 2
	if j := x.NextMerge(); j != nil {
		x.do(j)
	}
	found, _ := x.search(&event.Filter{Names: []string{"B"}})
	return found
}

func TestCandidates_InOldFile(t *testing.T) {
	if found := candidatesInOldFile(t); !slices.Equal(found, []uint64{1}) {
		t.Errorf("the candidates are %v", found)
	}
}

// TestCandidates_Format1: a file of an older release has no tags and may have any name. It is not merged with others,
// and gets its terms by a rebuild.
func TestCandidates_Format1(t *testing.T) {
	x := newTagged(t, 2)
	for i := range 2 * fanIn {
		x.format = sorted.Format
		if i/2 == 1 {
			x.format = 1
		}
		x.add(0, "s", fmt.Sprint("N", i))
	}
	x.must(x.Close())
	var flaws []error
	x.Index, flaws = Open(x.o, healthy(x.fs.List("b")), 100)
	if len(flaws) > 0 || len(x.files) != fanIn {
		t.Fatalf("%d files: %v", len(x.files), flaws)
	}
	want := func(f *event.Filter, want ...uint64) {
		t.Helper()
		if got, _ := x.search(f); !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, want %v", f, got, want)
		}
	}
	named := &event.Filter{Names: []string{"N3", "N9"}}
	want(named, 2, 3, 9)
	want(&event.Filter{Tags: []string{"x"}})
	never := func(Debt) bool { return false }
	x.do(x.NextRebuild(never, true, x.reread))
	if j := x.NextRebuild(never, true, x.reread); j != nil {
		t.Errorf("%s is rebuilt, too", j.name)
	}
	x.do(x.NextMerge())
	want(named, 3, 9)
}

func TestRebuild_CorruptFileWithADebt(t *testing.T) {
	x := newTagged(t, 1)
	x.add(0, "s", "A", "x")
	x.files[0].debt, x.files[0].distrusted = Debt{First: 1}, true
	j := x.NextRebuild(func(Debt) bool { return true }, false, x.reread)
	if _, again := x.Corrupt(); j == nil || again {
		t.Fatalf("the rebuild is %v; a second job would make the file anew: %t", j, again)
	}
	x.do(j)
	if x.IsCorrupt() || len(slices.Collect(x.Debts())) > 0 {
		t.Errorf("damaged: %t, debts: %v", x.IsCorrupt(), slices.Collect(x.Debts()))
	}
}

// TestEditions: nobody mistakes a rebuilt file for the old one with the same name.
func TestEditions(t *testing.T) {
	x := newTagged(t, 500)
	for range 500 {
		x.add(0, "s", "A", "x")
	}
	name := termsName(fileName(1, 500))
	f, check := x.files[0], x.Checks()[1]
	old, before := healthy(x.fs.ReadFile("b/"+name)), healthy(Edition(x.o, name))
	x.events[7].Meet(event.Erased)
	x.Learn(placeOf(501))
	f.debt, f.distrusted = Debt{First: 1}, true
	x.do(x.NextRebuild(func(Debt) bool { return true }, false, x.reread))
	if found, _ := x.search(&event.Filter{Names: []string{DeletedName}}); !slices.Equal(found, []uint64{7}) {
		t.Errorf("deleted are %v", found)
	}
	if healthy(Edition(x.o, name)) == before {
		t.Error("both have the same edition")
	}
	if done, err := check.Step(); !done || err != nil {
		t.Errorf("a check of the old file: %v, %v", done, err)
	}
	mixed := healthy(x.fs.ReadFile("b/" + name))
	copy(mixed, old[:sorted.BlockSize])
	x.must(vfs.WriteFile(x.fs, "b/"+name, mixed))
	if _, err := ReadFile(x.o, name, nil); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("a mixture of both is read with %v", err)
	}
}

func TestAddTerms_NoAllocations(t *testing.T) {
	table := newMemtable(1, 7)
	ev := event.Event{Stream: "order-123456789", Name: "OrderPlaced", Tags: healthy(event.NewTags("customer:12345", "x"))}
	if n := testing.AllocsPerRun(10000, func() { table.addTerms(&ev); ev.Sequence++ }); n > 0 {
		t.Errorf("%v allocations for an event", n)
	}
}

// TestCandidatesBefore_Exact: the candidates are the last events that match, however the search is cut into pieces.
func TestCandidatesBefore_Exact(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x := newTagged(t, rapid.SampledFrom([]int{0, 60, 300}).Draw(t, "events of a table"))
		for range rapid.IntRange(0, 6).Draw(t, "bursts") {
			x.format = rapid.IntRange(2, sorted.Format).Draw(t, "format")
			tags := rapid.SampledFrom([][]string{nil, {"x"}, {"y"}, {"x", "y"}}).Draw(t, "tags")
			for range rapid.SampledFrom([]int{1, 2, 16, 30, 130}).Draw(t, "events") {
				x.add(0, "a-", "A", tags...)
			}
		}
		f := rapid.SampledFrom([]*event.Filter{
			{}, {Tags: []string{"x"}}, {Prefix: "a-", Tags: []string{"x", "y"}},
			{Tags: []string{"x"}, OtherItems: []event.FilterItem{{Tags: []string{"y"}}}},
		}).Draw(t, "filter")
		before := rapid.Uint64Range(0, uint64(len(x.events))).Draw(t, "before")
		from := rapid.Uint64Range(0, before).Draw(t, "from")
		var got, want []uint64
		for _, ev := range slices.Backward(x.events[from:before]) {
			if f.Wants(&ev) {
				want = append(want, uint64(ev.Sequence))
			}
		}
		limit, budget := rapid.IntRange(1, 40).Draw(t, "limit"), rapid.SampledFrom([]int{2, 1000}).Draw(t, "lookups")
		for before > from {
			lookups := budget
			more, lowest, err := x.CandidatesBefore(nil, 0, f, from, before, limit, &lookups)
			if err != nil || len(more) > limit || lowest < from || lowest > before {
				t.Fatalf("%d candidates from %d on: %v", len(more), lowest, err)
			}
			if lowest == before {
				budget *= 2
			}
			got = append(got, more...)
			before = lowest
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

// TestCandidatesBefore_BoundedWork: many events match, and many more lie between the last of them and the end.
func TestCandidatesBefore_BoundedWork(t *testing.T) {
	const matching, events = 8000, 12_000
	x := newTagged(t, 5000)
	for i := range events {
		x.add(0, "a-", "A", []string{"x", "y"}[min(i/matching, 1)])
	}
	for tag, want := range map[string]uint64{"x": matching - 1, "y": events - 1} {
		lookups := 40 // a forward search takes one for each run of 128 events
		found, _, err := x.CandidatesBefore(nil, 0, &event.Filter{Tags: []string{tag}}, 0, events, 1, &lookups)
		if err != nil || !slices.Equal(found, []uint64{want}) {
			t.Errorf("tag %s: got %v and %v, want %d", tag, found, err, want)
		}
	}
}
