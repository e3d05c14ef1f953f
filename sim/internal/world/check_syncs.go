package world

import (
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/node/replica"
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

// checkVoteIsDurable checks a vote against rule S6: each slot of raft.state has it, or a later term. Only corruption
// may have taken that from a slot.
func (m *Machine) checkVoteIsDurable(f *replica.VoteGiven) *model.Violation {
	m.World.Checked("D8 votes")
	file, _ := m.Disk.Durable(core.BucketDir(f.Bucket) + "/raft.state")
	for slot := range slices.Chunk(file, segment.SlotSize) {
		_, st, _ := segment.DecodeSlot(segment.Seed(m.Disk.Salt, f.Bucket, 0), slot)
		if (st.Term < f.Term || st.Term == f.Term && st.Vote != f.For) && !m.excusesState() {
			return model.Violated("D8 votes", "node %d sends its vote of term %d in bucket %d, and its disk has %+v",
				m.Index, f.Term, f.Bucket, st)
		}
	}
	return nil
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
