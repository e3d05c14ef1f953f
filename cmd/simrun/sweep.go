package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"sierradb/sim"
	"sierradb/sim/coverage"
	"sierradb/sim/plan"
)

// reportedInFull is how many failing seeds are run again and reported in full.
const reportedInFull = 3

// tally is the sum of many runs.
type tally struct {
	runs     uint64
	virtual  float64 // seconds
	counters sim.Counters
	seeds    map[string]uint64 // by counter: the seeds that counted it
	intended map[string]uint64 // by excuse: the seeds that needed it, and whose profile names it
	failed   []report
}

func newTally() *tally {
	return &tally{counters: sim.Counters{}, seeds: map[string]uint64{}, intended: map[string]uint64{}}
}

func (t *tally) add(r report) {
	t.runs++
	t.virtual += float64(r.Virtual) / 1e9
	for _, name := range r.Counters.Names() {
		if strings.HasPrefix(name, "most ") {
			t.counters[name] = max(t.counters[name], r.Counters[name])
		} else {
			t.counters.Add(name, r.Counters[name])
		}
		t.seeds[name]++
	}
	if profile := plan.ProfileNamed(r.Profile); profile != nil {
		for _, e := range coverage.Excuses() {
			if slices.Contains(profile.Excuses, e.Name) && r.Counters[e.Counter()] > 0 {
				t.intended[e.Name]++
			}
		}
	}
	if r.Violation != "" {
		t.failed = append(t.failed, r)
	}
}

// sweep runs many seeds.
func sweep(f *flags, stdout, stderr io.Writer) int {
	t := newTally()
	began := time.Now()
	shown := began
	total := f.to - f.from + 1
	workers := f.fleet(stderr)
	err := workers.each(f.from, f.to, func(r report) bool {
		t.add(r)
		if now := time.Now(); now.Sub(shown) > 5*time.Second {
			shown = now
			fmt.Fprintf(stderr, "%d of %d seeds, %.1f a second, %d violations\n",
				t.runs, total, float64(t.runs)/now.Sub(began).Seconds(), len(t.failed))
		}
		return r.Property != sameRun // nothing else would be certain
	})
	if err != nil {
		fmt.Fprintln(stderr, "simrun:", err)
		return exitUsage
	}
	took := time.Since(began)
	t.print(stdout, took)
	fmt.Fprintf(stdout,
		"speed: %.1f runs for a second of CPU time, %.0f s of virtual time for a real second, %d requests a run\n",
		t.perCPU(workers), t.virtual/took.Seconds(), t.counters["requests"]/t.runs)
	if f.twice && t.diverged() == 0 {
		fmt.Fprintf(stdout, "each seed ran twice (%s; %s): the same records, counters and verdicts\n",
			strings.Join(settingsTwice[0], " "), strings.Join(settingsTwice[1], " "))
	}
	complete, inBudget := t.coverage(stdout, f.requireAll), t.excuses(stdout)
	for i, r := range t.failed {
		switch {
		case r.NotOfRun:
			// It would hang or die here, too.
			fmt.Fprintf(stdout, "\nseed %d: %s\n%s", r.Seed, r.Violation, r.Stack)
		case i < reportedInFull:
			fmt.Fprintln(stdout)
			runOne(&flags{seed: r.Seed, lines: f.lines, without: f.without, nodes: f.nodes, replicas: f.replicas,
				journal: f.journal, archive: f.archive, profile: f.profile},
				stdout, stderr)
		}
	}
	// The budgets are those of the usual mix of plans. With --archive, many more runs end on a clone that lacks events.
	inBudget = inBudget || plan.ProfileNamed(f.profile) != nil || f.archive
	complete = complete || !f.requireAll
	findings := f.findingsOf(t.failed, complete, inBudget)
	printFindings(stdout, findings)
	fmt.Fprintln(stdout, t.verdict(complete, inBudget))
	if f.findings != "" {
		if err := appendFindings(f.findings, findings); err != nil {
			fmt.Fprintln(stderr, "simrun:", err)
			return exitUsage
		}
	}
	return statusOf(findings)
}

