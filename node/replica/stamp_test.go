package replica

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// An event without a stamp would pass for old, and let all before it expire.
func TestStamp_GoesOnIfDamageHidesTheOwnEvents(t *testing.T) {
	n := newTestCluster(t).nodes[0]
	env, txn := &actor.Env{Rand: actor.NewRand(1), Wall: 2000}, &appendTo("s", event.Expected{}).Transaction
	n.replica.batch.time = Time{Earliest: env.Wall, Latest: env.Wall}
	n.log.hole = event.ErrDamaged
	if got := n.replica.stamp(env, txn).Stored; got != 0 {
		t.Errorf("a log without stamps gets the stamp %d", got)
	}
	n.log.stored = 1000
	if got := n.replica.stamp(env, txn).Stored; got != env.Wall {
		t.Errorf("the stamp is %d, want %d", got, env.Wall)
	}
}
