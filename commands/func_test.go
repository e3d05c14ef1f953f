package commands

import (
	"io"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/task"
)

// funcOf returns the module X, whose argument is a stream.
func funcOf(run func(*Steps, *event.Selection) error) Module {
	spec := Spec{Name: "X", Flags: Write, Right: NeedsLogin, Errors: StoreErrors(NotFound)}
	return Func(spec, func(a *Args) func(*Steps) error {
		var stream event.Selection
		a.StreamKey(&stream)
		return func(s *Steps) error { return run(s, &stream) }
	})
}

// countAndAppend appends an event, and replies with the number of earlier ones.
func countAndAppend(s *Steps, stream *event.Selection) (err error) {
	t, count := appendOf(stream.Stream.ID).Transaction, 0
	if t.Events[0].Expected, err = s.Fold(stream, func(*event.Event) { count++ }); err != nil {
		return err
	}
	s.Int(int64(count))
	_, err = s.Append(t)
	return err
}

func (h *harness) wantTasks(want int) {
	h.t.Helper()
	if got := task.Count(&h.env); got != want || h.s.tasks != want {
		h.t.Errorf("the session has %d tasks and counts %d, want %d", got, h.s.tasks, want)
	}
}

func TestFunc_Pipeline(t *testing.T) {
	h := withModule(t, funcOf(countAndAppend))
	h.input(lines("X a\nX\nX a b\nX a\nX b\nPING"))
	h.wantTasks(tasksMax)
	h.settle()
	h.wantStarted("query a", "append a", "query a", "append a", "query b", "append b")
	h.wantFrames(":2", "-SYNTAX", "-SYNTAX", ":3", ":0", "+PONG")
	h.wantTasks(0)
}

func TestFunc_EndsWithARefusal(t *testing.T) {
	set := Builtin()
	set.Add(funcOf(func(s *Steps, stream *event.Selection) error {
		_ = countAndAppend(s, stream)
		return countAndAppend(s, stream)
	}))
	h := guarded(t, set, usersOf(t, "writer # write=*"))
	h.input(lines("AUTH writer pw\nX a"))
	h.wantFrames("+OK", "-NOPERM")
	h.wantStarted()
	h.wantTasks(0)
}

func TestFunc_EndsWithItsConnection(t *testing.T) {
	f := func(end func(*harness)) {
		t.Helper()
		unwound := 0
		h := withModule(t, funcOf(func(s *Steps, stream *event.Selection) error {
			defer func() {
				unwound++
				panic("this must not end the process")
			}()
			return countAndAppend(s, stream)
		}))
		h.input(lines("X a\nX a"))
		end(h)
		h.wantStarted("query a")
		if unwound != 2 || len(h.faults) != 2 {
			t.Errorf("%d of 2 functions have ended, and %d panics are reported", unwound, len(h.faults))
		}
	}
	f(func(h *harness) { task.StopAll(&h.env) })
	f(func(h *harness) {
		h.step(actor.Event{Kind: actor.Closed, Err: io.ErrClosedPipe})
		h.settle()
	})
}

func TestFunc_Misuse(t *testing.T) {
	f := func(want string, run func(*Steps, *event.Selection) error) {
		t.Helper()
		h := withModule(t, funcOf(run))
		if got := h.do("X", "a"); !strings.Contains(got, want) || h.closed {
			t.Errorf("the reply is %q, and closed is %t; want %q on an open connection", got, h.closed, want)
		}
		h.wantTasks(0)
	}
	f("gave no reply", func(*Steps, *event.Selection) error { return nil })
	f("-ERR the module X failed: EOF", func(*Steps, *event.Selection) error { return io.EOF })
	f("-DBOPFAILED the module X failed after its append", func(s *Steps, stream *event.Selection) error {
		_ = countAndAppend(s, stream)
		return Errorf(NotFound, "this code would say that nothing was stored")
	})
	f("ended its goroutine", func(s *Steps, stream *event.Selection) error {
		_, _ = s.Fold(stream, nil)
		runtime.Goexit()
		return nil
	})
	f("a write must be the last", func(s *Steps, stream *event.Selection) error {
		_ = countAndAppend(s, stream)
		return countAndAppend(s, stream)
	})
	f("more than 64 requests", func(s *Steps, _ *event.Selection) error {
		for {
			_ = s.Query(scanOf("a", discard{}), nil)
		}
	})
	f("outside of Run and Done", func(s *Steps, stream *event.Selection) error {
		_, err := s.Fold(stream, func(*event.Event) { _ = countAndAppend(s, stream) })
		return err
	})
}

// stackHooks keeps the stack that a node would log.
type stackHooks struct {
	actor.NoHooks
	stack string
}

func (h *stackHooks) Observe(fact any) {
	if _, is := fact.(*ModuleFault); is {
		h.stack = string(debug.Stack())
	}
}

func panicAfterWrite(s *Steps, stream *event.Selection) error {
	_ = countAndAppend(s, stream)
	panic("broken")
}

func TestFunc_PanicKeepsItsStack(t *testing.T) {
	h, hooks := withModule(t, funcOf(panicAfterWrite)), new(stackHooks)
	h.env.Hooks = hooks
	got := h.do("X", "a")
	if !strings.HasPrefix(got, "-DBOPFAILED") || !h.closed || !strings.Contains(hooks.stack, "panicAfterWrite") {
		t.Errorf("the reply is %q, closed is %t, and the stack is:\n%s", got, h.closed, hooks.stack)
	}
	h.wantTasks(0)
}
