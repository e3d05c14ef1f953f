package commands_test

import (
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
)

// TestSession_Multi sends what client libraries send for a pipeline.
func TestSession_Multi(t *testing.T) {
	f := func(end string, wantLast string) {
		t.Helper()
		h := newHarness(t, Builtin(), sessiontest.NewStore(), Options{})
		h.Input(sessiontest.Lines("EAPPEND orders Before\nMULTI\nEAPPEND orders A\nESVER orders\n" +
			"EMAPPEND 550e8400-e29b-41d4-a716-446655440000 orders B\n" + end + "\nEAPPEND orders After\nESVER orders"))
		h.Settle()
		frames := h.Frames()
		if len(frames) != 8 {
			t.Fatalf("%s: got %d replies, want 8: %q", end, len(frames), frames)
		}
		if frames[1] != "+OK\r\n" {
			t.Errorf("%s: MULTI is answered with %q", end, frames[1])
		}
		for _, frame := range frames[2:5] {
			if !strings.Contains(frame,
				" was not run: it came after MULTI, but there are no transactions as in Redis; EMAPPEND ") {
				t.Errorf("%s: a command after MULTI is answered with %q", end, frame)
			}
		}
		if got := frames[5]; got != wantLast {
			t.Errorf("%s: got %q, want %q", end, got, wantLast)
		}
		if got, want := frames[7], ":1\r\n"; got != want {
			t.Errorf("%s: the stream's last version is %q, want %q: the appends before MULTI and after %s", end, got, want, end)
		}
		if got := len(h.Store.Started); got != 3 {
			t.Errorf("%s: %d requests to the store, want 3", end, got)
		}
	}
	f("EXEC",
		"-EXECABORT nothing was run: there are no transactions as in Redis; EMAPPEND appends several events as one\r\n")
	f("DISCARD", "+OK\r\n")
	f("RESET", "+RESET\r\n")
}
