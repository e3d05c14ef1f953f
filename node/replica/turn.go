package replica

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/flow"
)

// A turn evaluates and applies a bounded number of events, and leaves the rest to the next one. So heartbeats, votes
// and reads wait for one turn at most, however long the queue or the log's unapplied end is (rule S31).

// turnLookups limits the lookups of all conditions in one turn.
const turnLookups = 4096

// turn is the account of the present turn, in the units of package flow.
type turn struct {
	evaluatedWork, appliedWork int
	evaluated                  Evaluated
	// onlyApplies lets a busy leader catch up. Followers go by their own logs, so nothing else would slow them down.
	onlyApplies bool
}

// Evaluated says what a leader has evaluated in one turn. It is meant for checks.
type Evaluated struct {
	Events     int
	LastEvents int // of those, the events of the last transaction
	Lookups    int // for conditions

	StepStreams int // the most streams that one step of a reader's lookup has taken
}

// Flush ends a turn: everything that its events asked for is proposed, written and answered together.
func (r *Replica) Flush(env *actor.Env) {
	wasFull := r.turn.evaluatedWork+r.turn.appliedWork >= flow.TurnWork
	r.turn = turn{onlyApplies: wasFull && len(r.disk.applies) > 0}
	r.disk.applyReads = 0
	r.FlushAgain(env)
}

func (r *Replica) countEvaluated(t *event.Transaction) {
	r.turn.evaluatedWork += r.o.Scale.WorkOf(t)
	r.turn.evaluated.Events += len(t.Events)
	r.turn.evaluated.LastEvents = len(t.Events)
}

// mayEvaluateMore says whether the turn has room for another append.
func (r *Replica) mayEvaluateMore() bool {
	return !r.turn.onlyApplies && r.turn.evaluatedWork < flow.TurnWork && r.turn.evaluated.Lookups < turnLookups
}

func (r *Replica) countApplied(e segment.Entry) {
	if e.Kind == segment.Transaction {
		r.turn.appliedWork += r.o.Scale.Work(segment.CountEvents(e.Index, e.Data), len(e.Data))
	}
}

// mayApplyMore says whether the turn has room for another entry.
func (r *Replica) mayApplyMore() bool {
	return r.turn.appliedWork < flow.TurnWork && r.disk.applyReads < turnApplyReads
}

// LastTurn returns what the turn has evaluated that has just ended.
func (r *Replica) LastTurn() Evaluated { return r.turn.evaluated }
