package reporter

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/node/wire"
)

type clockHooks struct {
	actor.NoHooks
	seen []fact.ClockOff
}

func (h *clockHooks) Observe(observed any) {
	if f, ok := observed.(*fact.ClockOff); ok {
		h.seen = append(h.seen, *f)
	}
}

// TestReporter_Clock: the operator hears once that a clock is wrong, and once that it is right again.
func TestReporter_Clock(t *testing.T) {
	r, env := reporterOf(t, 3)
	hooks := new(clockHooks)
	env.Hooks, env.Wall = hooks, 1_760_000_000_000
	for i, ahead := range []int64{0, 4000, -18_000_000, -18_000_200, -18_000_000, -18_000_000, -1000} {
		env.Now += reportEvery
		m := wire.Report{Life: 1, Number: uint64(i + 1), ID: uuid.UUID{7}, Wall: env.Wall + ahead}
		r.Step(env, &actor.Event{Kind: actor.Received, Token: 1, Body: encoded(&m)})
	}
	if s := hooks.seen; len(s) != 2 || s[0] != (fact.ClockOff{Node: 1, Ahead: -18_000 * actor.Second}) || !s[1].Over {
		t.Errorf("the operator hears %+v", s)
	}
}

// TestReporter_ClockAfterPause: the reports that have waited for a paused node are no sign of a wrong clock.
func TestReporter_ClockAfterPause(t *testing.T) {
	r, env := reporterOf(t, 3)
	hooks := new(clockHooks)
	env.Hooks = hooks
	env.Wall = 1_760_000_000_000
	env.Now += 12 * actor.Second
	for i := range int64(13) {
		m := wire.Report{Life: 1, Number: uint64(i + 1), ID: uuid.UUID{7}, Wall: env.Wall + (i-12)*1000}
		r.Step(env, &actor.Event{Kind: actor.Received, Token: 1, Body: encoded(&m)})
		if ahead := r.cluster(env).Ahead(1); -ahead > status.ClockOffMax {
			t.Errorf("after report %d, ECLUSTER shows a difference of %d", i, ahead)
		}
	}
	if len(hooks.seen) > 0 {
		t.Errorf("the operator hears %+v", hooks.seen)
	}
}
