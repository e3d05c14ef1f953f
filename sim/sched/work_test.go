package sched

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/task"
)

// addWorker adds an actor that starts some work, and returns the events in which that has ended.
func addWorker(p *Process, work ...func() error) *[]actor.Event {
	ends := new([]actor.Event)
	p.Add(actor.ID{Role: actor.Archiver}, &toy{step: func(env *actor.Env, ev *actor.Event) {
		if ev.Kind != actor.Start {
			*ends = append(*ends, *ev)
			return
		}
		for i, w := range work {
			env.Out.Barriers = append(env.Out.Barriers, actor.Barrier{Token: uint64(i), Work: w})
		}
	}})
	return ends
}

func never() bool { return false }

func TestWork_InterleavesInVirtualTime(t *testing.T) {
	s, o, p := setup(1, Knobs{})
	var times []actor.Instant
	failure := errors.New("refused")
	waitTwice := func(d actor.Instant, err error) func() error {
		return func() error {
			for range 2 {
				s.Wait(d)
				times = append(times, s.Now())
			}
			return err
		}
	}
	ends := addWorker(p, waitTwice(30, failure), waitTwice(20, nil))
	s.Run(actor.Second, never)
	if want := []actor.Instant{20, 30, 40, 60}; !slices.Equal(times, want) {
		t.Errorf("the work goes on at %v, expected %v", times, want)
	}
	if e := *ends; len(e) != 2 || e[0].Token != 1 || e[0].Err != nil || e[1].Err != failure || o.done != 0 {
		t.Errorf("the actor hears %+v, after %d syncs", e, o.done)
	}
}

func TestWork_StandsStillWithItsProcess(t *testing.T) {
	s, _, p := setup(1, Knobs{})
	var resumedAt actor.Instant
	addWorker(p, func() error {
		s.Wait(20)
		resumedAt = s.Now()
		return nil
	})
	s.At(10, func() { p.Pause(500) })
	s.Run(actor.Second, never)
	if resumedAt != 500 {
		t.Errorf("the work goes on at %d, and its process at 500", resumedAt)
	}
}

func TestWork_EndsWithItsProcess(t *testing.T) {
	for name, end := range map[string]func(*Sched, *Process){
		"a kill":             func(_ *Sched, p *Process) { p.End() },
		"the end of the run": func(s *Sched, _ *Process) { s.Close() },
	} {
		s, o, p := setup(1, Knobs{})
		isUnwound := false
		addWorker(p, func() error {
			defer func() { isUnwound = true }()
			s.Wait(20)
			t.Errorf("the work goes on after %s", name)
			return nil
		})
		s.Run(10, never)
		end(s, p)
		if !isUnwound || len(o.panicked) > 0 {
			t.Errorf("after %s the work is unwound: %v; panics: %q", name, isUnwound, o.panicked)
		}
	}
}

func TestWork_CrashEndsTheProcessAndItsOtherWork(t *testing.T) {
	s, o, p := setup(1, Knobs{})
	ends := addWorker(p, func() error {
		s.Wait(10)
		panic(&Crash{Why: "in a read"})
	}, func() error {
		s.Wait(20)
		t.Error("the other work goes on")
		return nil
	})
	env := &p.order[0].env
	s.Run(actor.Second, never)
	if p.Alive() || len(o.crashed) != 1 || len(*ends) > 0 || task.Count(env) > 0 {
		t.Errorf("alive: %v; crashes: %v; the actor hears %+v; %d coroutines are left", p.Alive(), o.crashed, *ends,
			task.Count(env))
	}
}
