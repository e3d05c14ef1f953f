package world

import (
	"sierradb/core/actor"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// moveFaults counts the steps of the moves of replicas. Each step makes clients busy, and some are hit by a fault.
type moveFaults struct {
	*checker.Run
	w *World

	steps    int // of moves, since faults began
	inMove   map[int]*plan.Fault
	replicas int // that were begun since then
	starving map[int]*plan.Fault
	stirred  int // requests that each client was given for them
}

// stepOfMove is called when a node has done something for a move.
func (mf *moveFaults) stepOfMove(m *Machine) {
	w := mf.w
	w.SettledAt = 0
	if !w.Begun || w.Healed {
		return
	}
	if mf.Plan.Mode == "calm" {
		mf.Checked("S28 planned")
	}
	const burst = 10
	if mf.Plan.Script == nil && mf.stirred < 3*mf.Knobs.Requests && w.Clients[1].ToMake == 0 {
		mf.stirred += burst
		for _, c := range w.Clients[:mf.Knobs.Clients] {
			c.ToMake = max(c.ToMake, burst)
			c.Wake(actor.Instant(c.Rand.Intn(100)) * actor.Millisecond)
		}
	}
	mf.steps++
	if f, life := mf.inMove[mf.steps], m.Process.Life; f != nil {
		mf.Sched.After(Choose(m.Rand, 0, actor.Millisecond, 20*actor.Millisecond), func() {
			switch {
			case w.Healed || w.Over() || m.Process.Life != life || !m.Process.Alive():
			case f.Kind == plan.PowerInMove:
				m.CutPower(f, "in a move")
			default:
				w.recorder.faultStruck(f)
				w.Links.breakLink(&plan.Fault{Kind: plan.Isolate, Node: m.Index, For: f.For})
			}
		})
	}
}

// starveReplica is called when a node begins a replica.
func (mf *moveFaults) starveReplica(m *Machine) {
	w := mf.w
	if !w.Begun || w.Healed {
		return
	}
	mf.replicas++
	f := mf.starving[mf.replicas]
	if f == nil {
		return
	}
	until := mf.Sched.Now() + f.For
	w.recorder.faultStruck(f)
	m.Logf("it gets no entries for %s", model.Seconds(f.For))
	w.rivalsUntil = max(w.rivalsUntil, until)
	for _, o := range w.Machines {
		w.Net.CutBulk(o.Index, m.Index, until)
	}
	if f.Drop {
		w.Links.breakLink(&plan.Fault{Kind: plan.Isolate, Node: m.Index, For: f.For})
	}
}
