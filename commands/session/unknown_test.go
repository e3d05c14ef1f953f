package session

import (
	"strings"
	"testing"

	"sierradb/commands"
)

func TestNearest(t *testing.T) {
	set := commands.Builtin()
	f := func(name, want string) {
		t.Helper()
		if got := nearest(set, []byte(name)); got != want {
			t.Errorf("nearest(%q) = %q, want %q", name, got, want)
		}
	}
	f("EAPEND", "EAPPEND")
	f("eapend", "EAPPEND")
	f("EMAPEND", "EMAPPEND")
	f("XAPPEND", "EAPPEND")
	f("GET", "EGET")
	f("ESCANN", "ESCAN")
	f("EPSEQ1", "EPSEQ")
	f("SET", "")
	f("INCR", "")
	f("", "")
	f("SUBSCRIBE", "")
	f("EAPPENDXYZ", "")
	f(strings.Repeat("E", 1000), "")
}
