package peer

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestLimitedLog_Connection: of many changes few are written, but the last word is always true.
func TestLimitedLog_Connection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := &limitedLog{logger: slog.New(slog.NewTextHandler(&out, nil))}
		for range 100 {
			l.connection(1, "node connected", "")
			l.connection(1, "node lost", "reset")
		}
		l.connection(2, "node connected", "")
		<-time.After(logEvery)
		synctest.Wait()
		l.connection(1, "node connected", "")
		l.connection(1, "node lost", "reset")
		l.connection(1, "node connected", "")
		<-time.After(logEvery)
		synctest.Wait()
		var got []string
		for line := range strings.Lines(out.String()) {
			_, message, _ := strings.Cut(strings.TrimSpace(line), "msg=")
			got = append(got, message)
		}
		want := []string{
			`"node connected" node=1`, `"node connected" node=2`, `"node lost" node=1 reason=reset`, `"node connected" node=1`,
		}
		if strings.Join(got, "\n") != strings.Join(want, "\n") {
			t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}
