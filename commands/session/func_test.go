package session

import (
	"io"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/task"
)

// funcOf returns the module X, whose argument is a stream.
func funcOf(run func(*commands.Steps, *event.Selection) error) commands.Module {
	spec := commands.Spec{Name: "X", Flags: commands.Write, Right: commands.NeedsLogin,
		Errors: commands.StoreErrors(commands.NotFound)}
	return commands.Func(spec, func(a *commands.Args) func(*commands.Steps) error {
		var stream event.Selection
		a.StreamKey(&stream)
		return func(s *commands.Steps) error { return run(s, &stream) }
	})
}

// countAndAppend appends an event, and replies with the number of earlier ones.
func countAndAppend(s *commands.Steps, stream *event.Selection) (err error) {
	t, count := appendOf(stream.Stream.ID).Transaction, 0
	if t.Events[0].Expected, err = s.Fold(stream, func(*event.Event) { count++ }); err != nil {
		return err
	}
	s.Int(int64(count))
	_, err = s.Append(t)
	return err
}

func (h *harness) wantTasks(want int) {
	h.T.Helper()
	if got := task.Count(&h.Env); got != want || h.s.tasks != want {
		h.T.Errorf("the session has %d tasks and counts %d, want %d", got, h.s.tasks, want)
	}
}

func TestFunc_Pipeline(t *testing.T) {
	h := withModule(t, funcOf(countAndAppend))
	h.Input(sessiontest.Lines("X a\nX\nX a b\nX a\nX b\nPING"))
	h.wantTasks(tasksMax)
	h.Settle()
	h.wantStarted("query a", "append a", "query a", "append a", "query b", "append b")
	h.wantFrames(":2", "-SYNTAX", "-SYNTAX", ":3", ":0", "+PONG")
	h.wantTasks(0)
}

func TestFunc_EndsWithARefusal(t *testing.T) {
	set := commands.Builtin()
	set.Add(funcOf(func(s *commands.Steps, stream *event.Selection) error {
		_ = countAndAppend(s, stream)
		return countAndAppend(s, stream)
	}))
	h := guarded(t, set, sessiontest.UsersOf(t, "writer # write=*"))
	h.Input(sessiontest.Lines("AUTH writer pw\nX a"))
	h.wantFrames("+OK", "-NOPERM")
	h.wantStarted()
	h.wantTasks(0)
}

func TestFunc_EndsWithItsConnection(t *testing.T) {
	f := func(end func(*harness)) {
		t.Helper()
		unwound := 0
		h := withModule(t, funcOf(func(s *commands.Steps, stream *event.Selection) error {
			defer func() {
				unwound++
				panic("this must not end the process")
			}()
			return countAndAppend(s, stream)
		}))
		h.Input(sessiontest.Lines("X a\nX a"))
		end(h)
		h.wantStarted("query a")
		if unwound != 2 || len(h.Faults) != 2 {
			t.Errorf("%d of 2 functions have ended, and %d panics are reported", unwound, len(h.Faults))
		}
	}
	f(func(h *harness) { task.StopAll(&h.Env) })
	f(func(h *harness) {
		h.Step(actor.Event{Kind: actor.Closed, Err: io.ErrClosedPipe})
		h.Settle()
	})
}

func TestFunc_Misuse(t *testing.T) {
	f := func(want string, run func(*commands.Steps, *event.Selection) error) {
		t.Helper()
		h := withModule(t, funcOf(run))
		if got := h.Do("X", "a"); !strings.Contains(got, want) || h.Closed {
			t.Errorf("the reply is %q, and closed is %t; want %q on an open connection", got, h.Closed, want)
		}
		h.wantTasks(0)
	}
	f("gave no reply", func(*commands.Steps, *event.Selection) error { return nil })
	f("-ERR the module X failed: EOF", func(*commands.Steps, *event.Selection) error { return io.EOF })
	f("-DBOPFAILED the module X failed after its append", func(s *commands.Steps, stream *event.Selection) error {
		_ = countAndAppend(s, stream)
		return commands.Errorf(commands.NotFound, "this code would say that nothing was stored")
	})
	f("ended its goroutine", func(s *commands.Steps, stream *event.Selection) error {
		_, _ = s.Fold(stream, nil)
		runtime.Goexit()
		return nil
	})
	f("a write must be the last", func(s *commands.Steps, stream *event.Selection) error {
		_ = countAndAppend(s, stream)
		return countAndAppend(s, stream)
	})
	f("more than 64 requests", func(s *commands.Steps, _ *event.Selection) error {
		for {
			_ = s.Query(scanOf("a", sessiontest.Discard{}), nil)
		}
	})
	f("outside of Run and Done", func(s *commands.Steps, stream *event.Selection) error {
		_, err := s.Fold(stream, func(*event.Event) { _ = countAndAppend(s, stream) })
		return err
	})
}

// stackHooks keeps the stack that a node would log.
type stackHooks struct {
	actor.NoHooks
	stack string
}

func (h *stackHooks) Observe(observed any) {
	if _, is := observed.(*fact.ModuleFault); is {
		h.stack = string(debug.Stack())
	}
}

func panicAfterWrite(s *commands.Steps, stream *event.Selection) error {
	_ = countAndAppend(s, stream)
	panic("broken")
}

func TestFunc_PanicKeepsItsStack(t *testing.T) {
	h, hooks := withModule(t, funcOf(panicAfterWrite)), new(stackHooks)
	h.Env.Hooks = hooks
	got := h.Do("X", "a")
	if !strings.HasPrefix(got, "-DBOPFAILED") || !h.Closed || !strings.Contains(hooks.stack, "panicAfterWrite") {
		t.Errorf("the reply is %q, closed is %t, and the stack is:\n%s", got, h.Closed, hooks.stack)
	}
	h.wantTasks(0)
}
