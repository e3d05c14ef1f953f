package router

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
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
	f := func(appended int, refusal, want error, marks ...string) {
		t.Helper()
		hooks := &markList{}
		env := &actor.Env{Hooks: hooks}
		d := &deleting{Query: &event.Query{}, unanswered: 1, appended: appended}
		d.recorded(env, &event.Append{Err: refusal})
		if q := d.ifDone(env); !errors.Is(q.Err, want) || !slices.Equal(hooks.names, marks) {
			t.Errorf("%v after %d records: %v with the marks %q, want %v with %q", refusal, appended, q.Err, hooks.names,
				want, marks)
		}
	}
	f(0, event.ErrBusy, event.ErrBusy)
	f(1, event.ErrBusy, event.ErrTimeout, "router: record in only some buckets")
	f(0, event.ErrInvalid, event.ErrUnavailable, "router: older node refuses a deletion")
}
