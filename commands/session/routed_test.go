package session

import (
	"strings"
	"testing"

	"sierradb/commands/internal/sessiontest"
	"sierradb/internal/base/ticks"
)

func TestRouted_ShowsOnlyWhatTheUsualNodeHasPassed(t *testing.T) {
	for _, read := range []string{"EREAD s FROM 0", "EREAD s FROM 0 PACKED", "ESCAN s - +", "ESVER s"} {
		for before, wantRefusal := range map[string]bool{
			"PING": false, "CLIENT ROUTED 1": false, "CLIENT ROUTED 2": true, "CLIENT ROUTED 3": true,
			"CLIENT ROUTED 2\nRESET": false,
		} {
			h := newTickHarness(t)
			clock := ticks.New(1)
			clock.Hear(0, 1, 500)
			clock.Hear(0, 2, 499)
			h.Env.Clock = clock
			h.Store.Tick = 500
			h.Input(sessiontest.Lines("EAPPEND s e\n" + before + "\n" + read))
			h.Settle()
			frames := h.Frames()
			if got := frames[len(frames)-1]; strings.HasPrefix(got, "-TOONEW ") != wantRefusal {
				t.Errorf("after %q, %s is answered %q", before, read, got)
			}
		}
	}
}
