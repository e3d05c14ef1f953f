package index

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"testing"

	"sierradb/core/event"
	"sierradb/internal/base/job"
	"sierradb/internal/base/sorted"
)

// A merged file has the counts and the few records of one that was written at once.
func TestMerge_JoinsShortRecords(t *testing.T) {
	records := func(tableEvents int) (list []string) {
		x := newAged(t, tableEvents, true)
		for range 2 * runLength {
			x.add(0, "a-0", "A")
		}
		x.catchUp()
		f := x.files[0]
		list = append(list, fmt.Sprint(f.events, f.postings, f.keyed == f.streams))
		for _, part := range f.parts() {
			healthy(ReadFile(x.o, path.Base(part.Name()), func(r *Record) error {
				list = append(list, fmt.Sprint(*r))
				return nil
			}))
		}
		return list
	}
	if got, want := records(runLength/4), records(2*runLength); !slices.Equal(got, want) {
		t.Errorf("the merged file has\n%v, want\n%v", got, want)
	}
}

// Of six neighbouring files, the oldest two that may become one are merged.
func TestNextMerge_ChoosesItsFiles(t *testing.T) {
	for _, c := range []struct {
		what    string
		prepare func(x *aged)
		first   int
	}{
		{"nothing special", func(*aged) {}, 0},
		{"a corrupt file", func(x *aged) { x.Distrust(x.files[1].name) }, 2},
		{"a doubted file", func(x *aged) { x.files[0].doubted = true }, 1},
		{"a purge", func(x *aged) { x.start(x.newPurgeJob(1, true)) }, 2},
		{"a merge of the same level", func(x *aged) { x.NextMerge() }, -1},
		{"a merge of a higher level", func(x *aged) {
			x.NextMerge()
			x.files[0].level, x.files[1].level = 1, 1
		}, 2},
		{"a lower level", func(x *aged) { x.files[0].level, x.files[1].level = 1, 1 }, 2},
		{"an outdated file", func(x *aged) { x.must(x.flatten(1, 2)) }, 2},
	} {
		x := newAged(t, 1, true)
		for range 6 {
			x.add(0, "s", "A")
			x.finish(x.NextFlush())
		}
		c.prepare(x)
		first := -1
		if j := x.NextMerge(); j != nil {
			first = slices.Index(x.files, j.files[0])
		}
		if first != c.first {
			t.Errorf("with %s, the merge begins at file %d, want %d", c.what, first, c.first)
		}
	}
}

func TestIsFull_CountsEventsAndPostings(t *testing.T) {
	for _, c := range []struct {
		tableEvents, tags int
		early             bool
		want              int
	}{
		{10, 0, false, 10}, {10, 2*postingsEach - 1, false, 5}, {10, 0, true, 1}, {0, 0, true, 20},
	} {
		x := New(Options{Partitions: 1, TableEvents: c.tableEvents})
		tags := healthy(event.NewTags([]string{"a", "b", "c", "d", "e", "f", "g"}[:c.tags]...))
		n := 0
		for ; n < 20 && !x.IsFull(c.early); n++ {
			ev := event.Event{ID: keyOfStream(n), Sequence: event.Sequence(n), Stream: fmt.Sprint(n), Tags: tags}
			if err := x.Add(&ev, Location{}); err != nil {
				t.Fatal(err)
			}
		}
		if n != c.want {
			t.Errorf("%+v: the table takes %d events", c, n)
		}
	}
}

// A step takes as many records as it is told, so that a pace bounds how long it takes.
func TestJob_StepTakesItsRecords(t *testing.T) {
	for _, each := range []int{1, 3} {
		x, _ := onFailingDisk(t, sorted.Format)
		x.fill(1)
		steps, records := 1, 0
		j := x.NextFlush()
		for !healthy(j.Step(each)) {
			steps++
		}
		x.must(x.Done(j))
		for _, part := range x.files[0].parts() {
			healthy(ReadFile(x.o, path.Base(part.Name()), func(*Record) error {
				records++
				return nil
			}))
		}
		if steps != (records+each-1)/each {
			t.Errorf("%d records take %d steps of %d", records, steps, each)
		}
	}
}

// What a merge has written already does not count against it a second time.
func TestMerge_GoesOnWithTheRoomThatItBeganWith(t *testing.T) {
	x, d := onFailingDisk(t, sorted.Format)
	x.fill(2)
	x.finish(x.NextFlush())
	x.finish(x.NextFlush())
	j := x.NextMerge()
	var size int64
	for _, f := range j.files {
		size += f.records.RecordBytes() + f.terms.RecordBytes()
	}
	for done := false; !done; {
		free := 2 * size
		for _, p := range j.parts {
			free -= p.Size()
		}
		j.o.FS = reportsFree{d, uint64(max(size, free))}
		done = healthy(j.Step(1))
	}
}

func TestMerge_KeepsTheTermsOfItsInputs(t *testing.T) {
	x := inThreeFiles(t)
	j := x.NextMerge()
	x.must(errors.Join(j.Run(&job.Pace{StepBytes: 2 * RecordBytes}), x.Done(j)))
	if f := x.files[0]; f.facts.terms != j.files[0].facts.terms+j.files[1].facts.terms {
		t.Errorf("the merged file has %d terms", f.facts.terms)
	}
}
