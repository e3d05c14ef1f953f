package evaluation

import (
	"math"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// How a leader gives logical ticks to transactions, in the manner of a Lamport clock (contract D13).

// assignTick returns the logical tick of the next transaction. The transaction keeps the tick
// that it came with, unless the log has passed that tick. An event of the own partition repeats the last tick: no
// reader merges those events, and a higher tick could push the next append of a pipeline behind its successor in
// another bucket.
func (e *Evaluator) assignTick(env *actor.Env, t *event.Transaction) int64 {
	last := max(e.commitTimes.tick, e.log.LastTick())
	if event.IsOwn(t.Partition, e.o.Partitions) {
		e.replica.OwnEventProposed(env)
		return last
	}
	return max(min(last, math.MaxInt64-1)+1, TickOf(env, t))
}

// TickOf returns the logical tick that a transaction came with. A transaction without one gets a tick now, and keeps
// it.
func TickOf(env *actor.Env, t *event.Transaction) int64 {
	if t.Tick == 0 {
		t.Tick = env.NextTick()
	}
	return t.Tick
}
