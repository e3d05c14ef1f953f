package router

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/node/internal/idle"
	"sierradb/node/replica"
)

// standingClock gives the same tick each time.
type standingClock int64

func (c standingClock) Next(actor.Instant) int64 { return int64(c) }
func (standingClock) Pass(int64)                 {}
func (standingClock) HasHeard() bool             { return true }
func (standingClock) PassedBy(uint32) int64      { return 0 }

func TestChecker_JoinsOnlyALaterReadIndex(t *testing.T) {
	k := NewChecker(1, idle.NewPoll(idle.NewTable(1), 0), new(placement.Current))
	env := &actor.Env{Clock: standingClock(10)}
	turn := func(ev actor.Event) (lookups int, answered []int64) {
		env.Out.Tells = nil
		k.Step(env, &ev)
		k.Flush(env)
		for _, tell := range env.Out.Tells {
			if s, isAnswer := tell.Ev.Body.(*sharedCheck); isAnswer {
				answered = append(answered, s.seen)
			} else {
				lookups++
			}
		}
		return lookups, answered
	}
	for _, seen := range []int64{5, 9, 10} { // the first one begins a read index at tick 10
		turn(actor.Event{Kind: checkRequest, Body: &sharedCheck{seen: seen, buckets: []event.BucketID{0}}})
	}
	reply := actor.Event{From: replica.ID(0), Kind: replica.LookupReply, Body: new(replica.Lookup)}
	if lookups, answered := turn(reply); lookups != 1 || len(answered) != 2 || answered[1] != 9 {
		t.Fatalf("the first read index answers the checks of the ticks %v, and %d more are asked for", answered, lookups)
	}
	if lookups, answered := turn(reply); lookups != 0 || len(answered) != 1 || answered[0] != 10 {
		t.Errorf("the second read index answers the checks of the ticks %v, and %d more are asked for", answered, lookups)
	}
}

// A page would otherwise wait for the timeout of another reader's check, and then for that of its own lookup.
func TestChecker_PollWaitsForNoReplica(t *testing.T) {
	k := NewChecker(1, idle.NewPoll(idle.NewTable(1), 0), new(placement.Current))
	env := &actor.Env{Clock: standingClock(10)}
	k.Step(env, &actor.Event{Kind: checkRequest, Body: &sharedCheck{seen: 5, buckets: []event.BucketID{0}}})
	k.Flush(env)
	env.Out.Tells = nil
	check := &sharedCheck{seen: 10, polls: make([]cursorPoll, 1)}
	k.Step(env, &actor.Event{Kind: checkRequest, Body: check})
	if len(env.Out.Tells) != 1 || env.Out.Tells[0].Ev.Body != check || check.polls[0].index.IsKnown() {
		t.Errorf("the checker tells %v, want the check back without a read index", env.Out.Tells)
	}
}
