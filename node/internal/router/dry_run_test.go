package router

import (
	"errors"
	"fmt"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

func newDryRun() *dryRun {
	q := &event.Query{Deletion: &event.Deletion{Kind: event.TryRule, Rule: event.Rule{MaxLength: 1}}}
	return &dryRun{deleting: &deleting{Query: q}, deadline: dryRunTime}
}

func TestDryRun_StopsAtItsTimeLimit(t *testing.T) {
	l := &replica.Lookup{Streams: []event.StreamEnd{{Stream: event.StreamKey{ID: "s"}, Last: 3}}}
	l.Limit, l.Next = 1, []uint64{3}
	env := &actor.Env{Now: dryRunTime, Hooks: actor.NoHooks{}}
	q := newDryRun().lookedUp(&Router{o: &Options{Buckets: 1}}, env, l)
	if q == nil || q.Err != nil || q.Deletion.DryRun.Complete || q.Deletion.DryRun.Events != 3 {
		t.Errorf("the answer is %+v", q)
	}
}

func TestDryRun_OnAnOlderNode(t *testing.T) {
	l := &replica.Lookup{Err: fmt.Errorf("%w: unknown kind of query 254", event.ErrInvalid)}
	q := newDryRun().lookedUp(&Router{o: &Options{Buckets: 1}}, new(actor.Env), l)
	if !errors.Is(q.Err, event.ErrUnavailable) {
		t.Errorf("the error is %v", q.Err)
	}
}

func TestDryRun_IsIncompleteBesideCorruption(t *testing.T) {
	for _, isWhole := range []bool{true, false} {
		l := &replica.Lookup{Found: isWhole, Selection: event.Selection{Limit: 1}}
		q := newDryRun().lookedUp(&Router{o: &Options{Buckets: 1}}, new(actor.Env), l)
		if q.Deletion.DryRun.Complete != isWhole {
			t.Errorf("the log is whole: %t, and the answer is %+v", isWhole, q.Deletion.DryRun)
		}
	}
}
