package router

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
)

// dryRunWith returns the result of a dry run whose first lookup gets an answer at a time. Each step has another Env, as
// it may with a program's own host.
func dryRunWith(answer *replica.Lookup, now actor.Instant) *event.Query {
	q := &event.Query{Deletion: &event.Deletion{Kind: event.TryRule, Rule: event.Rule{MaxLength: 1}}}
	r, env := New(&Options{Buckets: 1}), &actor.Env{Hooks: actor.NoHooks{}}
	await.Go(env, func(k *await.Task) {
		q.Err = r.tryRule(k, &deleting{Query: q})
		r.completed = q
	})
	l := env.Out.Tells[0].Ev.Body.(*replica.Lookup)
	answer.Owner = l.Owner
	*l = *answer
	return r.deliver(&actor.Env{Now: now, Hooks: actor.NoHooks{}}, &actor.Event{Kind: replica.LookupReply, Body: l})
}

func TestDryRun_StopsAtItsTimeLimit(t *testing.T) {
	l := &replica.Lookup{Streams: []event.StreamEnd{{Stream: event.StreamKey{ID: "s"}, Last: 3}}}
	l.Limit, l.Next = 1, []uint64{3}
	q := dryRunWith(l, dryRunTime)
	if q == nil || q.Err != nil || q.Deletion.DryRun.Complete || q.Deletion.DryRun.Events != 3 {
		t.Errorf("the answer is %+v", q)
	}
}

func TestDryRun_IsIncompleteBesideCorruption(t *testing.T) {
	for _, isWhole := range []bool{true, false} {
		l := &replica.Lookup{Found: isWhole, Selection: event.Selection{Limit: 1}}
		q := dryRunWith(l, 0)
		if q.Deletion.DryRun.Complete != isWhole {
			t.Errorf("the log is whole: %t, and the answer is %+v", isWhole, q.Deletion.DryRun)
		}
	}
}

func TestDryRun_AsksForAsManyStreamsAsTheBucketCanCount(t *testing.T) {
	r, env := New(&Options{Buckets: 1}), &actor.Env{Hooks: actor.NoHooks{}}
	q := &event.Query{Deletion: &event.Deletion{Kind: event.TryRule, Rule: event.Rule{MaxLength: 1}}}
	await.Go(env, func(k *await.Task) { q.Err = r.tryRule(k, &deleting{Query: q}) })
	asked := func() *replica.Lookup { return env.Out.Tells[len(env.Out.Tells)-1].Ev.Body.(*replica.Lookup) }
	answer := func(streams int, endedEarly uint64) {
		l := asked()
		l.Streams, l.Next, l.Last = make([]event.StreamEnd, streams), make([]uint64, streams), endedEarly
		r.deliver(env, &actor.Event{Kind: replica.LookupReply, Body: l})
	}
	answer(7, 1)
	afterShort := asked().Limit
	answer(7, 0)
	afterFull := asked().Limit
	answer(0, 0)
	if afterShort != 7 || afterFull != 14 {
		t.Errorf("it asks for %d streams after a short answer, and for %d after a full one", afterShort, afterFull)
	}
}

func TestDryRun_GoesOnBehindAnAnswerThatHasEndedEarly(t *testing.T) {
	for last, isDone := range []bool{true, false} {
		l := &replica.Lookup{Streams: []event.StreamEnd{{Stream: event.StreamKey{ID: "s"}}}, Last: uint64(last)}
		l.Limit, l.Next = 2, []uint64{0}
		if q := dryRunWith(l, 0); (q != nil) != isDone {
			t.Errorf("the lookup has ended early: %t, and the answer is %+v", !isDone, q)
		}
	}
}

func TestDryRun_KeepsTheMomentOfEachBucket(t *testing.T) {
	r, env := New(&Options{Buckets: 2}), &actor.Env{Hooks: actor.NoHooks{}}
	q := &event.Query{Deletion: &event.Deletion{Kind: event.TryRule, Rule: event.Rule{MaxLength: 1}}}
	await.Go(env, func(k *await.Task) { q.Err = r.tryRule(k, &deleting{Query: q}) })
	asked := func() *replica.Lookup { return env.Out.Tells[len(env.Out.Tells)-1].Ev.Body.(*replica.Lookup) }
	for _, step := range []struct{ endedEarly, want uint64 }{{1, 77}, {0, 0}} {
		l, n := asked(), step.endedEarly // an answer without streams ends its bucket
		l.Streams, l.Next, l.Last, l.First = make([]event.StreamEnd, n), make([]uint64, n), n, 77
		r.deliver(env, &actor.Event{Kind: replica.LookupReply, Body: l})
		if got := asked().From; got != step.want {
			t.Errorf("the next lookup is for the moment %d, want %d", got, step.want)
		}
	}
}
