package sim

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
)

// When the faults of a cluster are over, it must go on by itself: each node takes appends to all
// buckets, though nobody has restarted it (rule D8). Only where a disk still hangs, or a bucket has
// halted or is damaged, an operator restarts the node first.

// goOn demands that. It returns false when the run is over.
func (w *World) goOn() bool {
	for _, m := range w.members {
		if m.process.Alive() && (m.stalledUntil > w.sched.Now() || m.isHurt() || slices.Contains(m.isHalted, true)) {
			m.restart(1)
		}
	}
	if w.isSpread() && !w.settle() || !w.awaitStart() {
		return false
	}
	w.runUntil(w.sched.Now()+serveMax, w.clientsDone)
	w.pass(2 * actor.Second) // what clients left in queues is done
	for _, m := range w.members {
		if m.isHurt() {
			continue
		}
		i := m.index
		c := w.addClient(i)
		c.queue = c.gen.appendToEachBucket(fmt.Sprintf("on-%d-", i))
		if !w.runClient(c, "D8 liveness",
			fmt.Sprintf("node %d does not take an append to each bucket, though all faults are over", i)) {
			return false
		}
	}
	w.counters.Add("clusters that went on", 1)
	return true
}
