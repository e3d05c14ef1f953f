package commands_test

import (
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
)

// TestExample runs the module of docs/internals/add-a-command.md beside the built-in
// ones.
func TestExample(t *testing.T) {
	set := Builtin()
	set.Add(XLast)
	h := newHarness(t, set, sessiontest.NewStore(), Options{})
	if got, want := h.Do("xlast", "my-stream"), "$-1\r\n"; got != want {
		t.Errorf("XLAST of an empty stream: got %q, want %q", got, want)
	}
	h.Do("EAPPEND", "my-stream", "First")
	h.Do("EAPPEND", "my-stream", "Second")
	got := h.Do("xlast", "my-stream")
	if !strings.HasPrefix(got, "*22\r\n") || !strings.Contains(got, "$6\r\nSecond\r\n") ||
		!strings.Contains(got, "+stream_version\r\n:1\r\n") {
		t.Errorf("XLAST: got %q, want the second event", got)
	}
	got = h.Do("XLAST", "my-stream", "BACKWARDS")
	if want := `-SYNTAX unexpected "BACKWARDS", expected PARTITION_KEY; usage: XLAST <stream_id> [PARTITION_KEY <partition_key>]` + "\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	got = h.Do("COMMAND", "INFO", "XLAST")
	if want := "*1\r\n*10\r\n$5\r\nxlast\r\n:-2\r\n*1\r\n+readonly\r\n"; !strings.HasPrefix(got, want) {
		t.Errorf("COMMAND INFO XLAST: got %q, want %q...", got, want)
	}
	checkExamples(t, set, &XLast.Spec)
}

func TestRights_ModuleThatNamesNone(t *testing.T) {
	set, m := Builtin(), XLast
	m.Spec.Right = Spec{}.Right
	set.Add(m)
	h := guarded(t, set, sessiontest.UsersOf(t, "default read=* write=*\nadmin # read=a admin=yes"))
	h.WantBegin("XLAST a", "-NOPERM user default may not run XLAST, which needs admin=yes")
	h.WantBegin("AUTH admin pw", "+OK")
	h.WantBegin("XLAST a", "$-1")
	h.WantBegin("XLAST b", "-NOPERM user admin may not read b, but has read=a")
	h.WantBegin("EKEEP STREAM a MAXLEN 1 DRYRUN", "*16")
	h.WantBegin("EKEEP PREFIX a MAXLEN 1 DRYRUN", "-NOPERM user admin may not read")
}
