// Package sim runs a node or a cluster, with the same code as in production, in a simulated world in which everything
// fails that can fail: a process dies in the middle of a write, power is lost, syncs fail or hang, bits flip, links
// break, clients disconnect within a frame. The simulator checks what clients were told and what the logs show. The
// method is deterministic simulation testing, as in FoundationDB and TigerBeetle.
//
// [NewPlan] draws a plan from a seed: settings and faults as data (package plan). [Run] carries the plan out on one
// goroutine in virtual time (package sched). The same plan gives the same run, which [Result].Hash proves. A run has up
// to five phases:
//
//  1. Faults: clients work while the faults of the plan strike. Replies must be right, but may be errors (run.go).
//  2. Liveness: the faults end on a majority of the nodes, which must serve again without help (liveness.go).
//  3. Healing: all faults end. In seeds with drills, clients then send a second burst of requests (readback.go).
//  4. Reading back: all nodes restart, and every partition is read and compared (readback.go). An archive must catch
//     up, and is restored (archive.go).
//  5. Drills, in some seeds: one thing after the other goes wrong, each with a known result (drill.go, drill_*.go).
//
// This package has the phases, and [Scenario], which adds the commands of another Go module to a run. It is built on
// four internal packages: model has the logs as they must be; world has the machines, the clients and the checks of
// each step; workload has the requests of each command and the checks of their replies; groups has the workers of
// consumer groups. docs/internals/simulation.md explains how to use the simulator and how to extend it.
package sim

import (
	"sierradb/core/actor"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
	"sierradb/sim/timeline"
)

// Options connect a run with the program that starts it. Apart from Entropy, a run changes no global state.
type Options struct {
	// Entropy is called before code of a node runs. It must make process-wide sources of randomness read from its
	// argument, above all crypto/rand.Reader, from which Raft draws its election jitter. nil leaves those sources
	// alone.
	Entropy func(*actor.Rand)
	// Stack returns the stack of the present panic. nil: violations have no stack.
	Stack func() []byte
	// Record gets the hash of the trace after each record of the trace, before Text gets the line. The hashes of two
	// runs differ from their first difference on, which locates that difference. It may be nil.
	Record func(hash uint64)
	// Text gets the lines of the trace. nil: no text is made.
	Text func(line string)
	// Level says which lines of the trace Text gets.
	Level Level
	// Spans gets the timeline as data, in the order of [timeline.Span].At. A span with a duration is handed out when it
	// begins, and is complete when Run has returned. nil: no timeline is made.
	Spans func(*timeline.Span)
	// Off names properties whose violations are ignored. Their checks are not counted, so that a sweep of seeds notices
	// the gap.
	Off []string
	// Scenario adds commands to the nodes, and clients that send them. It needs a plan of [NewScenarioPlan]. nil: the
	// nodes have the built-in commands.
	Scenario *Scenario
}

// Level says how much a trace tells. Each level includes those before it; zero stands for everything.
type Level = world.Level

// ParseLevel returns the level with a name: world, requests, actors or files.
func ParseLevel(name string) (Level, error) { return world.ParseLevel(name) }

// Violation says which property a run broke, and how.
type Violation = model.Violation

// Counters count what happened in a run: without them a run that did nothing would look clean.
type Counters = checker.Counters

// CheckedToTheEnd is the counter of runs that have passed all of their phases. A run that ends earlier has not passed.
const CheckedToTheEnd = checker.CheckedToTheEnd

// Result is the outcome of a run.
type Result struct {
	Seed        uint64
	Hash        uint64
	Checkpoints []uint64 // of the trace, one for each 1024 records
	Records     uint64   // in the trace
	Virtual     actor.Instant
	Counters    Counters
	Violation   *Violation // nil: the run is clean
	Stack       []byte     // of a panic that is the violation

	world *world.World
}

// Run carries out a plan.
func Run(p *plan.Plan, o Options) *Result {
	w := newRunner(p, o)
	w.runPhases()
	return w.result()
}

// CheckLinear lets porcupine check that each partition of a clean run is linearizable (rule D4). It is separate from
// [Run] because it starts goroutines and reads the real clock. undecided counts the partitions for which porcupine ran
// out of time.
func (r *Result) CheckLinear() (v *Violation, undecided int) {
	return r.world.Checkers.Linear.CheckLinear()
}
