package runner

import (
	"slices"
	"testing"

	"sierradb/core/actor"
)

func TestTellAll_KeepsOrderAndWakesOnce(t *testing.T) {
	r := &Runner{workers: make(map[workerKey]*worker)}
	session := func(n uint32) actor.ID { return actor.ID{Role: actor.Session, N: n} }
	for n := range uint32(2) { // nobody runs them, so their mail stays
		r.workers[keyOf(session(n))] = &worker{runner: r, wake: make(chan struct{}, 8)}
	}
	var tells []actor.Tell
	for token, n := range []uint32{0, 0, 0, 1, 2, 2, 0, 1, 1} { // session 2 does not exist
		tells = append(tells, actor.Tell{To: session(n), Ev: actor.Event{Token: uint64(token)}})
	}
	sender := &worker{runner: r, env: actor.Env{Self: actor.ID{Role: actor.Replica}}}
	sender.tellAll(tells)
	for n, tokens := range [][]uint64{{0, 1, 2, 6}, {3, 7, 8}} {
		var want []actor.Event
		for _, token := range tokens {
			want = append(want, actor.Event{From: sender.env.Self, Token: token})
		}
		w := r.workers[keyOf(session(uint32(n)))]
		if !slices.Equal(w.mailbox, want) || len(w.wake) != 1 {
			t.Errorf("session %d was woken %d times for %v, want once for %v", n, len(w.wake), w.mailbox, want)
		}
	}
}
