package router

import (
	"cmp"
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// markList is hooks that note the marked states.
type markList struct {
	actor.NoHooks
	names []string
}

func (m *markList) Sometimes(name string) { m.names = append(m.names, name) }

// TestDeleting_Refused: the error of a deletion that a bucket has refused, and the marked states by which the simulator
// knows its cause.
func TestDeleting_Refused(t *testing.T) {
	f := func(buckets, refusing int, refusal, want error, marks ...string) {
		t.Helper()
		hooks := &markList{}
		env := &actor.Env{Hooks: hooks, Rand: actor.NewRand(1)}
		r := New(&Options{Buckets: buckets, Format: func() segment.StoreFormat { return segment.FormatNewest }})
		r.Query(env, upgradeQuery())
		env.Out.Tells[refusing].Ev.Body.(*event.Append).Err = refusal
		var q *event.Query
		for _, tell := range env.Out.Tells {
			tell.Ev.Body.(*event.Append).Assigned = make([]event.Assigned, 1)
			_, done := r.Deliver(env, &actor.Event{Kind: event.AppendReply, Body: tell.Ev.Body})
			q = cmp.Or(q, done)
		}
		if !errors.Is(q.Err, want) || !slices.Equal(hooks.names, marks) {
			t.Errorf("%v from bucket %d: %v with the marks %q, want %v with %q", refusal, refusing, q.Err, hooks.names,
				want, marks)
		}
	}
	f(1, 0, event.ErrBusy, event.ErrBusy)
	for refusing := range 3 {
		f(3, refusing, event.ErrBusy, event.ErrTimeout, "router: record in only some buckets")
	}
}

func upgradeQuery() *event.Query {
	return &event.Query{Selection: event.Selection{Kind: event.Delete}, Deletion: &event.Deletion{Kind: event.RaiseFormat}}
}
