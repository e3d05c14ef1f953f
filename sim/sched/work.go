package sched

import (
	"sierradb/core/actor"
	"sierradb/internal/base/task"
)

// The work of a barrier is sequential code that waits. It runs as a task, so only one of them or the scheduler runs at
// any time, and each wait is an entry of the queue.

// coroutine is work that has begun, or is about to.
type coroutine struct {
	*task.Task
	owner *hostedActor  // nil: it belongs to no process
	wait  actor.Instant // how long its present pause lasts
	done  func()
}

// Go runs work beside all processes. The work may call [Sched.Wait].
func (s *Sched) Go(work func()) { s.startCoroutine(nil, work, func() {}) }

// startWork runs the work of a barrier, and then tells the actor.
func (s *Sched) startWork(a *hostedActor, work func() error, token uint64, asked actor.Instant) {
	var err error
	waitForDisk := func() {
		if s.o.WorkTime == nil {
			return
		}
		if d := s.o.WorkTime(a.process, a.id); d > 0 {
			s.Wait(d)
		}
	}
	s.startCoroutine(a, func() {
		waitForDisk()
		err = work()
		waitForDisk()
	}, func() {
		a.arrive(actor.Event{Kind: actor.BarrierDone, Token: token, Err: err}, asked)
	})
}

// startLoad makes the cold reads of an actor, and then tells the actor.
func (s *Sched) startLoad(a *hostedActor, l actor.Load) {
	asked := s.now
	s.startCoroutine(a, func() {
		if s.o.LoadTime != nil {
			s.Wait(s.o.LoadTime(a.process, a.id))
		}
		l.Attempt.Load()
	}, func() {
		a.arrive(actor.Event{Kind: actor.Loaded, Body: l.Body}, asked)
	})
}

func (s *Sched) startCoroutine(owner *hostedActor, work, done func()) {
	c := &coroutine{Task: task.New(func(*task.Task) { work() }), owner: owner, done: done}
	if owner != nil {
		task.Add(&owner.env, c.Task)
	} else {
		task.Add(&s.tasks, c.Task)
	}
	s.After(s.delay(s.o.Knobs.TurnMax), func() { s.resume(c) })
}

// Wait lets virtual time pass for the work that calls it. It does not return if the process ends meanwhile.
func (s *Sched) Wait(d actor.Instant) {
	s.working.wait = d
	s.working.Pause()
}

// resume runs a coroutine until it waits or ends.
func (s *Sched) resume(c *coroutine) {
	a := c.owner
	switch {
	case a != nil && a.gone:
		return
	case a != nil && a.process.pausedUntil > s.now:
		s.At(min(a.process.pausedUntil, s.now+actor.Second), func() { s.resume(c) }) // a pause may be ended early
		return
	}
	waits := false
	step := func() { waits = !c.Resume() }
	s.working = c
	defer func() { s.working = nil }()
	if a == nil {
		step()
	} else if !s.guard(a.process, a.id, step) {
		return
	}
	if waits {
		s.After(c.wait, func() { s.resume(c) })
		return
	}
	c.done()
}

// Close ends all work and all tasks that still wait, each of which holds a goroutine. Nothing may run afterwards.
func (s *Sched) Close() {
	task.StopAll(&s.tasks)
	for _, p := range s.processes {
		for _, a := range p.order {
			task.StopAll(&a.env)
		}
	}
}
