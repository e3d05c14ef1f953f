package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"sierradb/sim"
	"sierradb/sim/plan"
	"sierradb/sim/shrink"
)

// shrinkRunsMax is how many runs the shrinking of one plan may take. These runs last a minute or two.
const shrinkRunsMax = 5000

// shrinkPlan makes a failing run small and writes its plan to a file.
func shrinkPlan(f *flags, stdout, stderr io.Writer) int {
	p, _, err := f.loadPlan()
	if err != nil {
		fmt.Fprintln(stderr, "simrun:", err)
		return exitUsage
	}
	began := time.Now()
	s := &shrink.Shrinker{
		Run:     func(p *plan.Plan) *sim.Result { return simulate(p, sim.Options{}) },
		RunsMax: shrinkRunsMax,
		Progress: func(step string, runs, faults, requests int) {
			fmt.Fprintf(stdout, "%-14s %4d faults, %4d requests, after %4d runs and %s\n",
				step, faults, requests, runs, time.Since(began).Round(100*time.Millisecond))
		},
	}
	small := s.Shrink(p)
	r := simulate(small, sim.Options{})
	if r.Violation == nil {
		fmt.Fprintln(stdout, "the run is clean: there is nothing to shrink")
		return exitClean
	}
	small.Comment = append(small.Comment, story(f, r)...)
	if f.mutant != "" {
		small.Finds = []plan.Finding{{Bug: f.mutant, Property: r.Violation.Property}}
	}
	if err := os.WriteFile(f.shrink, small.Text(), 0o644); err != nil {
		fmt.Fprintln(stderr, "simrun:", err)
		return exitUsage
	}
	fmt.Fprintf(stdout, "seed %d: %v\n", p.Seed, r.Violation)
	f.plan = f.shrink
	_, again, err := f.loadPlan()
	if err != nil {
		fmt.Fprintln(stderr, "simrun:", err)
		return exitUsage
	}
	fmt.Fprintf(stdout, "replay: %s\n", again)
	return classOf(r.Violation.Property)
}

// story returns the first lines of the comment of a plan that was shrunk. A person writes the rest.
func story(f *flags, r *sim.Result) []string {
	from := fmt.Sprintf("Shrunk from seed %d", f.seed)
	if f.plan != "" {
		from = "Shrunk from " + f.plan
	}
	if f.mutant != "" {
		from += " with the planted bug " + f.mutant
	}
	text := strings.ReplaceAll(fmt.Sprintf("%.300s", r.Violation.Error()), "\n", " ")
	return []string{from + ".", text}
}

// leaveOut takes classes of faults out of a plan, and switches properties off. classes is a comma-separated list of the
// names of both.
func leaveOut(p *plan.Plan, classes string) error {
	if classes == "" {
		return nil
	}
	for name := range strings.SplitSeq(classes, ",") {
		if err := sim.Without(p, name); err != nil {
			return err
		}
	}
	return nil
}

// planOf returns the plan of a seed for the nodes that the flags name.
func (f *flags) planOf(seed uint64) *plan.Plan { return sim.DrawPlan(seed, f.choice()) }

// choice returns what the flags decide about the plans of seeds.
func (f *flags) choice() plan.Choice {
	return plan.Choice{Nodes: f.nodes, Replicas: f.replicas, Journal: f.journal, Archive: f.archive, Profile: f.profile}
}

// draw returns the plan of a seed, without the classes of --without. Their names were checked with the other flags.
func (f *flags) draw(seed uint64) *plan.Plan {
	p := f.planOf(seed)
	if err := leaveOut(p, f.without); err != nil {
		panic(err)
	}
	return p
}

// listClasses shows what --without can leave out.
func listClasses(out io.Writer) {
	for _, c := range plan.Classes() {
		fmt.Fprintf(out, "%-20s %s\n", c.Name, c.Meaning)
	}
	for _, a := range plan.Simplifications() {
		fmt.Fprintf(out, "%-20s %s\n", a.Name, a.Meaning)
	}
}

// listProfiles shows what --profile can choose, and the share of each profile among the seeds of each shape.
func listProfiles(out io.Writer) {
	fmt.Fprintf(out, "%-16s %8s %8s %8s\n", "profile", "one node", "cluster", "--copies")
	for _, p := range plan.Profiles() {
		fmt.Fprintf(out, "%-16s %7d%% %7d%% %7d%%  %s\n", p.Name, p.Shares.Single, p.Shares.Cluster, p.Shares.Spread,
			p.Meaning)
	}
}
