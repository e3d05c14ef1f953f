package session

import (
	"slices"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
)

// notRun says whether a reply is the refusal of a command for the state of its connection.
func notRun(reply string) bool {
	return strings.HasPrefix(reply, "-ERR ") && strings.Contains(reply, " was not run: ")
}

// TestRefusal_BesideEvents: in RESP2, nothing is answered while events may come, from ESUB on.
func TestRefusal_BesideEvents(t *testing.T) {
	f := func(pipeline string, refused ...int) {
		t.Helper()
		h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{})
		h.Input(sessiontest.Lines(pipeline))
		h.Settle()
		var got []int
		replies := 0
		for _, frame := range h.Frames() {
			if strings.Contains(frame, "3\r\n+subscribe") {
				continue
			}
			if notRun(frame) {
				got = append(got, replies)
			}
			replies++
		}
		if want := len(strings.Split(pipeline, "\n")); replies != want {
			t.Errorf("%q gets %d replies, want %d", pipeline, replies, want)
		}
		if !slices.Equal(got, refused) {
			t.Errorf("of %q those refused are %v, want %v", pipeline, got, refused)
		}
	}
	f("ESVER a\nESUB a\nESVER a\nPING\nMULTI\nCLUSTER INFO", 2, 4, 5)
	f("ESUB\nESVER a")          // it subscribed to nothing
	f("ESUB a\nRESET\nESVER a") // RESET came before the subscription was open
	f("ESUB a\nRESET\nESUB b\nTIME", 3)
	f("HELLO 3\nESUB a\nESVER a")
	f("HELLO 3\nESUB a\nHELLO 2\nESVER a", 3)
}

// TestRefusal_EndsWithSubscription: after the last subscription everything is answered again.
func TestRefusal_EndsWithSubscription(t *testing.T) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{})
	one, _ := h.subscribed("ESUB", "a")
	two, _ := h.subscribed("ESUB", "b")
	h.Do("EUNSUB", one)
	if got := h.Do("ESVER", "a"); !notRun(got) {
		t.Errorf("beside the second subscription ESVER is answered with %q", got)
	}
	h.Do("EUNSUB", two)
	if got := h.Do("ESVER", "a"); got != "$-1\r\n" {
		t.Errorf("after both subscriptions ESVER is answered with %q", got)
	}
	h.Store.Fail = commands.Errorf(commands.Unavailable, "bucket 3")
	h.Do("ESUB", "a")
	if got := h.Do("ESVER", "a"); got != "$-1\r\n" {
		t.Errorf("after a subscription that failed ESVER is answered with %q", got)
	}
}

// TestRecognise: redis-cli begins with COMMAND, after AUTH if it has a password. It understands pushes, so
// nothing is refused there.
func TestRecognise(t *testing.T) {
	f := func(begin string, recognised bool) {
		t.Helper()
		h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{})
		h.Input(sessiontest.Lines(begin))
		h.Settle()
		h.Take()
		h.subscribed("ESUB", "a")
		if got := h.Do("ESVER", "a"); notRun(got) == recognised {
			t.Errorf("after %q and ESUB, ESVER is answered with %q", begin, got)
		}
	}
	f("COMMAND DOCS", true)
	f("command", true)
	f("AUTH default secret\nCOMMAND DOCS", true)
	f("PING", false)
	f("PING\nCOMMAND DOCS", false)
	f("NOSUCHCOMMAND\nCOMMAND", false)
	f("CLIENT SETINFO LIB-NAME redis-py\nCOMMAND", false)
}
