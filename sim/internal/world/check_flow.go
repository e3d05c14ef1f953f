package world

import (
	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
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

// backlog is what is known of the appends that wait for their turn in a gateway.
type backlog struct {
	exists    bool            // at the end of the gateway's last turn
	decidedAt actor.Instant   // as the gateway has said then, by the clock of its process
	decisions []actor.Instant // when its bucket has decided an append while others waited
}

// noteBacklog looks at a gateway at the end of its turn.
func (m *Machine) noteBacklog(id actor.ID, q *flow.Queue) {
	if m.backlogs == nil {
		m.backlogs = make(map[actor.ID]*backlog)
	}
	b := m.backlogs[id]
	if b == nil {
		b = new(backlog)
		m.backlogs[id] = b
	}
	if at := q.DecidedAt(); at > 0 && at != b.decidedAt && (b.exists || !q.IsEmpty()) {
		b.decisions = append(b.decisions, m.World.Sched.Now())
	}
	b.exists = !q.IsEmpty()
	b.decidedAt = q.DecidedAt()
}

// waitForTurn returns for how long since t an append may have waited for its turn, which is no part of its timeout.
// That wait has ended when the bucket has decided nothing for longer than pauseMax.
func (m *Machine) waitForTurn(req *Request, t, pauseMax actor.Instant) actor.Instant {
	if req.Append == nil || len(m.backlogs) == 0 {
		return 0
	}
	end := t
	if b := m.backlogs[replica.ID(event.BucketID(m.World.Model.BucketOf(req.Append.Partition)))]; b != nil {
		for _, at := range b.decisions {
			if at > end && at-end <= pauseMax {
				end = at
			}
		}
	}
	return end - t
}
