package sim

import "sierradb/sim/internal/world"

// A run with the knob Drill has only the drill of that name, which costs a small part of all drills. So profiles can
// afford it in many more seeds.

// singleDrills has those drills by name. Each does nothing in a run that it does not fit.
var singleDrills = map[string]func(w *runner, c *world.Client){
	"groups": func(*runner, *world.Client) {}, // a run with workers has their drill before any other
	"users":  func(w *runner, _ *world.Client) { w.runWithUsers() },
	"limits": (*runner).drillLimits,
	"restore": func(w *runner, c *world.Client) {
		if len(w.Machines) == 1 && w.canRestoreOlder() {
			w.restoreOlder(c)
			w.Archive.Check()
		}
	},
	"clone": func(w *runner, _ *world.Client) { w.startClone() },
	"index": func(w *runner, c *world.Client) {
		if len(w.Machines) == 1 && w.breakIndexOnFullDisk(c) {
			w.flipBitOfIndex(w.Machines[0])
		}
	},
	"rebuilds": func(w *runner, c *world.Client) {
		if len(w.Machines) == 1 && w.breakTablesOnFullDisk(c) {
			w.loseTermsFiles()
		}
	},
	"full-disks": func(w *runner, c *world.Client) {
		if !w.Knobs.Deletes() {
			return
		}
		for bucket := range w.Knobs.Buckets { // a bucket has a reserve for deletions once it has had one
			if _, ok := w.eraseNew(c, bucket); !ok {
				return
			}
		}
		if w.deleteOnFullDisks(c) {
			w.fillDisksBut(c, w.Rand.Intn(9))
		}
	},
	"corruption": func(w *runner, c *world.Client) {
		if len(w.Machines) >= 3 && !w.IsSpread() && w.corruptAdjacent(c) && w.corruptAdjacent(c) &&
			w.loseReplacement(c) && w.corruptPacked(c) && w.corruptTwoNodes(c) && w.misplaceEntry(c) {
			w.checkFiles()
		}
	},
	"snapshots":      (*runner).raceSnapshots,
	"first-group":    (*runner).createFirstGroup,
	readModelsDrill:  (*runner).drillReadModels,
	"overload":       (*runner).overloadNodes,
	"term-won-twice": (*runner).winTermTwice,
	"divergence":     (*runner).divergeReplica,
	"lost-majority": func(w *runner, c *world.Client) {
		if w.IsSpread() && w.loseMajority(c) && w.checkFiles() {
			w.Archive.Check()
		}
	},
}

// drillOnce runs the drill that the knob Drill names.
func (w *runner) drillOnce() {
	if w.BeyondRepair {
		return
	}
	c := w.AddClient(w.AnyMachine().Index)
	if w.replaceCorrupt(c) && w.endRetention(c) && w.drillGroups() && w.AwaitStart() {
		singleDrills[w.Knobs.Drill](w, c)
	}
}
