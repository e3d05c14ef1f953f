package session

import (
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
)

func TestSlowLog(t *testing.T) {
	h := guarded(t, commands.Builtin(), sessiontest.UsersOf(t, "app # read=* write=* admin=yes"))
	take := func(millis actor.Instant, pipeline string) {
		h.Input(sessiontest.Lines(pipeline))
		h.Env.Now += millis * actor.Millisecond
		h.Settle()
		h.Take()
	}
	take(500, "HELLO 2 AUTH app pw SETNAME shop")
	take(99, "EAPPEND order-1 Made")
	take(250, "EAPPEND order-1 Paid PAYLOAD secret METADATA secret TAG secret\nEAPPEND order-1 Sent")
	want := "*1\r\n*6\r\n:0\r\n:1760745600\r\n:250000\r\n" + sessiontest.OnWire("EAPPEND", "order-1",
		"... (user app, 1 event)") +
		"$0\r\n\r\n$4\r\nshop\r\n"
	if got := h.Do("SLOWLOG", "GET"); got != want {
		t.Errorf("the log is %q, want %q", got, want)
	}
	for range 200 {
		take(100, "EPREAD 3 FROM 0 TAG secret")
	}
	if got := h.Do("SLOWLOG", "GET", "-1"); !strings.HasPrefix(got, "*128\r\n") || strings.Contains(got, "secret") {
		t.Errorf("the full log is %.200q", got)
	}
	h.WantBegin("SLOWLOG GET", "*10\r\n*6\r\n:200\r\n")
	h.WantBegin("SLOWLOG RESET", "+OK")
	h.WantBegin("SLOWLOG LEN", ":0")
}
