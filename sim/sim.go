// Package sim runs a whole node, the same code as in production, in a simulated world
// in which everything fails that can fail: the process dies in the middle of a write,
// power is lost, syncs fail or hang, bits flip, clients disconnect within a frame. It
// checks what clients were told and what the log shows.
//
// [NewPlan] draws a plan from a seed: settings and faults as data (package plan). [Run]
// carries it out on one goroutine in virtual time (package sched). The same plan gives
// the same run, which [Result].Hash proves. A run has three phases: clients work while
// faults strike; then all faults end and the node restarts; then all that was ever
// acknowledged is read back, twice, with another restart between.
//
// The [Model] has the log of each bucket as the node made it visible. Every entry must
// be what a client asked for and must stay the same in every later life of the node;
// every reply must fit some state of that log between call and return.
//
// The first word of a file's name says what it belongs to:
//
//   - world, sim, trace: a run as a whole, and its result
//   - machine: a process, its clock, and what an operator does; disk: the faults that strike its files
//   - cluster: what befalls several machines, and the links between them
//   - client: requests, connections, subscriptions and dialogues
//   - workload: the requests of each command, and what their replies must be
//   - model: the log as it must be, which streams it has, and what is deleted
//   - check: one property or more each
//   - phase: what comes after the faults
//   - script: requests as text; recorder: the timeline
//
// What can do without the rest has a folder of its own: damage, coverage, linear, fullscan and others.
package sim

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/sim/plan"
	"sierradb/sim/timeline"
)

// Options are what a run needs from its process. Apart from Entropy, a run changes
// nothing outside of its own values.
type Options struct {
	// Entropy is called before code of the node runs. Process-wide sources of
	// randomness must read from its argument: crypto/rand.Reader, from which Raft draws
	// its election jitter. nil: they are left alone.
	Entropy func(*actor.Rand)
	// Stack returns the stack of the present panic. nil: violations have no stack.
	Stack func() []byte
	// Record gets the hash of the trace after each record, before Text gets its line.
	// From the first difference on two runs have different hashes. nil: unused.
	Record func(hash uint64)
	// Text gets the lines of the trace. nil: no text is made.
	Text func(line string)
	// Level says which lines of the trace Text gets.
	Level Level
	// Spans gets what happens as data, in the order of [timeline.Span].At. A span that
	// lasts is handed out when it begins, and is complete when Run has returned. nil:
	// none is made.
	Spans func(*timeline.Span)
	// Off names properties that are not checked. A sweep must notice that.
	Off []string
	// Scenario adds commands to the nodes, and clients that send them. It needs a plan of [NewScenarioPlan]. nil: the
	// nodes have the built-in commands.
	Scenario *Scenario
}

// Violation says which property a run broke, and how.
type Violation struct {
	Property string // "D3 immutable"
	Text     string
	At       actor.Instant // of virtual time
}

func (v *Violation) Error() string {
	return fmt.Sprintf("%s violated at %s: %s", v.Property, seconds(v.At), v.Text)
}

// violated makes a violation; [World.violate] adds the time.
func violated(property, format string, args ...any) *Violation {
	return &Violation{Property: property, Text: fmt.Sprintf(format, args...)}
}

// as makes a wrong reply a violation of the property that the reply is about. Others, and nil, stay as they are.
func (v *Violation) as(property string) *Violation {
	if v != nil && v.Property == "replies" {
		v.Property = property
	}
	return v
}

func seconds(t actor.Instant) string { return fmt.Sprintf("%.6fs", float64(t)/float64(actor.Second)) }

// Result is what a run came to.
type Result struct {
	Seed        uint64
	Hash        uint64
	Checkpoints []uint64 // of the trace, one for each 1024 records
	Records     uint64   // in the trace
	Virtual     actor.Instant
	Counters    Counters
	Violation   *Violation // nil: the run is clean
	Stack       []byte     // of a panic that is the violation

	world *World
}

// Run carries out a plan.
func Run(p *plan.Plan, o Options) *Result {
	w := newRunner(p, o)
	w.runPhases()
	return w.result()
}

func newRunner(p *plan.Plan, o Options) *World {
	w := newWorld(p, allTraffic(), hooks{
		Entropy: o.Entropy, Stack: o.Stack, Record: o.Record, Text: o.Text, Level: o.Level, Spans: o.Spans, Off: o.Off,
	})
	w.team, w.scenario = newTeam(w), newScenarioRun(w, o.Scenario)
	return w
}
