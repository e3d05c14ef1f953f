package checker

import (
	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/internal/base/flow"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// Turns counts the work of each turn of a replica, and bounds it ("S31 bounded turn"). It also lets the replica check
// its own fields ("invariants").
type Turns struct {
	*Run
	turn turnWork
}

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
func (ck *Turns) presentTurn() *turnWork {
	if _, inStep := ck.Sched.InStep(); !inStep || ck.Sched.Running().Role != actor.Replica {
		return nil
	}
	return ck.turnOfStep()
}

func (ck *Turns) turnOfStep() *turnWork {
	if ck.turn.step != ck.Sched.Steps() {
		ck.turn = turnWork{step: ck.Sched.Steps()}
	}
	return &ck.turn
}

// NoteRead counts a file operation if it is a read of a replica.
func (ck *Turns) NoteRead(op vfs.Op) {
	if t := ck.presentTurn(); t != nil && op.Kind == vfs.OpRead {
		t.reads++
		if !op.NoWait {
			t.waits++
		}
	}
}

// NoteApplied counts the events of an entry that a running replica applies at the end of its turn. In a Step, entries
// are applied only by a replica that is being opened, which nobody waits for yet.
func (ck *Turns) NoteApplied(f *fact.Applied) {
	t := ck.presentTurn()
	if kind, _ := ck.Sched.InStep(); t != nil && kind == 0 && segment.EntryKind(f.Kind) == segment.Transaction {
		t.appliedLast = segment.CountEvents(f.Index, f.Data)
		t.applied += t.appliedLast
	}
}

// NoteRequest counts an event that a gateway has taken.
func (ck *Turns) NoteRequest(ev *actor.Event) {
	if ev.Kind == replica.LookupRequest {
		ck.turnOfStep().requests++
	}
}

// Cost returns how long the turn that ends now takes, if the knobs EventCost and ReadCost apply.
func (ck *Turns) Cost(evaluated replica.Evaluated) actor.Instant {
	t := ck.turnOfStep()
	events := t.requests + evaluated.Events + evaluated.Lookups/lookupsEachEvent + t.applied
	return actor.Instant(events)*ck.Knobs.EventCost + actor.Instant(t.waits)*ck.Knobs.ReadCost
}

// CheckTurn checks the bounds. A transaction is never split, so the last one of a turn may end beyond them.
func (ck *Turns) CheckTurn(id actor.ID, evaluated replica.Evaluated) *model.Violation {
	t := ck.turnOfStep()
	if t.reads+t.applied+evaluated.Events+evaluated.StepStreams == 0 {
		return nil
	}
	ck.Checked("S31 bounded turn")
	readsMax := turnReadsMax + evaluated.Lookups
	ck.Peak("reads in a turn of a replica, % of their bound", uint64(t.reads), uint64(readsMax))
	eventsMax := flow.TurnWork / max(ck.Knobs.EventWork, 1)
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

// CheckInvariants lets a replica and its log check their own fields at the end of a turn. A miscount or a stale sum
// may need a rare fault before a client sees it, and shows here in the turn that has caused it.
func (ck *Turns) CheckInvariants(m *Machine, id actor.ID, r *replica.Replica) *model.Violation {
	ck.Checked("invariants")
	broken := r.Broken()
	if log := m.Served(int(id.N)); broken == "" && log != nil {
		broken = log.Broken()
	}
	if broken == "" {
		return nil
	}
	return model.Violated("invariants", "%s of node %d: %s", id, m.Index, broken)
}
