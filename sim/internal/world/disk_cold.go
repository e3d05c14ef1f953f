package world

import (
	"strings"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/index"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// The stores of a run are far smaller than any page cache. So chance decides which reads are cold, also for bytes that
// were read a moment ago. In every run, the reads of lookups and fetches are checked against rule S32.

// coldDisk is what a machine knows of the reads that must not wait, or hold up others.
type coldDisk struct {
	tried map[fileOffset]bool // the blocks of sorted files that somebody has tried to read without waiting

	step           uint64 // of the scheduler, in which a replica has last read for a lookup or a fetch
	attempt        uint64 // of that replica
	spent          int    // the weight of such reads in that step
	spentByAttempt int

	lockedUntil map[string]actor.Instant // by file: see checkFileLock
}

type fileOffset struct {
	name   string
	offset int64
}

// flushesMax is how often a gateway may end a turn of its replica in one of its own.
const flushesMax = 3

// isCold decides whether a read is refused because it would wait for the disk.
func (m *Machine) isCold(op vfs.Op) bool {
	w := m.World
	oneIn := w.Knobs.ColdOneIn
	mayBeCold := oneIn > 0 && !w.Healed && w.Plan.Mode != "calm"
	isCold := op.NoWait && (w.IsAllCold || mayBeCold && m.Rand.Chance(1, oneIn))
	if isCold {
		w.Counters.Add("cold reads", 1)
	}
	if op.Kind == vfs.OpRead && (strings.HasSuffix(op.Name, index.Ext) || strings.HasSuffix(op.Name, deletion.TableExt)) {
		w.Violate(m.checkLookupRead(op, isCold))
	}
	return isCold
}

// checkLookupRead checks a read of a sorted file, if a replica makes it for a lookup or a fetch.
func (m *Machine) checkLookupRead(op vfs.Op, isCold bool) *model.Violation {
	s, d := m.World.Sched, &m.cold
	if _, inStep := s.InStep(); !inStep {
		return nil
	}
	r := ReplicaAt(m.Process, s.Running())
	if r == nil || r.Attempt() == 0 {
		return nil
	}
	m.World.Checked("S32 lookups")
	block := fileOffset{op.Name, op.Offset}
	if !op.NoWait && !d.tried[block] {
		return model.Violated("S32 lookups", "%s of node %d waits for %v in a lookup", s.Running(), m.Index, op)
	}
	if d.tried == nil {
		d.tried = make(map[fileOffset]bool)
	}
	d.tried[block] = true
	if d.step != s.Steps() {
		d.step, d.spent = s.Steps(), 0
	}
	if d.attempt != r.Attempt() {
		d.attempt, d.spentByAttempt = r.Attempt(), 0
	}
	weight := 1
	if isCold {
		weight = replica.ColdReadWeight
	}
	// A lookup that has begun is not interrupted, so the last one of a turn may end beyond the budget.
	weight = min(weight, replica.ColdReadWeight-d.spentByAttempt)
	d.spentByAttempt += weight
	d.spent += weight
	if most := flushesMax * (replica.TurnLookupReads + replica.ColdReadWeight); d.spent > most {
		return model.Violated("S32 lookups", "the lookups of one turn of %s of node %d count for %d reads, expected at "+
			"most %d", s.Running(), m.Index, d.spent, most)
	}
	return nil
}

// loadTime returns how long the disk takes for the reads of a load.
func (w *World) loadTime(p *sched.Process, _ actor.ID) actor.Instant {
	return actor.Instant(w.machineOf(p).Rand.Uint64n(uint64(w.Knobs.LoadMax) + 1))
}
