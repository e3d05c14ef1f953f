package session

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/event"
	"sierradb/core/route"
)

func scanOf(stream string, sink event.Sink) *event.Query {
	return &event.Query{Sink: sink, Selection: event.Selection{
		Kind: event.ScanStream, Stream: event.StreamKey{Key: route.HomeOf(stream), ID: stream},
		To: math.MaxUint64, Limit: math.MaxInt,
	}}
}

func appendOf(stream string) *event.Append {
	events := []event.NewEvent{{Stream: stream, Name: "Made"}}
	return &event.Append{Transaction: event.Transaction{Key: route.HomeOf(stream), Events: events}}
}

// withModule returns a connection that has the module, to a store with two events in the stream a.
func withModule(t *testing.T, m commands.Module) *harness {
	set := commands.Builtin()
	set.Add(m)
	h := newHarness(t, set, sessiontest.NewStore(), commands.Options{})
	h.Do("EMAPPEND", "{a}", "a", "First", "a", "Second")
	h.Store.Started = nil
	return h
}

func TestGuard_Misuse(t *testing.T) {
	read := func(c *commands.Call) { c.Query(scanOf("a", sessiontest.Discard{})) }
	write := func(c *commands.Call) { c.Append(appendOf("a")) }
	f := func(flags commands.Flags, run, done func(*commands.Call), requests int, want string) {
		t.Helper()
		h := withModule(t, sessiontest.Scripted("X", flags, run, done))
		h.Input(sessiontest.Lines("X\nPING"))
		h.Settle()
		h.wantFrames(want, "+PONG")
		if len(h.Store.Started) != requests || h.Closed || len(h.Faults) != 1 {
			t.Errorf("%s: the store got %q; closed: %v; faults: %v", want, h.Store.Started, h.Closed, h.Faults)
		}
	}
	f(0, read, write, 1, "-ERR the module X started a request in Done, which needs the flag Sequential")
	f(commands.Sequential, func(c *commands.Call) { read(c); write(c) }, nil, 0,
		"-ERR the module X started two requests at once")
	f(commands.Sequential, read, read, commands.RequestsMax, "-ERR the module X started more than 64 requests")
	f(commands.Sequential, write, read, 1, "-DBOPFAILED the module X started a request after a write")
	f(commands.Sequential, func(c *commands.Call) {
		c.Query(scanOf("a", sinkFunc(func(*event.Event) bool { write(c); return true })))
	}, nil, 1, "-ERR the module X started a request outside of Run and Done")
	f(0, func(c *commands.Call) { c.Fail(errNoAuth); write(c) }, nil, 0,
		"-ERR the module X started a request and also replied")
	f(0, func(c *commands.Call) { c.Append(nil) }, nil, 0, "-ERR the module X passed nil to Append or Query")
	f(0, func(c *commands.Call) { c.Fail(nil) }, nil, 0, "-ERR the module X passed nil to Fail")
	f(0, func(c *commands.Call) { c.Query(scanOf("a", nil)) }, nil, 0,
		"-ERR the module X started a query that has no Sink")
	f(0, func(c *commands.Call) { c.Query(new(event.Query)) }, nil, 0,
		"-ERR the module X started a query that has no valid Kind")
	f(0, func(c *commands.Call) {
		q := scanOf("a", sessiontest.Discard{})
		q.Reverse, q.Filter = true, &event.Filter{Prefix: "a"} // the store would ignore it, and rights go by it
		c.Query(q)
	}, nil, 0, "-ERR the module X started a query that has a Filter")
	f(0, func(c *commands.Call) { c.Array(2); c.OK() }, nil, 0, "-ERR the module X built an incomplete reply")
	f(0, write, func(c *commands.Call) { c.OK(); c.OK() }, 1, "-DBOPFAILED the module X built more than one reply")
}

func TestGuard_RequestIsCopied(t *testing.T) {
	var q *event.Query
	h := withModule(t, sessiontest.Scripted("X", 0, func(c *commands.Call) {
		q = scanOf("a", sinkFunc(func(*event.Event) bool { *q = event.Query{}; return true }))
		c.Query(q)
	}, func(c *commands.Call) { c.Bool(q.Found) }))
	h.WantBegin("X", ":1")
}

