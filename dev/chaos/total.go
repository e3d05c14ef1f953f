package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// total sums up rounds.
type total struct {
	rounds, violations int
	operations, struck map[string]int
	recoveries         map[string][]time.Duration
}

func newTotal() *total {
	return &total{
		operations: make(map[string]int), struck: make(map[string]int), recoveries: make(map[string][]time.Duration),
	}
}

func (t *total) add(r *round) {
	t.rounds++
	t.violations += len(r.violations)
	for what, n := range r.history.counts() {
		t.operations[what] += n
	}
	r.group.count(t.operations)
	r.bulk.count(t.operations)
	for what, n := range r.struck {
		t.struck[what] += n
	}
	for _, took := range r.recoveries {
		t.recoveries[took.fault] = append(t.recoveries[took.fault], took.took)
	}
}

// verdict sums up a round in a few words.
func (r *round) verdict() string {
	if n := len(r.violations); n > 0 {
		return fmt.Sprintf("%d violations after %s", n, countsText(r.struck))
	}
	return "clean after " + countsText(r.struck)
}

func countsText(counts map[string]int) string {
	var list []string
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		list = append(list, fmt.Sprintf("%d %s", counts[what], what))
	}
	if len(list) == 0 {
		return "nothing"
	}
	return strings.Join(list, ", ")
}

func (t *total) print(w io.Writer) {
	fmt.Fprintf(w, "\n%d rounds\noperations  %s\nfaults      %s\nviolations  %d\n",
		t.rounds, countsText(t.operations), countsText(t.struck), t.violations)
	t.printRecoveries(w)
}

// printRecoveries prints how long appends failed after each kind of fault.
func (t *total) printRecoveries(w io.Writer) {
	if len(t.recoveries) == 0 {
		return
	}
	const row = "%-24s %6v %9v %9v %9v\n"
	fmt.Fprintf(w, "\nfrom a fault until every bucket takes appends through each node that is left\n"+row,
		"fault", "times", "median", "p99", "worst")
	for _, name := range slices.Sorted(maps.Keys(t.recoveries)) {
		all := t.recoveries[name]
		show := func(part float64) time.Duration { return quantile(all, part).Round(time.Millisecond) }
		fmt.Fprintf(w, row, name, len(all), show(0.5), show(0.99), show(1))
	}
}

// quantile returns the duration that some part of all, from 0 to 1, does not exceed.
func quantile(all []time.Duration, part float64) time.Duration {
	return slices.Sorted(slices.Values(all))[min(len(all)-1, int(part*float64(len(all))))]
}
