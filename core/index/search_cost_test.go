package index

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"sierradb/core/event"
)

// candidates returns those of partition 0, and how many lookups they took.
func (x *aged) candidates(f *event.Filter) (found []uint64, lookups int) {
	left := math.MaxInt
	found, _, err := x.Candidates(nil, 0, f, 0, 1<<30, &left)
	x.must(err)
	return found, math.MaxInt - left
}

// unused returns so many texts, which are categories and valid names, and which no event has.
func unused(n int) (texts []string) {
	for i := range n {
		texts = append(texts, fmt.Sprintf("z%03d-", i))
	}
	return texts
}

// inEachPart returns an index with two files, two sealed tables and an active one, each with the names A, B and C.
func inEachPart(t *testing.T) *aged {
	x := newAged(t, 0, false)
	for part := range 5 {
		for _, name := range []string{"A", "B", "C"} {
			x.add(0, "s-1", name)
		}
		if part < 4 {
			x.Seal(Checkpoint{Entry: uint64(len(x.events))})
		}
	}
	x.finish(x.NextFlush())
	x.finish(x.NextFlush())
	return x
}

// A search pays for each run that it reads and for the filters that it probes, whatever was searched before.
func TestCandidates_CountTheirLookups(t *testing.T) {
	const parts = 5
	x := inEachPart(t)
	for _, c := range []struct {
		f       event.Filter
		want    []uint64
		lookups int
	}{
		{event.Filter{Names: []string{"C"}}, []uint64{2, 5, 8, 11, 14}, parts},
		{event.Filter{Names: unused(probesEach)}, nil, parts},
		{
			event.Filter{Names: []string{"C"}, OtherItems: []event.FilterItem{{Names: []string{"A"}}}},
			[]uint64{0, 2, 3, 5, 6, 8, 9, 11, 12, 14}, 2*parts + 3, // two for the ends of the files, one for probes
		},
		{event.Filter{Names: unused(event.FilterTermsMax)}, nil, parts * event.FilterTermsMax / probesEach},
		{
			event.Filter{Prefix: "y-", OtherPrefixes: unused(event.FilterTermsMax - 1)},
			nil, parts * event.FilterTermsMax / probesEach,
		},
	} {
		for range 3 {
			if got, lookups := x.candidates(&c.f); !slices.Equal(got, c.want) || lookups != c.lookups {
				t.Fatalf("%+v: %v after %d lookups, want %v after %d", c.f, got, lookups, c.want, c.lookups)
			}
		}
		if got, next, err := x.Candidates(nil, 0, &c.f, 0, 9, new(0)); len(got) > 0 || next > 0 || err != nil {
			t.Errorf("%+v: without lookups, the search finds %v up to %d, %v", c.f, got, next, err)
		}
	}
}

// An item that matches does not wait for one that has yet to be looked up.
func TestCandidates_KnownOnesNeedNoLookup(t *testing.T) {
	x, named := inEachPart(t), []string{"B"}
	for _, f := range []*event.Filter{
		{Names: named, OtherItems: []event.FilterItem{{}}}, {OtherItems: []event.FilterItem{{Names: named}}},
	} {
		if got, _, err := x.Candidates(nil, 0, f, 0, 99, new(0)); len(got) != len(x.events) || err != nil {
			t.Errorf("%+v: got %v, %v", f, got, err)
		}
	}
}

func TestCandidates_AllOwnEvents(t *testing.T) {
	x := newSegmented(t, 2, 9)
	got, _, err := x.Candidates(nil, 2, &event.Filter{Names: []string{"A"}}, 0, 9, new(9))
	if !slices.Equal(got, []uint64{0, 1}) || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
}

// Small searches reuse the memory of the one before, and a large one leaves none behind.
func TestCandidates_KeepLittleMemory(t *testing.T) {
	x, small := inEachPart(t), &event.Filter{Names: []string{"A", "B"}}
	dst, lookups := make([]uint64, 0, 100), new(math.MaxInt)
	search := func(f *event.Filter) {
		_, _, err := x.Candidates(dst, 0, f, x.Written(), cap(dst), lookups)
		x.must(err)
	}
	held := func() int { return heap{}.behind(reflect.ValueOf(x.Index)) }
	search(small)
	before := held()
	if n := testing.AllocsPerRun(20, func() { search(small) }); n > 0 || held() != before {
		t.Errorf("a search allocates %v times, and takes the memory from %d to %d bytes", n, before, held())
	}
	for _, large := range []*event.Filter{{Names: unused(30)}, {OtherItems: make([]event.FilterItem, 30)}} {
		search(large)
		if held() > before {
			t.Errorf("%+v takes the memory from %d to %d bytes", large, before, held())
		}
	}
}