// panicker panics in one of its methods.
type panicker struct{ in string }

func (p *panicker) at(method string) {
	if p.in == method {
		panic("in " + method)
	}
}

func (p *panicker) Parse(*commands.Args) error { p.at("Parse"); return nil }
func (p *panicker) Run(c *commands.Call)       { p.at("Run"); c.Array(2); c.Query(scanOf("a", p)) }
func (p *panicker) Event(*event.Event) bool    { p.at("Event"); return true }
func (p *panicker) Done(*commands.Call)        { p.at("Done") }

func panicsIn(method string) commands.Module {
	return commands.Module{Spec: commands.Spec{Name: "X"}, New: func() commands.Command {
		p := &panicker{method}
		p.at("New")
		return p
	}}
}

func TestGuard_PanicEndsConnection(t *testing.T) {
	f := func(method string, later ...string) {
		t.Helper()
		h := withModule(t, panicsIn(method))
		h.Input(sessiontest.Lines("EAPPEND b Made\nX\nEREAD c FROM 0 BLOCK 0"))
		h.Settle()
		h.wantFrames(append([]string{"*12", "-ERR the module X panicked: in " + method}, later...)...)
		if !h.Closed || h.Aborted || len(h.Faults) != 1 || !h.Faults[0].Panicked {
			t.Errorf("%s: closed: %v; aborted: %v; faults: %v", method, h.Closed, h.Aborted, h.Faults)
		}
	}
	f("New")
	f("Parse")
	f("Run")
	f("Event", "*") // a command that has begun is answered, and waits no longer
	f("Done", "*")
}

func TestGuard_PanicAfterAppendHasUnknownOutcome(t *testing.T) {
	h := withModule(t, sessiontest.Scripted("X", 0, func(c *commands.Call) { c.Append(appendOf("a")) },
		func(*commands.Call) { panic("late") }))
	h.WantBegin("X", "-DBOPFAILED the module X panicked: late")
}

func TestGuard_FailedCommandLeavesNoSubscription(t *testing.T) {
	f := func(in string) {
		t.Helper()
		h := withModule(t, commands.Module{Spec: commands.Spec{Name: "X"},
			New: func() commands.Command { return &spoiler{commands.ESub.New(), in} }})
		h.Input(sessiontest.Lines("X a FROM 0"))
		h.Settle()
		if got := h.Frames(); len(got) == 0 || !strings.HasPrefix(got[0], "-ERR the module X passed nil") || !h.Closed {
			t.Errorf("%s: the client got %.80q; closed: %v", in, got, h.Closed)
		}
	}
	f("Run")
	f("Done")
}

// spoiler is a command that misuses the API at the end of one of its methods.
type spoiler struct {
	commands.Command
	in string
}

func (s *spoiler) at(method string, c *commands.Call) {
	if s.in == method {
		c.Fail(nil)
	}
}

func (s *spoiler) Run(c *commands.Call)  { s.Command.Run(c); s.at("Run", c) }
func (s *spoiler) Done(c *commands.Call) { s.Command.Done(c); s.at("Done", c) }

func TestGuard_BuiltInCommandsPanic(t *testing.T) {
	f := func(m commands.Module, want string) {
		t.Helper()
		h := withModule(t, m)
		builtin, _ := h.s.set.Lookup([]byte("ECHO"))
		*builtin = m
		defer func() {
			if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
				t.Errorf("the panic is %q, want %q", got, want)
			}
		}()
		h.Do("ECHO")
	}
	f(panicsIn("Run"), "in Run")
	f(panicsIn("Event"), "in Event")
	f(panicsIn("Done"), "in Done")
	f(sessiontest.Scripted("X", 0, func(c *commands.Call) { c.Query(nil) }, nil), "passed nil")
}

type sinkFunc func(*event.Event) bool

func (f sinkFunc) Event(ev *event.Event) bool { return f(ev) }
