package world

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/sim/internal/model"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// A sync in a step takes no simulated time, so no check of latency would notice that a real one holds up the actor.

// mayBlock are the actors whose steps may wait for a sync, because no client waits for those steps.
var mayBlock = []actor.Role{actor.Founder, actor.Indexer, actor.Drainer}

// checkNoSyncInStep checks a file operation against rule S30.
func (m *Machine) checkNoSyncInStep(op vfs.Op) *model.Violation {
	s := m.World.Sched
	kind, inStep := s.InStep()
	if op.Kind != vfs.OpSync && op.Kind != vfs.OpSyncDir {
		return nil
	}
	m.World.Checked("S30 no sync in a step")
	if !inStep || kind == actor.Stop || slices.Contains(mayBlock, s.Running().Role) {
		return nil
	}
	return model.Violated("S30 no sync in a step", "%s of node %d waits for %v", s.Running(), m.Index, op)
}

// workTime returns how long one of the syncs takes that a replica or a planner has deferred.
func (w *World) workTime(p *sched.Process, id actor.ID) actor.Instant {
	if id.Role == actor.Archiver {
		return 0
	}
	m := w.machineOf(p)
	after := m.syncTime(false)
	if !w.Healed {
		m.syncEndsAt = max(m.syncEndsAt, w.Sched.Now()+after)
	}
	return after
}

// syncTime draws how long a sync takes in the present states of the machine. rolls says that it covers several
// segments.
func (m *Machine) syncTime(rolls bool) actor.Instant {
	w := m.World
	after := w.Knobs.SyncMin + actor.Instant(m.Rand.Uint64n(uint64(w.Knobs.SyncMax-w.Knobs.SyncMin)+1))
	usual := after
	if m.RollsSlowly && rolls {
		after += actor.Second
	}
	after += m.SyncsWait
	if m.slowDisk > 0 && !w.Healed {
		after *= m.slowFactor
	}
	if after > usual {
		m.StalledUntil = max(m.StalledUntil, w.Sched.Now()+after)
	}
	if m.SyncsHang {
		after += ForGood
	}
	return after
}
