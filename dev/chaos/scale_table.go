package main

import (
	"fmt"
	"io"
	"time"

	"sierradb/commands"
	"sierradb/sim/linear"
)

// What clients noticed of each step.

// A toll sums that up for one.
type toll struct {
	requests int
	failed   []string      // requests, connections and subscriptions
	pause    time.Duration // the longest from a request of a client until that or a later one was served
	push     time.Duration // the longest from the reply to an append until an open subscription had its event
}

// served says whether the database has done its part for an operation. Another client may have been faster.
func (op *operation) served() bool {
	return op.Outcome == linear.Done || op.code() == string(commands.WrongVer) || op.code() == string(commands.Matched)
}

// toll counts what began during a step. All clients must have ended.
func (r *round) toll(s *step) (t toll) {
	during := func(tick uint64) bool { return s.begin <= tick && tick < s.end }
	waiting := make(map[int]uint64) // by client: since when
	for _, op := range r.history.operations {
		if op.Client >= r.clients {
			continue // it probes, and is meant to fail for a while
		}
		since, waits := waiting[op.Client]
		if !waits {
			since = op.Call
		}
		if during(since) {
			t.pause = max(t.pause, time.Duration(op.Return-since))
		}
		waiting[op.Client] = since
		if op.served() {
			delete(waiting, op.Client)
		}
		if !during(op.Call) {
			continue
		}
		t.requests++
		if !op.served() {
			t.failed = append(t.failed, op.String())
		}
	}
	for _, n := range r.history.breaks {
		if during(n.at) {
			t.failed = append(t.failed, seconds(n.at)+" "+n.text)
		}
	}
	for _, sub := range r.subscribers {
		for _, p := range sub.pushes {
			a, _ := r.history.eventNamed(p.name)
			if first := a.Attempts[0]; first.Outcome == linear.Done && during(first.Call) && first.Call > p.opened {
				t.push = max(t.push, time.Duration(p.at)-time.Duration(first.Return))
			}
		}
	}
	return t
}

// judgeSteps wants no client to notice a step, unless faults strike.
func (r *round) judgeSteps() {
	if len(r.kinds()) > 0 {
		return
	}
	for _, s := range r.steps {
		for _, what := range r.toll(s).failed {
			r.violate("from %d to %d nodes, without a fault: %s", s.from, s.to, what)
		}
	}
}

// printSteps prints a line for each step. A replica is needless if it was given up again in the same step.
func (r *round) printSteps(w io.Writer) {
	if len(r.steps) == 0 {
		return
	}
	const row = "%-9s %8v %12v %9v %7v %9v %7v %14v %13v\n"
	fmt.Fprintf(w, row, "nodes", "took", "copies made", "needless", "faults", "requests", "failed", "longest pause",
		"slowest push")
	for _, s := range r.steps {
		t := r.toll(s)
		fmt.Fprintf(w, row, fmt.Sprintf("%d to %d", s.from, s.to), time.Duration(s.end-s.begin).Round(100*time.Millisecond),
			s.made, s.made-news(s.first, s.last), s.faults, t.requests, len(t.failed), t.pause.Round(time.Millisecond),
			t.push.Round(time.Millisecond))
	}
}
