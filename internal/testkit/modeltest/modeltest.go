// Package modeltest runs a rapid state machine in three ways: as a property test, as a
// target of Go's fuzzer, and as a proof that the machine finds a planted bug and shrinks the
// run that shows it.
package modeltest

import (
	"encoding/binary"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"

	"pgregory.net/rapid"
)

// Start creates a state machine and returns its actions, in the form that [rapid.T.Repeat]
// takes: the action with the empty name checks the invariants after every step. All randomness
// must be drawn from t.
type Start func(t *rapid.T) map[string]func(*rapid.T)

// neverRanSteps is the number of steps after which an action that never ran is reported as a
// mistake: one that is always skipped tests nothing.
const neverRanSteps = 2000

// Run checks the machine. The flag -rapid.checks sets the number of runs, -rapid.steps their
// average length.
func Run(t *testing.T, start Start) {
	t.Helper()
	var steps stepCounts
	rapid.Check(t, func(t *rapid.T) { steps.run(t, start) })
	t.Log(&steps)
	if never := steps.neverRan(); len(never) > 0 && steps.done >= neverRanSteps {
		t.Errorf("in %d steps these actions never ran: %s", steps.done, strings.Join(never, ", "))
	}
}

// Fuzz makes the machine a target of Go's fuzzer. The fuzzer's input replaces the random
// draws; any input is valid, and the run ends where the input does.
func Fuzz(f *testing.F, start Start) {
	f.Helper()
	r := actor.NewRand(1)
	for _, draws := range []int{16, 128, 1024} {
		var seed []byte
		for range draws {
			seed = binary.LittleEndian.AppendUint64(seed, r.Uint64())
		}
		f.Add(seed)
	}
	f.Fuzz(rapid.MakeFuzz(func(t *rapid.T) { new(stepCounts).run(t, start) }))
}

// FindsBug runs the machine on code that is known to have a bug, and fails unless it finds the
// bug and shrinks the failing run to at most stepsMax steps.
func FindsBug(t *testing.T, stepsMax int, start Start) {
	t.Helper()
	defer setFlag(t, "rapid.nofailfile", "true")()
	defer setFlag(t, "rapid.seed", "1")()
	defer setFlag(t, "rapid.checks", "20000")()
	defer setFlag(t, "rapid.steps", "12")() // short runs shrink faster
	defer setFlag(t, "rapid.shrinktime", "6s")()
	var steps stepCounts
	v := &expectedFailure{TB: t, name: t.Name()}
	v.run(func() { rapid.Check(v, func(t *rapid.T) { steps.run(t, start) }) })
	switch {
	case !v.failed:
		t.Errorf("the bug was not found in %s", &steps)
	case len(steps.lastRun) > stepsMax:
		t.Errorf("%d steps are left, want at most %d: %v\n%s", len(steps.lastRun), stepsMax, steps.lastRun, v)
	default:
		t.Logf("found in %d runs, shrinking included; %d steps are left: %v\n%s",
			steps.runs, len(steps.lastRun), steps.lastRun, v)
	}
}

// setFlag sets a flag and returns a function that restores its old value.
func setFlag(t *testing.T, name, value string) (restore func()) {
	was := flag.Lookup(name).Value.String()
	if err := flag.Set(name, value); err != nil {
		t.Fatal(err)
	}
	return func() { flag.Set(name, was) }
}

// stepCounts counts the steps of all runs.
type stepCounts struct {
	runs, done int
	byAction   map[string]int
	lastRun    []string // the actions of the last run
}

func (s *stepCounts) run(t *rapid.T, start Start) {
	if s.byAction == nil {
		s.byAction = map[string]int{}
	}
	s.runs++
	s.lastRun = s.lastRun[:0]
	actions := map[string]func(*rapid.T){}
	skipped := 0
	for name, action := range start(t) { //det:ok each entry by itself
		if name == "" {
			actions[name] = action
			continue
		}
		s.byAction[name] += 0
		actions[name] = func(t *rapid.T) {
			// Rapid gives up after 100 actions in a row that skip and draw nothing, and the
			// fuzzer soon produces such inputs.
			skipped++
			if skipped%50 == 0 {
				rapid.Bool().Draw(t, "nothing fits")
			}
			s.lastRun = append(s.lastRun, name)
			action(t)
			skipped = 0
			s.done++
			s.byAction[name]++
		}
	}
	t.Repeat(actions)
}

func (s *stepCounts) names() []string {
	var names []string
	for name := range s.byAction { //det:ok sorted below
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

func (s *stepCounts) neverRan() []string {
	return slices.DeleteFunc(s.names(), func(name string) bool { return s.byAction[name] > 0 })
}

func (s *stepCounts) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d steps in %d runs:", s.done, s.runs)
	for _, name := range s.names() {
		fmt.Fprintf(&b, " %s %d", name, s.byAction[name])
	}
	return b.String()
}

// expectedFailure is a testing.TB that records a failure instead of reporting it.
type expectedFailure struct {
	testing.TB
	name   string
	failed bool
	lines  []string
}

type testStopped struct{}

// run calls f, which may end early through FailNow.
func (v *expectedFailure) run(f func()) {
	defer func() {
		if p := recover(); p != nil {
			if _, gaveUp := p.(testStopped); !gaveUp {
				panic(p)
			}
		}
	}()
	f()
}

func (v *expectedFailure) record(text string) {
	v.lines = append(v.lines, strings.TrimRight(text, "\n"))
}

func (v *expectedFailure) Name() string                      { return v.name }
func (v *expectedFailure) Failed() bool                      { return v.failed }
func (v *expectedFailure) Fail()                             { v.failed = true }
func (v *expectedFailure) FailNow()                          { v.failed = true; panic(testStopped{}) }
func (v *expectedFailure) Log(args ...any)                   { v.record(fmt.Sprint(args...)) }
func (v *expectedFailure) Logf(format string, args ...any)   { v.record(fmt.Sprintf(format, args...)) }
func (v *expectedFailure) Error(args ...any)                 { v.Log(args...); v.Fail() }
func (v *expectedFailure) Errorf(format string, args ...any) { v.Logf(format, args...); v.Fail() }
func (v *expectedFailure) Fatal(args ...any)                 { v.Log(args...); v.FailNow() }
func (v *expectedFailure) Fatalf(format string, args ...any) { v.Logf(format, args...); v.FailNow() }

// String returns the log of the shrunk run.
func (v *expectedFailure) String() string { return strings.Join(v.lines, "\n") }
