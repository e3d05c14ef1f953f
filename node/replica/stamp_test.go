package replica

import (
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/mutants"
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

// Without a hold record, the event would get the time before the stop, and expire at ECLUSTER ACCEPT-CLOCK.
func TestHold_DamageRefusesAppendsInDoubt(t *testing.T) {
	if err := appendBesideDamage(t, day/2); err != nil {
		t.Errorf("with a trusted clock: %v", err)
	}
	if err := appendBesideDamage(t, 40*day); !errors.Is(err, event.ErrUnavailable) {
		t.Errorf("after a long stop: %v", err)
	}
}

func TestHold_DamageShowsBug(t *testing.T) {
	if mutants.Plant(t, "unheld-beside-damage"); appendBesideDamage(t, 40*day) != nil {
		t.Error("the planted bug is not found")
	}
}

// appendBesideDamage appends after a stop of some milliseconds, in which the bucket's own partition was damaged.
func appendBesideDamage(t *testing.T, stop int64) error {
	b := newClockBench(t)
	b.start(today + stop)
	b.r.log = ownHole{b.r.log}
	return b.do(appendTo("s", event.Expected{}))
}

type ownHole struct{ Log }

func (ownHole) Hole(p event.PartitionID) (error, bool) {
	if p == 4 {
		return event.ErrDamaged, true
	}
	return nil, false
}
