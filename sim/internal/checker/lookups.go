package checker

import (
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/index"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// Lookups checks that the lookups and fetches of a replica do not wait for the disk, and that their reads in one turn
// are bounded ("S32 lookups").
type Lookups struct {
	*Run
	m *Machine

	tried map[fileOffset]bool // the blocks of sorted files that somebody has tried to read without waiting

	step           uint64 // of the scheduler, in which a replica has last read for a lookup or a fetch
	attempt        uint64 // of that replica
	spent          int    // the weight of such reads in that step
	spentByAttempt int
}

// NewLookups returns the checker for a machine.
func NewLookups(r *Run, m *Machine) *Lookups {
	return &Lookups{Run: r, m: m, tried: make(map[fileOffset]bool)}
}

type fileOffset struct {
	name   string
	offset int64
}

// flushesMax is how often a gateway may end a turn of its replica in one of its own.
const flushesMax = 3

// CheckLookupRead checks an operation if it is a read of a sorted file, which a replica makes for a lookup or a fetch.
func (ck *Lookups) CheckLookupRead(op vfs.Op, isCold bool) *model.Violation {
	isSorted := strings.HasSuffix(op.Name, index.Ext) || strings.HasSuffix(op.Name, deletion.TableExt)
	if op.Kind != vfs.OpRead || !isSorted {
		return nil
	}
	s := ck.Sched
	if _, inStep := s.InStep(); !inStep {
		return nil
	}
	r := ReplicaAt(ck.m.Process, s.Running())
	if r == nil || r.Attempt() == 0 {
		return nil
	}
	ck.Checked("S32 lookups")
	block := fileOffset{op.Name, op.Offset}
	if !op.NoWait && !ck.tried[block] {
		return model.Violated("S32 lookups", "%s of node %d waits for %v in a lookup", s.Running(), ck.m.Index, op)
	}
	ck.tried[block] = true
	if ck.step != s.Steps() {
		ck.step, ck.spent = s.Steps(), 0
	}
	if ck.attempt != r.Attempt() {
		ck.attempt, ck.spentByAttempt = r.Attempt(), 0
	}
	weight := 1
	if isCold {
		weight = replica.ColdReadWeight
	}
	// A lookup that has begun is not interrupted, so the last one of a turn may end beyond the budget.
	weight = min(weight, replica.ColdReadWeight-ck.spentByAttempt)
	ck.spentByAttempt += weight
	ck.spent += weight
	if most := flushesMax * (replica.TurnLookupReads + replica.ColdReadWeight); ck.spent > most {
		return model.Violated("S32 lookups", "the lookups of one turn of %s of node %d count for %d reads, expected at "+
			"most %d", s.Running(), ck.m.Index, ck.spent, most)
	}
	return nil
}
