package router

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

func TestAppend_NoAllocation(t *testing.T) {
	r := New(&Options{Buckets: 4, Partitions: 32})
	env := &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}
	a := &event.Append{Transaction: event.Transaction{Events: []event.NewEvent{{Stream: "order-9", Name: "Placed"}}}}
	answer := &actor.Event{Kind: event.AppendReply, Body: a}
	allocations := testing.AllocsPerRun(100, func() {
		r.Append(env, a)
		env.Out.Reset()
		if done, _ := r.Deliver(env, answer); done != a {
			t.Fatal("the answer does not complete the append")
		}
	})
	if allocations > 0 {
		t.Errorf("an append and its answer allocate %.0f times, want 0", allocations)
	}
}
