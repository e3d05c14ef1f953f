// Package task lets an actor write "ask, wait, go on" as one function.
//
// A task runs only inside a call of [Task.Resume], while the caller waits. So it is a part of its actor's step, and as
// deterministic as that step. A function that may wait takes a *Task. The actor takes other events during the wait, so
// the function must check its assumptions afterwards.
//
// A task costs microseconds and a stack, so appends, scans and deliveries use none.
package task

import (
	"fmt"
	"runtime"
	"runtime/debug"
)

// Bytes is what a task counts for in the memory limit. Most of it is the stack.
const Bytes = 16 << 10

// Task is a function that can pause.
//
// It has a goroutine of its own, and a channel passes control between that and the actor. The coroutines of iter.Pull
// switch faster. But Go ends the process if a coroutine moves to or from a goroutine that is locked to its thread, and
// a program that embeds the store may step an actor on such a goroutine. The race detector also frees no memory for a
// coroutine that has ended.
type Task struct {
	run       func(*Task)
	turn      chan struct{} // passes control to the task, and back
	state     state
	isStopped bool
	failure   func() // repeats the task's panic or runtime.Goexit in the caller of Resume

	set   *Set // may be nil
	index int  // in set.tasks
}

type state uint8

const (
	fresh state = iota
	running
	paused
	ended
)

// New returns a task that begins at its first Resume. A paused task is never collected as garbage, so the caller must
// run it to its end, stop it, or [Add] it to an actor.
func New(run func(*Task)) *Task { return &Task{run: run, turn: make(chan struct{})} }

// Resume runs the task until it pauses or ends, and reports whether it has ended, now or earlier. If the task panics,
// Resume panics with a [*Panic].
func (t *Task) Resume() (hasEnded bool) {
	switch t.state {
	case fresh:
		t.state = running
		go t.main()
	case paused:
		t.state = running
		t.turn <- struct{}{}
	case running:
		panic("task: Resume of a task that is running")
	case ended:
		return true
	}
	<-t.turn
	if t.failure != nil {
		t.failure()
	}
	return t.state == ended
}

func (t *Task) main() {
	hasReturned := false
	defer func() {
		if p := recover(); p != nil {
			value, inner := Cause(p)
			wrapped := &Panic{Value: value, Stack: append(inner, debug.Stack()...)}
			t.failure = func() { panic(wrapped) }
		} else if !hasReturned && !t.isStopped {
			t.failure = runtime.Goexit
		}
		t.end()
		t.turn <- struct{}{}
	}()
	t.run(t)
	hasReturned = true
}

// Pause returns at the next Resume. Only the task itself may call it. If the task is stopped, Pause does not return.
func (t *Task) Pause() {
	if t.state != running {
		panic("task: Pause outside of the task")
	}
	if !t.isStopped {
		t.state = paused
		t.turn <- struct{}{}
		<-t.turn
	}
	if t.isStopped {
		runtime.Goexit() // unlike a panic, the task can't recover from it
	}
}

// Stop ends the task: only its deferred calls still run. A task that is running, because it has led to this call, ends
// at its next Pause. Stop does nothing to a task that has ended.
func (t *Task) Stop() {
	t.isStopped = true
	t.leaveSet()
	switch t.state {
	case fresh:
		t.end()
	case paused:
		t.Resume()
	}
}

// IsStopped reports whether Stop was called.
func (t *Task) IsStopped() bool { return t.isStopped }

func (t *Task) end() {
	t.state, t.run = ended, nil
	t.leaveSet()
}

// Panic is a panic that has left a task.
type Panic struct {
	Value any
	Stack []byte // of the task, where it panicked
}

// Error is what the runtime prints if the panic ends the process.
func (p *Panic) Error() string { return fmt.Sprintf("%v\n\nin a task: %s", p.Value, p.Stack) }

// Cause returns the original value of a recovered panic, and the stack of the task if the panic has left one.
func Cause(recovered any) (value any, stack []byte) {
	if p, ok := recovered.(*Panic); ok {
		return p.Value, p.Stack
	}
	return recovered, nil
}
