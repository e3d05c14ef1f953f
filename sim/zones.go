package sim

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/sim/internal/world"
)

// loseZone kills all nodes of a zone, or cuts them off, if the settled map says that the cluster survives that. The
// other nodes must serve all buckets: at once, and also after the lost ones were given up. Then the zone returns. It
// returns false when the run is over.
func (w *runner) loseZone() bool {
	if w.Plan.Mode == "calm" || !w.Placed.Zoned() || !w.Checkers.Balance.SurvivesZone() {
		return true
	}
	zone := w.Knobs.Zone(w.AnyMachine().Index)
	if i := slices.IndexFunc(w.Members, w.mayNeedHelp); i >= 0 {
		zone = w.Knobs.Zone(w.Members[i].Index)
	}
	var lost []*world.Machine
	for _, m := range w.Members {
		if w.Knobs.Zone(m.Index) == zone {
			lost = append(lost, m)
		} else if w.mayNeedHelp(m) {
			return true
		}
	}
	w.Counters.Add("zones lost", 1)
	w.Operator.Unsettle()
	w.heal(lost)
	outage := world.Choose(w.Rand, outageDown, outageCutOff)
	for _, m := range lost {
		m.Logf("it %s with all of zone %s", outage.name, zone)
		outage.strike(m, w.Sched.Now()+world.ForGood)
	}
	if !w.demandService(w.Healthy()) {
		return false
	}
	w.Pass(w.Knobs.RepairAfter + 3*actor.Second)
	return !w.Over() && w.demandService(w.Healthy()) && w.healMinority()
}
