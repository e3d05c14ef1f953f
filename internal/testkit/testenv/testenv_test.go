package testenv

import (
	"fmt"
	"runtime"
	"testing"
)

// An ending notes how a test has ended.
type ending struct {
	testing.TB
	how chan string
}

func (e ending) Fatalf(format string, args ...any) { e.end("failed: " + fmt.Sprintf(format, args...)) }
func (e ending) Skipf(format string, args ...any)  { e.end("skipped: " + fmt.Sprintf(format, args...)) }

func (e ending) end(how string) {
	e.how <- how
	runtime.Goexit()
}

func TestMissing(t *testing.T) {
	for ci, want := range map[string]string{"true": "failed: no jq", "false": "skipped: no jq", "": "skipped: no jq"} {
		t.Setenv("CI", ci)
		e := ending{t, make(chan string)}
		go Missing(e, "no %s", "jq")
		if got := <-e.how; got != want {
			t.Errorf("with CI=%s: got %q, want %q", ci, got, want)
		}
	}
}
