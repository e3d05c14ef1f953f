package commands

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/lending"
)

// xcap appends an event to a stream unless that has max events. It reads again after a conflict.
type xcap struct {
	max       uint64
	read      event.Query
	write     event.Append
	appending bool
}

func withXCap() *Set {
	set := Builtin()
	set.Add(Module{
		Spec: Spec{Name: "XCAP", Flags: Read | Write | Sequential, Right: NeedsLogin, Errors: StoreErrors("FULL")},
		New:  func() Command { return new(xcap) },
	})
	return set
}

func (c *xcap) Parse(a *Args) error {
	id := a.Str("stream id")
	*c = xcap{max: a.Uint("max")}
	c.read.Kind, c.read.Stream = event.LastVersion, event.StreamKey{Key: route.HomeOf(id), ID: id}
	return a.End()
}

func (c *xcap) Run(call *Call) {
	c.appending = false
	call.Query(&c.read)
}

func (c *xcap) Done(call *Call) {
	switch {
	case c.appending && errors.Is(c.write.Err, event.ErrWrongVersion):
		c.Run(call)
	case c.appending:
		if !call.Failed(c.write.Err) {
			call.Uint(uint64(c.write.Assigned[0].Version))
		}
	case call.Failed(c.read.Err):
	case c.read.Found && c.read.Last+1 >= c.max:
		call.Fail(Errorf("FULL", "the stream has %d events", c.read.Last+1))
	default:
		ev := event.NewEvent{Stream: c.read.Stream.ID, Name: "Taken", Expected: event.Expected{Kind: event.Empty}}
		if c.read.Found {
			ev.Expected = event.At(event.Version(c.read.Last))
		}
		c.appending, c.write.Transaction = true, event.Transaction{Key: c.read.Stream.Key, Events: []event.NewEvent{ev}}
		call.Append(&c.write)
	}
}

func TestSequential_Transcript(t *testing.T) { checkTranscript(t, withXCap(), "sequential") }

func (h *harness) wantStarted(want ...string) {
	h.t.Helper()
	if !slices.Equal(h.store.started, want) {
		h.t.Errorf("the store got %q, want %q", h.store.started, want)
	}
}

func (h *harness) wantFrames(want ...string) {
	h.t.Helper()
	if got := h.frames(); !slices.EqualFunc(got, want, strings.HasPrefix) {
		h.t.Errorf("the client got %q, want replies that begin with %q", got, want)
	}
}

func TestSequential_RunsAloneOnItsConnection(t *testing.T) {
	h := newHarness(t, withXCap(), newFakeStore(), Options{})
	h.input(lines("EAPPEND other Made\nXCAP a 9\nESVER a\nXCAP a 9\nPING"))
	for len(h.store.pending) > 0 {
		if len(h.store.pending) != 1 {
			t.Fatalf("%d requests are in flight after %q", len(h.store.pending), h.store.started)
		}
		h.answer(0)
	}
	h.wantStarted("append other", "query a", "append a", "query a", "query a", "append a")
	h.wantFrames("*12", ":0", ":0", ":1", "+PONG")
}

func TestSequential_ReadsAgainAfterConflict(t *testing.T) {
	h := newHarness(t, withXCap(), newFakeStore(), Options{})
	h.input(lines("XCAP a 1"))
	h.answer(0)
	held := h.store.pending
	h.store.pending = nil
	h.elsewhere("EAPPEND", "a", "Taken")
	h.store.pending = held
	h.settle()
	h.wantStarted("query a", "append a", "append a", "query a")
	h.wantFrames("-FULL the stream has 1 events")
}

// keyless is an xcap that forgets the partition key.
type keyless struct{ xcap }

func (c *keyless) Run(call *Call) {
	c.read.Stream = event.StreamKey{ID: c.read.Stream.ID}
	c.xcap.Run(call)
}

func TestSequential_AppendWithoutKey(t *testing.T) {
	set := Builtin()
	set.Add(Module{Spec: Spec{Name: "XCAP", Flags: Write | Sequential}, New: func() Command { return new(keyless) }})
	h := newHarness(t, set, newFakeStore(), Options{})
	h.input(lines("XCAP a 1"))
	h.settle()
	h.wantStarted("query a")
	if got := h.frames(); len(got) != 1 || !strings.HasPrefix(got[0], "-INVALIDARG") || !strings.Contains(got[0], "Key") {
		t.Errorf("the client got %q, want an error that names the key", got)
	}
}

