package session

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/lending"
)

func (h *harness) wantStarted(want ...string) {
	h.T.Helper()
	if !slices.Equal(h.Store.Started, want) {
		h.T.Errorf("the store got %q, want %q", h.Store.Started, want)
	}
}

func (h *harness) wantFrames(want ...string) {
	h.T.Helper()
	if got := h.Frames(); !slices.EqualFunc(got, want, strings.HasPrefix) {
		h.T.Errorf("the client got %q, want replies that begin with %q", got, want)
	}
}

func TestSequential_RunsAloneOnItsConnection(t *testing.T) {
	h := newHarness(t, sessiontest.WithXCap(), sessiontest.NewStore(), commands.Options{})
	h.Input(sessiontest.Lines("EAPPEND other Made\nXCAP a 9\nESVER a\nXCAP a 9\nPING"))
	for len(h.Store.Pending) > 0 {
		if len(h.Store.Pending) != 1 {
			t.Fatalf("%d requests are in flight after %q", len(h.Store.Pending), h.Store.Started)
		}
		h.Answer(0)
	}
	h.wantStarted("append other", "query a", "append a", "query a", "query a", "append a")
	h.wantFrames("*12", ":0", ":0", ":1", "+PONG")
}

func TestSequential_ReadsAgainAfterConflict(t *testing.T) {
	h := newHarness(t, sessiontest.WithXCap(), sessiontest.NewStore(), commands.Options{})
	h.Input(sessiontest.Lines("XCAP a 1"))
	h.Answer(0)
	held := h.Store.Pending
	h.Store.Pending = nil
	h.elsewhere("EAPPEND", "a", "Taken")
	h.Store.Pending = held
	h.Settle()
	h.wantStarted("query a", "append a", "append a", "query a")
	h.wantFrames("-FULL the stream has 1 events")
}

// keyless is an xcap that forgets the partition key.
type keyless struct{ sessiontest.XCap }

func (c *keyless) Run(call *commands.Call) {
	c.Read.Stream = event.StreamKey{ID: c.Read.Stream.ID}
	c.XCap.Run(call)
}

func TestSequential_AppendWithoutKey(t *testing.T) {
	set := commands.Builtin()
	set.Add(commands.Module{Spec: commands.Spec{Name: "XCAP", Flags: commands.Write | commands.Sequential},
		New: func() commands.Command { return new(keyless) }})
	h := newHarness(t, set, sessiontest.NewStore(), commands.Options{})
	h.Input(sessiontest.Lines("XCAP a 1"))
	h.Settle()
	h.wantStarted("query a")
	if got := h.Frames(); len(got) != 1 || !strings.HasPrefix(got[0], "-INVALIDARG") || !strings.Contains(got[0], "Key") {
		t.Errorf("the client got %q, want an error that names the key", got)
	}
}

func TestSequential_ChecksRightsOfEachRequest(t *testing.T) {
	h := guarded(t, sessiontest.WithXCap(), sessiontest.UsersOf(t,
		"reader # read=*\nwriter # write=*\nboth # read=* write=*"))
	// A login behind a command changes nothing for the later requests of that command.
	h.Input(sessiontest.Lines("AUTH writer pw\nXCAP a 9\nAUTH reader pw\nXCAP a 9\nAUTH both pw\nXCAP b 9\nAUTH reader " +
		"pw"))
	h.Settle()
	h.wantFrames("+OK", "-NOPERM user writer may not read", "+OK", "-NOPERM user reader may not write", "+OK", ":0", "+OK")
	h.wantStarted("query a", "query b", "append b")
}

func TestSequential_EndsWhenItsRightIsRevoked(t *testing.T) {
	h := guarded(t, sessiontest.WithXCap(), sessiontest.UsersOf(t, "default read=* write=*"))
	h.Input(sessiontest.Lines("XCAP a 9"))
	h.setPolicy(sessiontest.UsersOf(t, "default read=*"))
	h.wantFrames("-UNAVAILABLE the password or a right")
	h.wantStarted("query a")
}

func TestSequential_ConnectionEndsHalfway(t *testing.T) {
	f := func(end actor.Event, wantReply string, wantStarted ...string) {
		t.Helper()
		h := newHarness(t, sessiontest.WithXCap(), sessiontest.NewStore(), commands.Options{})
		h.Input(sessiontest.Lines("XCAP a 9"))
		h.Step(end)
		h.Settle()
		h.wantStarted(wantStarted...)
		if got := h.Take(); got != wantReply || h.Closed != (wantReply != "") {
			t.Errorf("the client got %q, want %q; closed: %v", got, wantReply, h.Closed)
		}
	}
	f(actor.Event{Kind: actor.Closed, Err: errors.New("connection reset")}, "", "query a")
	f(actor.Event{Kind: actor.Closed}, ":0\r\n", "query a", "append a") // the client still reads
	f(actor.Event{Kind: actor.Stop}, ":0\r\n", "query a", "append a")
}

// withLittleMemory returns a connection that has the module and must borrow for the events of the stream large.
func withLittleMemory(t *testing.T, m commands.Module) *harness {
	set := commands.Builtin()
	set.Add(m)
	h := newHarness(t, set, sessiontest.NewStore(), commands.Options{Budget: true, FreeBytes: 1500})
	h.elsewhere("EAPPEND", "small", "Small")
	h.elsewhere("EAPPEND", "large", "Large", "PAYLOAD", strings.Repeat("x", 9000))
	return h
}

func TestSequential_KeepsItsReplyWhileItWaitsForMemory(t *testing.T) {
	var page commands.Page
	first, second := scanOf("small", &page), scanOf("large", &page)
	requests := 0
	h := withLittleMemory(t, sessiontest.Scripted("X", commands.Sequential,
		func(c *commands.Call) { page.Begin(c); c.Query(first) }, func(c *commands.Call) {
			requests++
			if requests == 1 {
				c.Query(second)
			} else {
				page.End(second)
			}
		}))
	reply := h.Do("X")
	if reply != "" || len(h.Loans) != 1 {
		t.Fatalf("the reply is %q, after %d loans; want it to wait for one", reply, len(h.Loans))
	}
	h.Loans[0].Granted = h.Loans[0].Most
	h.Step(actor.Event{Kind: lending.LoanReply, Body: h.Loans[0]})
	h.Settle()
	reply = h.Take()
	if strings.Count(reply, "Small") != 1 || strings.Count(reply, "Large") != 1 || !strings.Contains(reply, "more\r\n:0") {
		t.Errorf("the reply is %.600q, want a last page with both events", reply)
	}
}

func TestSequential_AppendsAfterItsReplyLackedMemory(t *testing.T) {
	var page commands.Page
	requests := 0
	h := withLittleMemory(t, sessiontest.Scripted("X", commands.Sequential,
		func(c *commands.Call) { c.Query(scanOf("small", sessiontest.Discard{})) },
		func(c *commands.Call) {
			requests++
			if requests == 1 {
				page.Begin(c)
				page.Event(&event.Event{Payload: make([]byte, 9000)})
				c.Append(appendOf("small"))
			} else {
				page.End(new(event.Query))
			}
		}))
	h.WantBegin("X", "*4")
}
