package replica

import (
	"math"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// How a leader gives ticks to transactions (contract D13). It does so in a store of format 5, which every node of the
// cluster reads. A replica raises its store before it writes an entry with a tick, so every later leader goes on.
// The first tag raises an older store, so ticks begin with it.

// assignTick returns the tick of the next transaction, or 0 if it gets none. That is the one it came with, unless the
// log has passed it. An own event repeats the last tick: no reader merges those, and a higher tick could push the next
// append of a pipeline behind its successor in another bucket.
func (r *Replica) assignTick(env *actor.Env, t *event.Transaction) int64 {
	if !r.log.Upgraded() && r.commitTimes.tick == 0 && !t.HasTags() {
		return 0
	}
	last := max(r.commitTimes.tick, r.log.LastTick())
	if event.IsOwn(t.Partition, r.o.Partitions) {
		return last
	}
	return max(min(last, math.MaxInt64-1)+1, tickOf(env, t))
}

// tickOf returns the tick that a transaction came with. One that came without gets it now, and keeps it.
func tickOf(env *actor.Env, t *event.Transaction) int64 {
	if t.Tick == 0 {
		t.Tick = env.NextTick()
	}
	return t.Tick
}
