package world

import (
	"sierradb/commands/session"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/internal/base/lending"
	"sierradb/node"
	"sierradb/node/gateway"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// FlowChecker checks that no work and no memory is counted once the requests have ended ("D7 flow", "D7 memory").
//
// The accounts of flow control return to zero (rule D7). A small leak delays nobody in a short run, but in a real
// server it grows until the bucket or the connection takes no append any more.
type FlowChecker struct {
	*checker.Run
	w *World
}

// checkOpenWork checks, after a step of a gateway, that it counts no work if neither of its sides has an append.
func (ck *FlowChecker) checkOpenWork(m *Machine, id actor.ID, g *gateway.Gateway) *model.Violation {
	work := g.Queue().OpenWork()
	if r := g.Replica(); work == 0 || r != nil && r.QueuedBytes() > 0 {
		return nil
	}
	if relayed, _ := g.Usage(); relayed > 0 {
		return nil
	}
	return model.Violated("D7 flow", "%s of node %d has no open append, and counts %d units of work", id, m.Index, work)
}

// DemandFlowSettled demands that all accounts become zero, once the faults are over and the clients are done.
func (ck *FlowChecker) DemandFlowSettled() {
	w := ck.w
	ck.Checked("D7 flow")
	deadline := ck.Sched.Now() + ServeMax
	for _, m := range w.Machines {
		w.RunUntil(deadline, func() bool { return ck.checkFlowSettled(m) == nil })
		if !w.Over() {
			w.Violate(ck.checkFlowSettled(m))
		}
	}
}

func (ck *FlowChecker) checkFlowSettled(m *Machine) *model.Violation {
	for b := range ck.Knobs.Buckets {
		g, ok := m.Process.Actor(replica.ID(event.BucketID(b))).(*gateway.Gateway)
		if !ok {
			continue
		}
		if q := g.Queue(); q.OpenWork() != 0 || !q.IsEmpty() {
			return model.Violated("D7 flow", "all clients are done, and bucket %d of node %d counts %d units of work; "+
				"appends wait: %t", b, m.Index, q.OpenWork(), !q.IsEmpty())
		}
	}
	var withCredits, withConditions int
	for id := range m.Conns { //det:ok a count
		s, ok := m.Process.Actor(id).(*session.Session)
		if !ok {
			continue
		}
		usage := s.Usage()
		if usage.Credits != 0 {
			withCredits++
		}
		if usage.Conditions != 0 {
			withConditions++
		}
	}
	if withCredits+withConditions > 0 {
		return model.Violated("D7 flow", "all clients are done; %d sessions of node %d have not got back exactly the "+
			"credits that they have spent, and %d count open conditions", withCredits, m.Index, withConditions)
	}
	return nil
}

// DemandMemoryReturned demands that nothing is lent soon after all connections have ended.
func (ck *FlowChecker) DemandMemoryReturned(deadline actor.Instant) {
	w := ck.w
	for _, m := range w.Machines {
		state := func() (s status.MemoryState) { // the node may restart meanwhile
			if b, ok := m.Process.Actor(lending.MemoryBudget).(*node.MemoryBudget); ok {
				s = b.State()
			}
			return s
		}
		ck.Checked("D7 memory")
		w.RunUntil(deadline, func() bool { return state().Lent == 0 && state().Waiting == 0 })
		if s := state(); w.Violation == nil && (s.Lent > 0 || s.Waiting > 0) {
			w.Violate(model.Violated("D7 memory", "all connections have ended, and %d bytes are lent by node %d, "+
				"%d sessions wait for memory", s.Lent, m.Index, s.Waiting))
		}
	}
}
