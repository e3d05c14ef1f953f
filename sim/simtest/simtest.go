// Package simtest runs command modules in the simulator from a test, also in another Go module.
// docs/guides/write-a-command.md has an example.
package simtest

import (
	"crypto/rand"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/sim"
)

// Run simulates a scenario with the seeds from 1 to seeds: odd seeds on one node, even seeds on three. Each seed is a
// subtest, so go test -run 'TestName/seed=7$' repeats one. A seed fails if the scenario's Check does, if a module
// panics or misuses the API, if a command answers with a code that its Spec lacks, or if the database breaks a
// guarantee. The first seed runs twice, to show that the modules and Next are deterministic. With
// FailOnWarnings, the test also fails if all seeds have run, and a command has succeeded in none of them.
//
// A simulation replaces [crypto/rand.Reader] while it runs, so no other test may run in parallel.
func Run(t *testing.T, s sim.Scenario, seeds int) {
	t.Helper()
	if s.Commands == nil || s.Next == nil || s.Check == nil || seeds < 1 {
		t.Fatal("simtest: Run needs a scenario with Commands, Next and Check, and at least one seed")
	}
	calls := watchCalls(&s)
	passed := 0
	for seed := uint64(1); seed <= uint64(seeds); seed++ {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			r := play(&s, seed)
			if r.Violation != nil {
				t.Fatalf("%v\n%s", r.Violation, r.Stack)
			}
			if seed == 1 && play(&s, seed).Hash != r.Hash {
				t.Error("two runs of the seed differ: a module or Next uses a clock, random numbers, the order of a map, " +
					"or state that outlives the run")
			}
			passed++
		})
	}
	if err := calls.checkSuccess(); err != nil && s.FailOnWarnings && passed == seeds {
		t.Error(err)
	}
}

// callsByName has one call of each command: a successful one if there is any, or else preferably a refused one.
type callsByName map[string]sim.Call

// watchCalls wraps the Check of s, so that each run adds its calls to the result.
func watchCalls(s *sim.Scenario) callsByName {
	calls := callsByName{}
	check := s.Check
	s.Check = func(h *sim.History) error {
		for _, call := range h.Calls {
			name := strings.ToUpper(call.Words[0])
			kept, found := calls[name]
			if !found || kept.Outcome != sim.Done && call.Outcome != sim.Unknown {
				calls[name] = call
			}
		}
		return check(h)
	}
	return calls
}

// checkSuccess reports a command that has always failed, because such a command passes nearly any check.
func (calls callsByName) checkSuccess() error {
	for _, name := range slices.Sorted(maps.Keys(calls)) {
		if call := calls[name]; call.Outcome != sim.Done {
			return fmt.Errorf("%s has never succeeded, so correct the module or Next: for example, %v was answered %s",
				name, call.Words, call.Reply.String())
		}
	}
	return nil
}

func play(s *sim.Scenario, seed uint64) *sim.Result {
	genuine := rand.Reader
	defer func() { rand.Reader = genuine }()
	return sim.Run(sim.NewScenarioPlan(seed, 3-2*int(seed%2)), sim.Options{
		Scenario: s, Entropy: func(r *actor.Rand) { rand.Reader = r }, Stack: debug.Stack,
	})
}
