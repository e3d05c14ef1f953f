package main

import (
	"fmt"
	"strings"
)

// checkpointEvery is how many records of a trace lie between two checkpoints.
const checkpointEvery = 1024

// divergenceTries is how often two runs are repeated to find where they differ. What
// made them differ may do so elsewhere the next time, or not at all.
const divergenceTries = 8

// How many records before the first difference are printed, and how many are compared
// as text: the hash leaves out some text, which may show the cause.
const (
	linesBefore = 12
	lookBack    = 512
)

// explainDivergence says where two runs of a seed differ. It repeats both, with text
// for the records in question.
func (r *runner) explainDivergence(x, y report) (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "%s violated: seed %d gives two runs: hash %016x with %s, %016x with %s\n", sameRun, x.Seed,
		x.Hash, strings.Join(r.settings[0], " "), y.Hash, strings.Join(r.settings[1], " "))
	for range divergenceTries {
		if x.Hash == y.Hash && x.SumsHash != y.SumsHash {
			fmt.Fprintf(&b, "the records are the same, the counters or the verdicts are not:\n%s", counterDifferences(x, y))
			return b.String(), nil
		}
		j := job{Seed: x.Seed, To: ^uint64(0)}
		if x.Hash != y.Hash {
			same := sharedPrefix(x.Checkpoints, y.Checkpoints) * checkpointEvery
			j.After, j.To = same-min(same, lookBack), same+checkpointEvery
		}
		var err error
		if x, err = r.runOn(0, j); err != nil {
			return "", err
		}
		if y, err = r.runOn(1, j); err != nil {
			return "", err
		}
		// If a window differs from its first record on, the first difference may be
		// before it.
		if n := firstDifference(x.Window, y.Window); n > 0 || n == 0 && j.After == 0 {
			fmt.Fprintf(&b, "they part at record %d of %d and %d:\n%s",
				j.After+uint64(n)+1, x.Records, y.Records, showDifference(x.Window, y.Window, n))
			if m := firstTextDifference(x.Window[:n], y.Window[:n]); m >= 0 {
				fmt.Fprintf(&b, "the text of record %d differed already:\n%s",
					j.After+uint64(m)+1, showDifference(x.Window, y.Window, m))
			}
			return b.String(), nil
		}
	}
	fmt.Fprintf(&b, "they parted %s; %d more pairs of runs did not show it",
		whereDiverged(x.Checkpoints, y.Checkpoints), divergenceTries)
	return b.String(), nil
}

// sharedPrefix is the length of the common beginning of two lists.
func sharedPrefix(x, y []uint64) uint64 {
	n := uint64(0)
	for int(n) < min(len(x), len(y)) && x[n] == y[n] {
		n++
	}
	return n
}

// whereDiverged says between which records the checkpoints of two runs begin to differ.
func whereDiverged(x, y []uint64) string {
	n := sharedPrefix(x, y)
	return fmt.Sprintf("after record %d and before record %d", n*checkpointEvery, (n+1)*checkpointEvery)
}

// firstDifference is the first record in which two windows differ, or -1.
func firstDifference(x, y []record) int {
	for i := range max(len(x), len(y)) {
		if i >= len(x) || i >= len(y) || x[i].Hash != y[i].Hash {
			return i
		}
	}
	return -1
}

// firstTextDifference is the first record whose text differs in two windows of one
// length, or -1.
func firstTextDifference(x, y []record) int {
	for i := range x {
		if x[i].Line != y[i].Line {
			return i
		}
	}
	return -1
}

// showDifference shows record n of both windows, and those before it.
func showDifference(x, y []record, n int) string {
	var b strings.Builder
	for _, r := range x[max(0, n-linesBefore):n] {
		fmt.Fprintf(&b, "    %s\n", clip(r.Line, 0))
	}
	line := func(w []record) string {
		if n >= len(w) {
			return "(the run has ended)"
		}
		return w[n].Line
	}
	a, c := line(x), line(y)
	same := 0
	for same < min(len(a), len(c)) && a[same] == c[same] {
		same++
	}
	fmt.Fprintf(&b, "  A %s\n  B %s\n", clip(a, same), clip(c, same))
	if a == c {
		b.WriteString("    (the text is the same: they differ in bytes that it leaves out)\n")
	}
	return b.String()
}

// clip shortens a line to what is around byte number at.
func clip(line string, at int) string {
	const most = 300
	if at > most/2 && len(line) > most {
		line = "... " + line[at-most/2:]
	}
	if len(line) > most {
		line = line[:most] + " ..."
	}
	return line
}

// counterDifferences lists the counters and verdicts in which two runs differ.
func counterDifferences(x, y report) string {
	var b strings.Builder
	line := func(name string, p, q any) {
		if p != q {
			fmt.Fprintf(&b, "  %-44s A %v, B %v\n", name, p, q)
		}
	}
	for _, name := range x.Counters.Names() {
		line(name, x.Counters[name], y.Counters[name])
	}
	for _, name := range y.Counters.Names() {
		if x.Counters[name] == 0 {
			line(name, 0, y.Counters[name])
		}
	}
	line("verdict", x.Violation, y.Violation)
	return b.String()
}
