package commands

import (
	"fmt"
	"math"
	"strings"
	"testing"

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
func withModule(t *testing.T, m Module) *harness {
	set := Builtin()
	set.Add(m)
	h := newHarness(t, set, newFakeStore(), Options{})
	h.do("EMAPPEND", "{a}", "a", "First", "a", "Second")
	h.store.started = nil
	return h
}

func TestGuard_Misuse(t *testing.T) {
	read := func(c *Call) { c.Query(scanOf("a", discard{})) }
	write := func(c *Call) { c.Append(appendOf("a")) }
	f := func(flags Flags, run, done func(*Call), requests int, want string) {
		t.Helper()
		h := withModule(t, scripted("X", flags, run, done))
		h.input(lines("X\nPING"))
		h.settle()
		h.wantFrames(want, "+PONG")
		if len(h.store.started) != requests || h.closed || len(h.faults) != 1 {
			t.Errorf("%s: the store got %q; closed: %v; faults: %v", want, h.store.started, h.closed, h.faults)
		}
	}
	f(0, read, write, 1, "-ERR the module X started a request in Done, which needs the flag Sequential")
	f(Sequential, func(c *Call) { read(c); write(c) }, nil, 0, "-ERR the module X started two requests at once")
	f(Sequential, read, read, RequestsMax, "-ERR the module X started more than 64 requests")
	f(Sequential, write, read, 1, "-DBOPFAILED the module X started a request after a write")
	f(Sequential, func(c *Call) {
		c.Query(scanOf("a", sinkFunc(func(*event.Event) bool { write(c); return true })))
	}, nil, 1, "-ERR the module X started a request outside of Run and Done")
	f(0, func(c *Call) { c.Fail(errNoAuth); write(c) }, nil, 0, "-ERR the module X started a request and also replied")
	f(0, func(c *Call) { c.Append(nil) }, nil, 0, "-ERR the module X passed nil to Append or Query")
	f(0, func(c *Call) { c.Fail(nil) }, nil, 0, "-ERR the module X passed nil to Fail")
	f(0, func(c *Call) { c.Query(scanOf("a", nil)) }, nil, 0, "-ERR the module X started a query that has no Sink")
	f(0, func(c *Call) { c.Query(new(event.Query)) }, nil, 0, "-ERR the module X started a query that has no valid Kind")
	f(0, func(c *Call) {
		q := scanOf("a", discard{})
		q.Reverse, q.Filter = true, &event.Filter{Prefix: "a"} // the store would ignore it, and rights go by it
		c.Query(q)
	}, nil, 0, "-ERR the module X started a query that has a Filter")
	f(0, func(c *Call) { c.Array(2); c.OK() }, nil, 0, "-ERR the module X built an incomplete reply")
	f(0, write, func(c *Call) { c.OK(); c.OK() }, 1, "-DBOPFAILED the module X built more than one reply")
}

func TestGuard_RequestIsCopied(t *testing.T) {
	var q *event.Query
	h := withModule(t, scripted("X", 0, func(c *Call) {
		q = scanOf("a", sinkFunc(func(*event.Event) bool { *q = event.Query{}; return true }))
		c.Query(q)
	}, func(c *Call) { c.Bool(q.Found) }))
	h.wantBegin("X", ":1")
}

// panicker panics in one of its methods.
type panicker struct{ in string }

func (p *panicker) at(method string) {
	if p.in == method {
		panic("in " + method)
	}
}

func (p *panicker) Parse(*Args) error       { p.at("Parse"); return nil }
func (p *panicker) Run(c *Call)             { p.at("Run"); c.Array(2); c.Query(scanOf("a", p)) }
func (p *panicker) Event(*event.Event) bool { p.at("Event"); return true }
func (p *panicker) Done(*Call)              { p.at("Done") }

func panicsIn(method string) Module {
	return Module{Spec: Spec{Name: "X"}, New: func() Command {
		p := &panicker{method}
		p.at("New")
		return p
	}}
}

func TestGuard_PanicEndsConnection(t *testing.T) {
	f := func(method string, later ...string) {
		t.Helper()
		h := withModule(t, panicsIn(method))
		h.input(lines("EAPPEND b Made\nX\nEREAD c FROM 0 BLOCK 0"))
		h.settle()
		h.wantFrames(append([]string{"*12", "-ERR the module X panicked: in " + method}, later...)...)
		if !h.closed || h.aborted || len(h.faults) != 1 || !h.faults[0].Panicked {
			t.Errorf("%s: closed: %v; aborted: %v; faults: %v", method, h.closed, h.aborted, h.faults)
		}
	}
	f("New")
	f("Parse")
	f("Run")
	f("Event", "*") // a command that has begun is answered, and waits no longer
	f("Done", "*")
}

func TestGuard_PanicAfterAppendHasUnknownOutcome(t *testing.T) {
	h := withModule(t, scripted("X", 0, func(c *Call) { c.Append(appendOf("a")) }, func(*Call) { panic("late") }))
	h.wantBegin("X", "-DBOPFAILED the module X panicked: late")
}

func TestGuard_FailedCommandLeavesNoSubscription(t *testing.T) {
	f := func(in string) {
		t.Helper()
		h := withModule(t, Module{Spec: Spec{Name: "X"}, New: func() Command { return &spoiler{ESub.New(), in} }})
		h.input(lines("X a FROM 0"))
		h.settle()
		if got := h.frames(); len(got) == 0 || !strings.HasPrefix(got[0], "-ERR the module X passed nil") || !h.closed {
			t.Errorf("%s: the client got %.80q; closed: %v", in, got, h.closed)
		}
	}
	f("Run")
	f("Done")
}

// spoiler is a command that misuses the API at the end of one of its methods.
type spoiler struct {
	Command
	in string
}

func (s *spoiler) at(method string, c *Call) {
	if s.in == method {
		c.Fail(nil)
	}
}

func (s *spoiler) Run(c *Call)  { s.Command.Run(c); s.at("Run", c) }
func (s *spoiler) Done(c *Call) { s.Command.Done(c); s.at("Done", c) }

func TestGuard_BuiltInCommandsPanic(t *testing.T) {
	f := func(m Module, want string) {
		t.Helper()
		h := withModule(t, m)
		h.s.set.builtin++
		defer func() {
			if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
				t.Errorf("the panic is %q, want %q", got, want)
			}
		}()
		h.do("X")
	}
	f(panicsIn("Run"), "in Run")
	f(panicsIn("Event"), "in Event")
	f(panicsIn("Done"), "in Done")
	f(scripted("X", 0, func(c *Call) { c.Query(nil) }, nil), "passed nil")
}
