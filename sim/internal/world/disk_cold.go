package world

import (
	"sierradb/core/actor"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// The stores of a run are far smaller than any page cache. So chance decides which reads are cold, also for bytes that
// were read a moment ago. In every run, the reads of lookups and fetches are checked against rule S32.

// isCold decides whether a read is refused because it would wait for the disk.
func (fi *FaultInjector) isCold(op vfs.Op) bool {
	w := fi.m.World
	oneIn := fi.Knobs.ColdOneIn
	mayBeCold := oneIn > 0 && !w.Healed && fi.Plan.Mode != "calm"
	isCold := op.NoWait && (w.IsAllCold || mayBeCold && fi.m.Rand.Chance(1, oneIn))
	if isCold {
		fi.Counters.Add("cold reads", 1)
	}
	return isCold
}

// loadTime returns how long the disk takes for the reads of a load.
func (w *World) loadTime(p *sched.Process, _ actor.ID) actor.Instant {
	return actor.Instant(w.machineOf(p).Rand.Uint64n(uint64(w.Knobs.LoadMax) + 1))
}

// workTime returns how long one of the syncs takes that a replica or a planner has deferred.
func (w *World) workTime(p *sched.Process, id actor.ID) actor.Instant {
	if id.Role == actor.Archiver {
		return 0
	}
	m := w.machineOf(p)
	after := m.Faults.syncTime(false)
	if !w.Healed {
		m.syncEndsAt = max(m.syncEndsAt, w.Sched.Now()+after)
	}
	return after
}
