package segment

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/vfs"
)

func (c costs) String() string {
	var parts []string
	names := []string{"read", "copy", "gather", "prefetch", "wait", "use", "large", "ask"}
	for i, t := range []tally{c.reads, c.copies, c.gathers, c.prefetches, c.waits, c.uses, c.larges, c.asks} {
		if t.calls > 0 {
			parts = append(parts, fmt.Sprintf("%s %d/%d", names[i], t.calls, t.sum))
		}
	}
	if c.pages > 0 {
		parts = append(parts, fmt.Sprintf("prepare %d, pages %d", c.prepares, c.pages))
	}
	return strings.Join(append(parts, fmt.Sprintf("held %d", c.held)), ", ")
}

// every returns so many numbers, from first on.
func every(step, first, count int) (numbers []int) {
	for i := range count {
		numbers = append(numbers, first+i*step)
	}
	return numbers
}

// A scan reads some events of a log. A negative number is an event of a second segment.
type scan struct {
	what      string
	events    []int
	unplanned bool
}

var scansByLog = []struct {
	shapes []shape
	scans  []scan
}{
	{slices.Repeat([]shape{{1, 256}}, 3400), []scan{
		{what: "one small frame", events: []int{13}},
		{what: "two small frames", events: []int{13, 500}},
		{what: "a run beyond the lookahead", events: every(1, 0, 1100)},
		{what: "a run backwards", events: every(-1, 1300, 1100)},
		{what: "a run without a plan", events: every(1, 0, 40), unplanned: true},
		{what: "gaps of cachedGap", events: every(3, 1, 100)},
		{what: "gaps of gapMax", events: every(32, 0, 100)},
		{what: "gaps of gapMax, backwards", events: every(-32, 3300, 100)},
		{what: "larger gaps", events: every(33, 0, 100)},
		{what: "far gaps", events: every(64, 15, 50)},
		{what: "far gaps, backwards", events: every(-49, 3300, 60)},
		{what: "two segments", events: []int{1, -2, 3, -4, -5, -6, 7, 8, -900, 900}},
	}},
	{slices.Repeat([]shape{{1, 1024}, {1, smallFrame}, {1, smallFrame + 8}, {1, 20_000}}, 40), []scan{
		{what: "frames of 1 KiB", events: every(4, 0, 40)},
		{what: "frames of smallFrame", events: every(4, 1, 40)},
		{what: "larger frames", events: every(4, 2, 40)},
		{what: "long frames", events: every(8, 3, 20)},
		{what: "frames of all sizes, backwards", events: every(-1, 40, 40)},
	}},
	{slices.Repeat([]shape{{100, 20_000}, {300, 200_000}}, 3), []scan{
		{what: "few events of medium transactions", events: []int{50, 51, 99, 450, 850}},
		{what: "more events of a medium transaction", events: every(1, 440, 4)},
		{what: "a medium transaction without a plan", events: every(1, 400, 100), unplanned: true},
		{what: "its second half without a plan", events: every(1, 450, 50), unplanned: true},
		{what: "events of large transactions", events: []int{100, 399, 700, 1100}},
		{what: "a large transaction backwards", events: every(-1, 799, 300)},
	}},
	{[]shape{{1, Lookahead}, {1, Lookahead + 8}, {1, 3 * Lookahead}, {2, 3 * Lookahead}, {1, 256}}, []scan{
		{what: "huge events", events: every(1, 0, 6)},
	}},
}

// TestCursor_Costs shows how a cursor gets its bytes. Each scan runs three times: the second run finds the outlines
// and the buffer of the first one, and the third also its pages. A run that costs the same as the one before it is left
// out. "read 2/100" stands for two calls with 100 bytes in all.
func TestCursor_Costs(t *testing.T) {
	var got strings.Builder
	for _, l := range scansByLog {
		log, positions := shapedLog('a', l.shapes)
		for _, s := range l.scans {
			fmt.Fprintln(&got, s.what)
			for _, mode := range []string{"mapped", "warm", "span", "cold", "packed", "attempt"} {
				runs := slices.Compact(costsOf(t, log, positions, s, mode))
				fmt.Fprintf(&got, "  %-8s%s\n", mode, strings.Join(runs, "\n    then  "))
			}
		}
	}
	const name = "testdata/costs.txt"
	if *update {
		if err := os.WriteFile(name, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(name); err != nil || string(want) != got.String() {
		t.Errorf("the costs differ from %s: run 'make golden PKG=./core/segment', and read the difference; %v", name, err)
	}
}

func costsOf(t *testing.T, log []byte, positions []Position, s scan, mode string) (runs []string) {
	d := &pagedDisk{
		isMapped: mode == "mapped" || mode == "cold", isPacked: mode == "packed",
		isCold: mode == "cold" || mode == "packed" || mode == "attempt",
	}
	first, firstFile := d.open(1, log)
	second, secondFile := d.open(2, log)
	first.Outlines = NewOutlines(SizeMax)
	var plan []Position
	for _, n := range s.events {
		pos := positions[max(n, -n)]
		pos.Segment = first
		if n < 0 {
			pos.Segment = second
		}
		plan = append(plan, pos)
	}
	c := d.cursor()
	if mode == "span" {
		c.Span = smallFrame
	}
	for run := range 3 {
		d.costs = costs{}
		if run < 2 {
			clear(firstFile.cached)
			clear(secondFile.cached)
		}
		if mode == "attempt" {
			c.Attempt = new(vfs.Attempt)
		}
		c.Plan(plan)
		if s.unplanned {
			c.Plan(nil)
		}
		for _, pos := range plan {
			if err := readThrough(t, d, c, pos, new(event.Event)); err != nil && (err != ErrLarge || mode != "span") {
				t.Fatalf("%s, %s: %v", s.what, mode, err)
			}
		}
		if d.stalls > 0 || c.HasWaited() != (d.waits.calls > 0 && mode != "attempt") {
			t.Errorf("%s, %s: %d reads keep the turn while they wait; HasWaited is %t", s.what, mode, d.stalls, c.HasWaited())
		}
		runs = append(runs, d.costs.String())
	}
	c.Plan(nil)
	if cap(c.Buffer()) > 2*Lookahead || c.HasWaited() {
		t.Errorf("%s, %s: the next plan inherits %d bytes, or a wait", s.what, mode, cap(c.Buffer()))
	}
	return runs
}
