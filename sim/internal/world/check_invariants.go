package world

import (
	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
)

// checkInvariants lets a replica and its log check their own fields at the end of a turn. A miscount or a stale sum
// may need a rare fault before a client sees it, and shows here in the turn that has caused it.
func (m *Machine) checkInvariants(id actor.ID, r *replica.Replica) *model.Violation {
	m.World.Checked("invariants")
	broken := r.Broken()
	if log := m.Served(int(id.N)); broken == "" && log != nil {
		broken = log.Broken()
	}
	if broken == "" {
		return nil
	}
	return model.Violated("invariants", "%s of node %d: %s", id, m.Index, broken)
}
