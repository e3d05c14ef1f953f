package sched

import (
	"iter"
	"slices"

	"sierradb/core/actor"
	"sierradb/internal/base/task"
)

// The work of a barrier is sequential code that waits. It runs as a coroutine, so only one of them or the scheduler
// runs at any time, and each wait is an entry of the queue.

// coroutine is work that has begun, or is about to.
type coroutine struct {
	owner *hostedActor // nil: it belongs to no process
	next  func() (actor.Instant, bool)
	stop  func()
	yield func(actor.Instant) bool
	done  func()
	stack []byte // of its panic
}

// ended is the panic that unwinds a coroutine whose process is gone.
type ended struct{}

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
	c := &coroutine{owner: owner, done: done}
	c.next, c.stop = iter.Pull(func(yield func(actor.Instant) bool) {
		c.yield = yield
		defer s.unwind(c)
		work()
	})
	s.coroutines = append(s.coroutines, c)
	s.After(s.delay(s.o.Knobs.TurnMax), func() { s.resume(c) })
}

// unwind ends the panic of a coroutine that was stopped. Any other panic goes on in the scheduler, which has another
// stack.
func (s *Sched) unwind(c *coroutine) {
	p := recover()
	if p == nil || p == (ended{}) {
		return
	}
	if _, isCrash := p.(*Crash); !isCrash && s.o.Stack != nil {
		c.stack = s.o.Stack()
	}
	panic(p)
}

// Wait lets virtual time pass for the work that calls it. It does not return if the process ends meanwhile.
func (s *Sched) Wait(d actor.Instant) {
	if !s.working.yield(d) {
		panic(ended{})
	}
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
	var wait actor.Instant
	waits := false
	step := func() { wait, waits = c.next() }
	s.working = c
	defer func() { s.working = nil }()
	if a == nil {
		step()
	} else if !s.guard(a.process, a.id, step) {
		return
	}
	if waits {
		s.After(wait, func() { s.resume(c) })
		return
	}
	s.coroutines = slices.DeleteFunc(s.coroutines, func(o *coroutine) bool { return o == c })
	c.done()
}

// stopWork ends the coroutines of an actor.
func (s *Sched) stopWork(a *hostedActor) {
	s.coroutines = slices.DeleteFunc(s.coroutines, func(c *coroutine) bool {
		if c.owner == a {
			c.stop()
		}
		return c.owner == a
	})
}

// Close ends all work and all tasks that still wait, each of which holds a goroutine. Nothing may run afterwards.
func (s *Sched) Close() {
	for _, c := range s.coroutines {
		c.stop()
	}
	s.coroutines = nil
	for _, p := range s.processes {
		for _, a := range p.order {
			task.StopAll(&a.env)
		}
	}
}
