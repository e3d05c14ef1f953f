package session

import (
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// inDebt returns a session whose second append waits for 9 seconds, with a PING behind it.
func inDebt(t *testing.T) *harness {
	h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "default read=* write=* admin=yes rate=1"))
	h.WantBegin("EAPPEND a Large PAYLOAD "+strings.Repeat("x", 9<<10), "*")
	h.WantBegin("INFO", "$") // it does not concern events
	h.Input(sessiontest.Lines("EAPPEND a Small\nPING"))
	h.wantReplies(0)
	return h
}

func (h *harness) wantReplies(n int) {
	h.T.Helper()
	h.Settle()
	if got := h.Frames(); len(got) != n || n > 0 && got[0][0] == '-' {
		h.T.Errorf("the replies are %q, want %d without an error", got, n)
	}
}

func (h *harness) wakeAt(t actor.Instant) {
	h.Env.Now = t
	h.Step(actor.Event{Kind: actor.Tick, Token: delayToken})
}

func TestRate_Delays(t *testing.T) {
	h := inDebt(t)
	h.wakeAt(9*actor.Second - 1)
	h.wantReplies(0)
	h.wakeAt(9 * actor.Second)
	h.wantReplies(2)
	h.WantBegin("SLOWLOG LEN", ":0")
}

func TestRate_HoldsUpNoShutdown(t *testing.T) {
	h := inDebt(t)
	h.Step(actor.Event{Kind: actor.Stop})
	h.wantReplies(1)
}

func TestRate_KeepsNoMemoryFromOthers(t *testing.T) {
	h := inDebt(t)
	h.s.recalled = true
	h.wakeAt(actor.Second)
	h.s.recalled = false
	h.wantReplies(1)
	h.wakeAt(9 * actor.Second)
	h.wantReplies(1)
}

func TestRate_ClosedInput(t *testing.T) {
	h := inDebt(t)
	h.Step(actor.Event{Kind: actor.Closed})
	if got := h.Take(); !strings.HasPrefix(got, "-UNAVAILABLE the command was not run") || !h.Closed {
		t.Errorf("long before its turn, the client gets %q, and is closed: %t", got, h.Closed)
	}
	h = inDebt(t)
	h.wakeAt(5 * actor.Second)
	h.Step(actor.Event{Kind: actor.Closed})
	h.wakeAt(9 * actor.Second)
	h.wantReplies(2)
}

func TestRate_ConditionsCountTheirLookups(t *testing.T) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{})
	f := func(lookups int, err error, want uint64) {
		t.Helper()
		h.s.meter.Pending.Work = 0
		conditional := event.Transaction{Unless: new(event.AppendCondition)}
		h.s.countAppend(&event.Append{Transaction: conditional, Lookups: lookups, Err: err})
		if got := h.s.meter.Pending.Work; got != want {
			t.Errorf("%d lookups and %v count as %d, want %d", lookups, err, got, want)
		}
	}
	f(0, nil, 8)
	f(800, nil, 50)
	f(0, event.ErrTooLarge, 64)
	f(0, nil, 50)
	f(1, nil, 0)
}
