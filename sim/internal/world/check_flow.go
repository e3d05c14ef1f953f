package world

import (
	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/gateway"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
)

// The accounts of flow control return to zero (rule D7). A small leak delays nobody in a short run, but in a real
// server it grows until the bucket or the connection takes no append any more.

// checkOpenWork checks, after a step of a gateway, that it counts no work if neither of its sides has an append.
func (m *Machine) checkOpenWork(id actor.ID, g *gateway.Gateway) *model.Violation {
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
func (w *World) DemandFlowSettled() {
	w.Checked("D7 flow")
	deadline := w.Sched.Now() + ServeMax
	for _, m := range w.Machines {
		w.RunUntil(deadline, func() bool { return m.checkFlowSettled() == nil })
		if !w.Over() {
			w.Violate(m.checkFlowSettled())
		}
	}
}

func (m *Machine) checkFlowSettled() *model.Violation {
	for b := range m.World.Knobs.Buckets {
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
		s, ok := m.Process.Actor(id).(*commands.Session)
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