// verdict is the last line of a sweep.
func (t *tally) verdict(complete, inBudget bool) string {
	var reasons []string
	if len(t.failed) > 0 {
		reasons = append(reasons, fmt.Sprintf("%d of %d runs found a violation", len(t.failed), t.runs))
	}
	if !inBudget {
		reasons = append(reasons, "an excuse is above its budget")
	}
	if !complete {
		reasons = append(reasons, "the coverage is not what --require-all demands")
	}
	if len(reasons) == 0 {
		return fmt.Sprintf("PASS: 0 of %d runs found a violation", t.runs)
	}
	return "FAIL: " + strings.Join(reasons, "; ")
}

// perCPU is the number of runs in a second of CPU time, which hardly depends on what
// else the machine does.
func (t *tally) perCPU(f *fleet) float64 {
	runs := float64(t.runs)
	if f.twice {
		runs *= 2
	}
	return runs / f.used.Seconds()
}

// planFlags repeats the flags that change the plan of a seed, for a command that shows a run again.
func (f *flags) planFlags() (words string) {
	if f.nodes > 0 {
		words = fmt.Sprintf(" --nodes %d", f.nodes)
	}
	if f.replicas > 0 {
		words += fmt.Sprintf(" --copies %d", f.replicas)
	}
	if !f.journal {
		words += " --journal=false"
	}
	if f.archive {
		words += " --archive"
	}
	if f.profile != "" {
		words += " --profile " + f.profile
	}
	return words + f.withoutFlag()
}

// withoutFlag repeats --without, which is the only one of those flags that also changes a plan from a file.
func (f *flags) withoutFlag() string {
	if f.without == "" {
		return ""
	}
	return " --without " + shellWord(f.without)
}

// shellWord quotes a value with spaces, as the names of properties have.
func shellWord(value string) string {
	if strings.Contains(value, " ") {
		return "'" + value + "'"
	}
	return value
}

// replay is the command that shows a finding again.
func (f *flags) replay(r report) string {
	if r.Property == sameRun {
		return fmt.Sprintf("go run ./cmd/simrun --seeds %d..%d --twice%s", r.Seed, r.Seed, f.planFlags())
	}
	return fmt.Sprintf("go run ./cmd/simrun --seed %d%s", r.Seed, f.planFlags())
}

// diverged is how many seeds gave two runs.
func (t *tally) diverged() int {
	n := 0
	for _, r := range t.failed {
		if r.Property == sameRun {
			n++
		}
	}
	return n
}

// print prints the sums, the most important ones first.
func (t *tally) print(out io.Writer, took time.Duration) {
	fmt.Fprintf(out, "%d runs in %s, %d of them checked to the end: %.1f seeds a second, %.0f s of virtual time\n",
		t.runs, took.Round(time.Millisecond), t.seeds[sim.CheckedToTheEnd], float64(t.runs)/took.Seconds(), t.virtual)
	c := t.counters
	fmt.Fprintf(out,
		"crashes %d (power cuts %d, in recovery %d), torn sectors %d, acknowledged events %d, violations %d\n",
		c["process deaths"]+c["power cuts"], c["power cuts"], c["crashes in recovery"], c["sectors torn"],
		c["events acknowledged"], len(t.failed))
	fmt.Fprintf(out, "%-46s %12s %8s\n", "count", "total", "seeds")
	for _, name := range c.Names() {
		if !strings.HasPrefix(name, "mark ") && !strings.HasPrefix(name, "excused ") {
			fmt.Fprintf(out, "%-46s %12d %8d\n", name, c[name], t.seeds[name])
		}
	}
	fmt.Fprintf(out, "%-46s %12s %8s\n", "states worth reaching (Sometimes)", "hits", "seeds")
	for _, name := range c.Names() {
		if mark, ok := strings.CutPrefix(name, "mark "); ok {
			fmt.Fprintf(out, "%-46s %12d %8d\n", mark, c[name], t.seeds[name])
		}
	}
}
