package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
)

// printHashes prints a line for each seed, in the order of the seeds, so that diff can compare two builds.
func printHashes(f *flags, stdout, stderr io.Writer) int {
	var reports, failed []report
	err := f.fleet(stderr).each(f.from, f.to, func(r report) bool {
		r.Counters = nil // a long sweep would keep thousands of them
		reports = append(reports, r)
		return true
	})
	if err != nil {
		fmt.Fprintln(stderr, "simrun:", err)
		return exitUsage
	}
	slices.SortFunc(reports, func(a, b report) int { return cmp.Compare(a.Seed, b.Seed) })
	for _, r := range reports {
		fmt.Fprintf(stdout, "%d %016x %016x\n", r.Seed, r.Hash, r.SumsHash)
		if r.Violation != "" {
			fmt.Fprintf(stderr, "seed %d: %.400s\nreplay: %s\n", r.Seed, r.Violation, f.replay(r))
			failed = append(failed, r)
		}
	}
	return worst(failed)
}
