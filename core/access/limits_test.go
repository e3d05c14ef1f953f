package access

import (
	"strings"
	"testing"
)

func TestParse_Limits(t *testing.T) {
	free, _ := Parse("default read=*\n")
	limited, err := Parse("default connections=8 read=* RATE=5000 # a comment\n")
	if err != nil {
		t.Fatal(err)
	}
	if l, ok := limited.Renew(free.Anonymous()); !ok || l.User.Connections != 8 || l.User.Rate != 5000 {
		t.Errorf("the login becomes %+v, and is valid: %t", l.User, ok)
	}
	if names := limited.Changed(free); len(names) != 1 {
		t.Errorf("the changed users are %q", names)
	}
	f := func(limits, want string) {
		t.Helper()
		if _, err := Parse("default " + limits + "\n"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", limits, err, want)
		}
	}
	f("rate=0", "1:14: expected a number from 1")
	f("rate=", "expected a number")
	f("rate=5k", "expected a number")
	f("rate=1000000001", "expected a number")
	f("connections=-1", "expected a number")
	f("rate=1 rate=2", "this limit is given twice")
}