func TestSequential_ChecksRightsOfEachRequest(t *testing.T) {
	h := guarded(t, withXCap(), usersOf(t, "reader # read=*\nwriter # write=*\nboth # read=* write=*"))
	// A login behind a command changes nothing for the later requests of that command.
	h.input(lines("AUTH writer pw\nXCAP a 9\nAUTH reader pw\nXCAP a 9\nAUTH both pw\nXCAP b 9\nAUTH reader pw"))
	h.settle()
	h.wantFrames("+OK", "-NOPERM user writer may not read", "+OK", "-NOPERM user reader may not write", "+OK", ":0", "+OK")
	h.wantStarted("query a", "query b", "append b")
}

func TestSequential_EndsWhenItsRightIsRevoked(t *testing.T) {
	h := guarded(t, withXCap(), usersOf(t, "default read=* write=*"))
	h.input(lines("XCAP a 9"))
	h.setPolicy(usersOf(t, "default read=*"))
	h.wantFrames("-UNAVAILABLE the password or a right")
	h.wantStarted("query a")
}

func TestSequential_ConnectionEndsHalfway(t *testing.T) {
	f := func(end actor.Event, wantReply string, wantStarted ...string) {
		t.Helper()
		h := newHarness(t, withXCap(), newFakeStore(), Options{})
		h.input(lines("XCAP a 9"))
		h.step(end)
		h.settle()
		h.wantStarted(wantStarted...)
		if got := h.take(); got != wantReply || h.closed != (wantReply != "") {
			t.Errorf("the client got %q, want %q; closed: %v", got, wantReply, h.closed)
		}
	}
	f(actor.Event{Kind: actor.Closed, Err: errors.New("connection reset")}, "", "query a")
	f(actor.Event{Kind: actor.Closed}, ":0\r\n", "query a", "append a") // the client still reads
	f(actor.Event{Kind: actor.Stop}, ":0\r\n", "query a", "append a")
}

// withLittleMemory returns a connection that has the module and must borrow for the events of the stream large.
func withLittleMemory(t *testing.T, m Module) *harness {
	set := Builtin()
	set.Add(m)
	h := newHarness(t, set, newFakeStore(), Options{Budget: true, FreeBytes: 1500})
	h.elsewhere("EAPPEND", "small", "Small")
	h.elsewhere("EAPPEND", "large", "Large", "PAYLOAD", strings.Repeat("x", 9000))
	return h
}

func TestSequential_KeepsItsReplyWhileItWaitsForMemory(t *testing.T) {
	var page Page
	first, second := scanOf("small", &page), scanOf("large", &page)
	requests := 0
	h := withLittleMemory(t, scripted("X", Sequential, func(c *Call) { page.Begin(c); c.Query(first) }, func(c *Call) {
		requests++
		if requests == 1 {
			c.Query(second)
		} else {
			page.End(second)
		}
	}))
	reply := h.do("X")
	if reply != "" || len(h.loans) != 1 {
		t.Fatalf("the reply is %q, after %d loans; want it to wait for one", reply, len(h.loans))
	}
	h.loans[0].Granted = h.loans[0].Most
	h.step(actor.Event{Kind: lending.LoanReply, Body: h.loans[0]})
	h.settle()
	reply = h.take()
	if strings.Count(reply, "Small") != 1 || strings.Count(reply, "Large") != 1 || !strings.Contains(reply, "more\r\n:0") {
		t.Errorf("the reply is %.600q, want a last page with both events", reply)
	}
}

func TestSequential_AppendsAfterItsReplyLackedMemory(t *testing.T) {
	var page Page
	requests := 0
	h := withLittleMemory(t, scripted("X", Sequential, func(c *Call) { c.Query(scanOf("small", discard{})) },
		func(c *Call) {
			requests++
			if requests == 1 {
				page.Begin(c)
				page.Event(&event.Event{Payload: make([]byte, 9000)})
				c.Append(appendOf("small"))
			} else {
				page.End(new(event.Query))
			}
		}))
	h.wantBegin("X", "*4")
}
