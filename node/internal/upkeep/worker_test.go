package upkeep

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/job"
	"sierradb/internal/base/task"
)

func TestWorker_AbandonsJobsWithTheirTasks(t *testing.T) {
	f := func(kind actor.Kind, want ...job.Purpose) {
		t.Helper()
		w, env := new(Worker), &actor.Env{Hooks: actor.NoHooks{}}
		var abandoned []job.Purpose
		var work countedWork
		tickAll := func() {
			for token := range w.lastToken {
				w.Step(env, &actor.Event{Kind: actor.Tick, Token: token + 1})
			}
		}
		for _, purpose := range []job.Purpose{job.Indexing, job.Compaction, job.Scrub, job.Transfer} {
			j := work.job(t, purpose)
			j.Abandon = func() { abandoned = append(abandoned, purpose) }
			w.Step(env, &actor.Event{Kind: JobRequest, Body: j})
		}
		tickAll()
		w.Step(env, &actor.Event{Kind: kind, Body: func() error { return nil }})
		work.steps = 0
		tickAll()
		if left := 4 - len(want); !slices.Equal(abandoned, want) || task.Count(env) != left || work.steps != left {
			t.Errorf("event %d abandons %v, want %v; %d tasks are left, and %d jobs go on",
				kind, abandoned, want, task.Count(env), work.steps)
		}
	}
	f(CancelTransfer, job.Transfer)
	f(Discard, job.Indexing, job.Compaction, job.Scrub)
	f(actor.Stop, job.Indexing, job.Compaction, job.Scrub, job.Transfer)
}

func TestWorker_PausesAfterStepsThatDelayAppends(t *testing.T) {
	const ms = actor.Millisecond
	f := func(delaysAppends bool, step, turn, want actor.Instant) {
		t.Helper()
		w, env := new(Worker), &actor.Env{Hooks: actor.NoHooks{}, Now: 1000 * actor.Second}
		j := new(countedWork).job(t, job.Scrub)
		j.DelaysAppends = delaysAppends
		w.Step(env, &actor.Event{Kind: JobRequest, Body: j})
		env.Now += 7 * actor.Second // the wait for a turn is no part of a step
		w.Step(env, &actor.Event{Kind: actor.Tick, Token: w.lastToken})
		env.Now += step
		w.Step(env, &actor.Event{Kind: turnReply, Token: uint64(turn), Body: w.lastToken})
		if got := env.Out.Timers[0].After; got != want {
			t.Errorf("after a step of %d ms, the pause is %d ms, want %d", step/ms, got/ms, want/ms)
		}
	}
	f(true, 2000*ms, 0, 18_000*ms)
	f(true, 2*ms, 100*ms, 100*ms)
	f(true, 3_600_000*ms, 0, 60_000*ms)
	f(false, 2000*ms, 0, 0)
}

// The pacer lets one bucket scrub at a time. If that wait caused a pause, each bucket would wait ten times as long as
// the one before.
func TestWorker_NoPauseBeforeTheFirstStep(t *testing.T) {
	w, env := new(Worker), &actor.Env{Hooks: actor.NoHooks{}, Now: 1000 * actor.Second}
	j := new(countedWork).job(t, job.Scrub)
	j.DelaysAppends = true
	w.Step(env, &actor.Event{Kind: JobRequest, Body: j})
	env.Now += 7 * actor.Second
	w.Step(env, &actor.Event{Kind: turnReply, Token: uint64(actor.Millisecond), Body: w.lastToken})
	if got := env.Out.Timers[0].After; got != actor.Millisecond {
		t.Errorf("the first step comes %d ms after its turn was granted, want 1", got/actor.Millisecond)
	}
}
