package testenv

import (
	"cmp"
	"fmt"
	"testing"
)

// An ending notes how a test is first told to end.
type ending struct {
	testing.TB
	how string
}

func (e *ending) Fatalf(format string, args ...any) { e.end("failed: " + fmt.Sprintf(format, args...)) }
func (e *ending) Skipf(format string, args ...any)  { e.end("skipped: " + fmt.Sprintf(format, args...)) }
func (e *ending) end(how string)                    { e.how = cmp.Or(e.how, how) }

func TestMissing(t *testing.T) {
	for ci, want := range map[string]string{"true": "failed: no jq", "false": "skipped: no jq", "": "skipped: no jq"} {
		t.Setenv("CI", ci)
		e := &ending{TB: t}
		Missing(e, "no %s", "jq")
		if e.how != want {
			t.Errorf("with CI=%s: got %q, want %q", ci, e.how, want)
		}
	}
}
