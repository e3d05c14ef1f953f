package sim

import (
	"sierradb/sim/internal/groups"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/workload"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// runner leads a world through the phases of a run.
type runner struct {
	*world.World
	team     *groups.Team // nil: the run has no groups
	scenario *scenarioRun // nil: the run has no scenario
}

func newRunner(p *plan.Plan, o Options) *runner {
	w := world.New(p, workload.Traffic(), world.Options{
		Entropy: o.Entropy, Stack: o.Stack, Record: o.Record, Text: o.Text, Level: o.Level, Spans: o.Spans, Off: o.Off,
	})
	return &runner{World: w, team: groups.New(w), scenario: newScenarioRun(w, o.Scenario)}
}

// runPhases runs the phases that the package comment lists. Each phase returns false if the run is over.
func (w *runner) runPhases() {
	w.Start()
	w.team.Begin()
	w.scenario.begin()
	w.ClockOperator.WatchClocks()
	w.writeChain()
	w.runReadModels()
	w.StartClients()
	w.Work(w.scenario.done)
	w.Archive.StopCopies()
	w.team.End()
	w.scenario.end()
	if w.Violation == nil && w.Plan.Mode == "calm" {
		w.Checkers.Delivery.FinishSubscriptions(false)
		w.awaitPacking()
	}
	if !w.Over() && w.demandLiveness() && w.healAll() && w.readBack() && w.scenario.check() &&
		w.CheckRevisions() && w.Restores.CheckCorruptBackup() && w.checkArchive() {
		if w.Knobs.Drills {
			w.drill()
		} else if w.Knobs.Drill != "" {
			w.drillOnce()
		} else if w.Archive != nil && w.Rand.Chance(1, 3) {
			w.startClone()
		}
		w.runSecondSite()
	}
	if w.ReadBackFrom == 0 {
		w.Violate(model.Violated("liveness", "the run has ended before all was read back, and no check has failed"))
	}
}

// result finishes the timeline and the counters, and collects the outcome.
func (w *runner) result() *Result {
	counters := w.Finish()
	t := w.Sched.Trace()
	return &Result{Seed: w.Plan.Seed, Hash: t.Hash(), Checkpoints: t.Checkpoints(), Records: t.Count(),
		Virtual: w.Sched.Now(), Counters: counters, Violation: w.Violation, Stack: w.Stack, world: w.World}
}
