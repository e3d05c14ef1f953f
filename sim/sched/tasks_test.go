package sched

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/task"
)

func addTask(p *Process, n uint32, run func(*task.Task)) {
	p.Add(actor.ID{Role: actor.Session, N: n}, &toy{step: func(env *actor.Env, _ *actor.Event) { task.Go(env, run) }})
}

func TestTasks_EndWithTheirActor(t *testing.T) {
	for name, end := range map[string]func(*Sched, *Process){
		"a removal":          func(_ *Sched, p *Process) { p.Remove(actor.ID{Role: actor.Session, N: 1}) },
		"a kill":             func(_ *Sched, p *Process) { p.End() },
		"the end of the run": func(s *Sched, _ *Process) { s.Close() },
		"a crash in another task": func(s *Sched, p *Process) {
			addTask(p, 2, func(*task.Task) { panic(&Crash{Why: "in a read"}) })
			s.Run(actor.Second, never)
		},
	} {
		s, o, p := setup(1, Knobs{})
		isUnwound := false
		addTask(p, 1, func(k *task.Task) {
			defer func() { isUnwound = true }()
			k.Pause()
		})
		s.Run(10, never)
		end(s, p)
		if !isUnwound || len(o.panicked) > 0 {
			t.Errorf("after %s the task is unwound: %v; panics: %q", name, isUnwound, o.panicked)
		}
	}
}

func TestTasks_PanicHasTheirStack(t *testing.T) {
	s, o, p := setup(1, Knobs{})
	addTask(p, 1, func(*task.Task) { panic("broken") })
	s.Run(10, never)
	if len(o.panicked) != 1 || o.panicked[0] != "session-1: broken" || o.stacks <= len("stack") {
		t.Errorf("the panics are %q, with %d bytes of stacks", o.panicked, o.stacks)
	}
}
