package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"sierradb/sim/mutants"
)

// clusterBugs are planted bugs that need several nodes, or a process that is killed, to show.
var clusterBugs = []string{
	"waiter-outlives-leader", "leader-knows-best", "number-taken-twice", "resent-too-early",
	"no-dedup", "dedup-committed", "timeout-refuses", "push-before-commit", "check-committed-only",
	"condition-skips-uncommitted", "queue-dropped-early", "progress-passes-read-ahead",
}

// powerBugs returns the planted bugs that only power cuts find.
func powerBugs() (names []string) {
	for _, bug := range mutants.All() {
		if bug.Group == "power" {
			names = append(names, bug.Name)
		}
	}
	return names
}

// huntRounds is how many rounds, or runs of --power-cuts, a planted bug may take.
const huntRounds = 6

// hunt plants one bug after the other and returns true if one is not found.
func (o *options) hunt(ctx context.Context) (missed bool, err error) {
	if slices.Equal(o.bugs, []string{"all"}) {
		o.bugs = clusterBugs
		if o.powerCuts > 0 {
			o.bugs = powerBugs()
		}
	}
	for _, bug := range o.bugs {
		if !mutants.Known(bug) {
			return false, fmt.Errorf("no planted bug is called %q", bug)
		}
	}
	for _, bug := range o.bugs {
		began := time.Now()
		o.bug = bug
		found := ""
		for seed := uint64(1); seed <= huntRounds && found == "" && ctx.Err() == nil; seed++ {
			violations, err := o.huntRound(ctx, seed)
			if err != nil {
				return true, err
			}
			if len(violations) > 0 {
				found = fmt.Sprintf("found in round %d: %.200s", seed, violations[0])
			}
		}
		if found == "" {
			missed, found = true, fmt.Sprintf("NOT FOUND in %d rounds", huntRounds)
		}
		fmt.Fprintf(o.out, "%-24s %s (%s)\n", bug, found, time.Since(began).Round(time.Second))
	}
	return missed, ctx.Err()
}

// huntRound returns the violations of one round, or of one run of --power-cuts.
func (o *options) huntRound(ctx context.Context, seed uint64) ([]string, error) {
	if o.powerCuts > 0 {
		return o.cutPower(ctx, seed)
	}
	r, err := o.hold(ctx, seed, o.round)
	if err != nil {
		return nil, err
	}
	return r.violations, nil
}
