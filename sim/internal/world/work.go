package world

import (
	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/internal/base/flow"
	"sierradb/node/feed"
	"sierradb/node/gateway"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// The work of each turn of a replica is counted, and bounded in every run (rule S31). While World.WorkCosts is set, it
// also takes virtual time, by which the replica's next turn is late. Each actor has a processor of its own.

// turnWork is what the replica that runs now has done in its turn.
type turnWork struct {
	step        uint64 // of the scheduler
	requests    int    // lookups that it has taken
	reads       int
	waits       int // of those, the reads that may wait for the disk
	applied     int // events
	appliedLast int // of those, the events of the last entry
}

const (
	// turnReadsMax bounds the reads of files in one turn, beside one for each lookup for a condition.
	turnReadsMax = 4096
	// turnLookupsMax bounds the lookups for conditions in one turn.
	turnLookupsMax = 6144
	// lookupsEachEvent is how many of those take as long as an event.
	lookupsEachEvent = 4
)

// presentTurn returns the account of the turn, or nil if no replica is in a step.
func (w *World) presentTurn() *turnWork {
	if _, inStep := w.Sched.InStep(); !inStep || w.Sched.Running().Role != actor.Replica {
		return nil
	}
	return w.turnOfStep()
}

func (w *World) turnOfStep() *turnWork {
	if w.turn.step != w.Sched.Steps() {
		w.turn = turnWork{step: w.Sched.Steps()}
	}
	return &w.turn
}

// noteRead counts a file operation if it is a read of a replica.
func (m *Machine) noteRead(op vfs.Op) {
	if t := m.World.presentTurn(); t != nil && op.Kind == vfs.OpRead {
		t.reads++
		if !op.NoWait {
			t.waits++
		}
	}
}

// noteApplied counts the events of an entry that a running replica applies at the end of its turn. In a Step, entries
// are applied only by a replica that is being opened, which nobody waits for yet.
func (w *World) noteApplied(f *fact.Applied) {
	t := w.presentTurn()
	if kind, _ := w.Sched.InStep(); t != nil && kind == 0 && segment.EntryKind(f.Kind) == segment.Transaction {
		t.appliedLast = segment.CountEvents(f.Index, f.Data)
		t.applied += t.appliedLast
	}
}

// noteRequest counts an event that a gateway has taken.
func (w *World) noteRequest(ev *actor.Event) {
	if ev.Kind == feed.FetchRequest && w.WorkCosts {
		w.Fetches++
	}
	if ev.Kind == replica.LookupRequest {
		w.turnOfStep().requests++
	}
}

// turnEnded checks the turn of an actor, and lets it take its time.
func (w *World) turnEnded(p *sched.Process, id actor.ID) {
	if g, ok := p.Actor(id).(*gateway.Gateway); ok {
		w.machineOf(p).noteBacklog(id, g.Queue())
	}
	r := ReplicaAt(p, id)
	if r == nil {
		return
	}
	t, evaluated := w.turnOfStep(), r.LastTurn()
	w.Violate(w.checkTurn(id, t, evaluated))
	w.Violate(w.machineOf(p).checkInvariants(id, r))
	if w.WorkCosts {
		events := t.requests + evaluated.Events + evaluated.Lookups/lookupsEachEvent + t.applied
		p.Occupy(id, actor.Instant(events)*w.Knobs.EventCost+actor.Instant(t.waits)*w.Knobs.ReadCost)
	}
}

// checkTurn checks the bounds. A transaction is never split, so the last one of a turn may end beyond them.
func (w *World) checkTurn(id actor.ID, t *turnWork, evaluated replica.Evaluated) *model.Violation {
	if t.reads+t.applied+evaluated.Events+evaluated.StepStreams == 0 {
		return nil
	}
	w.Checked("S31 bounded turn")
	readsMax := turnReadsMax + evaluated.Lookups
	w.Peak("reads in a turn of a replica, % of their bound", uint64(t.reads), uint64(readsMax))
	eventsMax := flow.TurnWork / max(w.Knobs.EventWork, 1)
	for _, bound := range [...]struct {
		what    string
		n, most int
	}{
		{"reads", t.reads, readsMax},
		{"lookups for conditions", evaluated.Lookups, turnLookupsMax},
		{"streams in one step of a lookup", evaluated.StepStreams, replica.StepStreamsMax},
		{"evaluated events", evaluated.Events, eventsMax + evaluated.LastEvents},
		{"applied events", t.applied, eventsMax + t.appliedLast},
	} {
		if bound.n > bound.most {
			return model.Violated("S31 bounded turn", "%s has %d %s in one turn, expected at most %d",
				id, bound.n, bound.what, bound.most)
		}
	}
	return nil
}
