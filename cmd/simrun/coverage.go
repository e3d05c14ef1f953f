package main

import (
	"fmt"
	"io"
	"strings"

	"sierradb/sim/coverage"
)

const (
	rareShare  = 100   // a counter is rare if fewer than 1 in rareShare seeds raise it
	wholeSweep = 20000 // a sweep of this many seeds must also raise the rare counters
	shortSweep = 1000  // a shorter sweep misses so many counters that they are listed only on request
)

// coverage prints the required counters that no seed or few seeds have raised, and the counters that were raised
// although their state should be unreachable. It reports whether the sweep has met all requirements.
func (t *tally) coverage(out io.Writer, asked bool) (complete bool) {
	list := coverage.Requirements()
	verbose := asked || t.runs >= shortSweep
	complete = true
	unseen := 0
	for _, r := range list {
		line := ""
		seeds := t.seeds[r.Counter]
		switch {
		case r.NeverReached != "" && seeds > 0:
			complete = false
			line = fmt.Sprintf("seen in %d seeds, though it can't be: %s", seeds, r.NeverReached)
		case r.NeverReached != "":
		case seeds == 0 && (r.Optional || r.Rare && t.runs < wholeSweep):
			unseen++
			line = "not seen, rare"
		case seeds == 0:
			unseen++
			complete = false
			line = "NEVER SEEN"
		case seeds*rareShare < t.runs:
			line = fmt.Sprintf("rare: %d seeds", seeds)
		}
		if line != "" && verbose {
			fmt.Fprintf(out, "  %-46s %s\n", strings.TrimPrefix(r.Counter, "mark "), line)
		}
	}
	fmt.Fprintf(out, "of %d declared errors, checked properties and marked states %d were not seen\n", len(list), unseen)
	return complete
}

// excuses prints how often each excuse was needed, and by which share of the seeds. It returns false if one is above
// its budget.
func (t *tally) excuses(out io.Writer) (inBudget bool) {
	inBudget = true
	fmt.Fprintf(out, "%-34s %-18s %-11s %6s %8s %8s %8s\n",
		"excuse", "property", "check", "times", "seeds", "share", "budget")
	for _, e := range coverage.Excuses() {
		seeds, verdict := t.seeds[e.Counter()], ""
		counted := seeds - t.intended[e.Name]
		if e.Exceeds(counted, t.runs) {
			inBudget = false
			verdict = "  ABOVE ITS BUDGET"
		}
		check := "if it fails"
		if e.Skips {
			check = "skipped"
		}
		fmt.Fprintf(out, "%-34s %-18s %-11s %6d %8d %7.2f%% %7.2f%%%s\n", e.Name, e.Property, check,
			t.counters[e.Counter()], seeds, 100*float64(counted)/float64(t.runs), e.Budget, verdict)
	}
	return inBudget
}
