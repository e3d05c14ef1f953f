package shrink

import (
	"crypto/rand"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/testkit/slowtest"
	"sierradb/sim"
	"sierradb/sim/plan"
)

// TestShrink pretends that a pause and an ECHO together break something. Of a plan that
// has both almost nothing else may be left: a request or two that make the run last
// until the pause.
func TestShrink(t *testing.T) {
	slowtest.Skip(t)
	genuine := rand.Reader
	t.Cleanup(func() { rand.Reader = genuine })
	run := func(p *plan.Plan) *sim.Result {
		r := sim.Run(p, sim.Options{Entropy: func(s *actor.Rand) { rand.Reader = s }})
		if r.Violation == nil && r.Counters["pauses"] > 0 && r.Counters["ok ECHO"] > 0 {
			r.Violation = &sim.Violation{Property: "made up"}
		}
		return r
	}
	for seed := uint64(1); ; seed++ {
		p := sim.NewPlan(seed)
		p.Without("pause") // a late one may need hundreds of requests to be reached
		p.Faults = append(p.Faults, plan.Fault{Kind: plan.Pause, At: 10 * actor.Millisecond, For: actor.Millisecond})
		if len(p.Faults) < 5 || run(p).Violation == nil {
			continue
		}
		steps := 0
		s := Shrinker{Run: run, RunsMax: 400, Progress: func(string, int, int, int) { steps++ }}
		small := s.Shrink(p)
		if len(small.Faults) != 1 || small.Faults[0].Kind != plan.Pause || len(small.Script) > 3 {
			t.Errorf("seed %d with %d faults is shrunk to\n%s", seed, len(p.Faults), small.Text())
		}
		if run(small).Violation == nil || steps == 0 {
			t.Errorf("after %d steps the small plan breaks nothing", steps)
		}
		return
	}
}
