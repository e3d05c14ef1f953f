package bulk

import (
	"slices"
	"strings"
	"testing"
)

func TestShuffle_IsAPermutation(t *testing.T) {
	for _, n := range []int{1, 2, 3, 7, 64, 65, 1000, 4097} {
		s := newShuffle(n, 3)
		seen := make([]bool, n)
		inPlace := 0
		for i := range n {
			to := s.at(i)
			if seen[to] {
				t.Fatalf("%d numbers: %d comes twice", n, to)
			}
			seen[to] = true
			if to == i {
				inPlace++
			}
		}
		if n > 100 && inPlace > n/20 {
			t.Errorf("%d numbers: %d stay where they were", n, inPlace)
		}
	}
}

func TestZipf(t *testing.T) {
	f := func(events, streams int) []uint32 {
		t.Helper()
		lengths := zipf(events, streams)
		sum := 0
		for _, n := range lengths {
			sum += int(n)
		}
		if sum != events || len(lengths) != streams || slices.Min(lengths) < 1 {
			t.Errorf("zipf(%d, %d) gives %d events to %d streams, at least %d each",
				events, streams, sum, len(lengths), slices.Min(lengths))
		}
		return lengths
	}
	f(1, 1)
	f(10, 10)
	f(10, 1)
	lengths := f(1_000_000, 50_000)
	if first, tenth := lengths[0], lengths[9]; first < 80_000 || tenth < first/11 || tenth > first/9 {
		t.Errorf("the longest has %d events and the tenth %d", first, tenth)
	}
}

func TestContents(t *testing.T) {
	c, err := New(Options{Events: 20_000, Seed: 5})
	if err != nil {
		t.Fatal(err)
	}
	if c.Streams() != 1000 {
		t.Errorf("%d streams, want one for 20 events", c.Streams())
	}
	var ids []string
	counts, halves := make([]int, c.Streams()), make([]int, c.Streams())
	for s := range c.Streams() {
		ids = append(ids, c.Stream(s))
	}
	if !slices.IsSorted(ids) || len(slices.Compact(slices.Clone(ids))) != len(ids) || len(ids[0]) != StreamBytes {
		t.Errorf("ids are not ascending: %v...", ids[:3])
	}
	for i := range c.Events() {
		counts[c.StreamOf(i)]++
		if i < c.Events()/2 {
			halves[c.StreamOf(i)]++
		}
	}
	for s, n := range counts {
		if n != c.Length(s) {
			t.Errorf("stream %d has %d events, Length says %d", s, n, c.Length(s))
		}
		if n >= 100 && (halves[s] < n/4 || halves[s] > n*3/4) {
			t.Errorf("stream %d has %d of its %d events in the first half: it is not scattered", s, halves[s], n)
		}
	}
}

func TestContents_Prefixed(t *testing.T) {
	c, err := New(Options{Events: 5000, Streams: 2000})
	if err != nil {
		t.Fatal(err)
	}
	f := func(prefix string) {
		t.Helper()
		first, end := c.Prefixed(prefix)
		for s := range c.Streams() {
			if in := s >= first && s < end; in != strings.HasPrefix(c.Stream(s), prefix) {
				t.Fatalf("Prefixed(%q) = %d, %d, but stream %d is %s", prefix, first, end, s, c.Stream(s))
			}
		}
	}
	f("")
	f("order-")
	f("order-7f")
	f("order-ffff")
	f("a")
	f("z")
	f(c.Stream(0))
	f(c.Stream(1999))
}

func TestNew_ErrLimits(t *testing.T) {
	f := func(want string, o Options) {
		t.Helper()
		if _, err := New(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("New(%+v): %v, want %q", o, err, want)
		}
	}
	f("expected 1 to 4294967295", Options{})
	f("expected 1 to 4294967295", Options{Events: EventsMax + 1})
	f("expected 1 to 10 streams", Options{Events: 10, Streams: 11})
	f("expected 1 to 10 streams", Options{Events: 10, Streams: -1})
	f("expected 1 to 67108864 streams", Options{Events: 1e9, Streams: 1e9})
}
