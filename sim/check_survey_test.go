package sim

import (
	"fmt"
	"testing"
)

// TestCheck_Survey: what INFO says of the buckets is what the world knows.
func TestCheck_Survey(t *testing.T) {
	f := func(events, ok, readOnly, damaged int, property string, arrange func(m *machine)) {
		t.Helper()
		m := newHandmade(t)
		m.land(1, m.wants("a"))
		req := m.request(2, 5, "INFO")
		req.Workload = m.w.workloadOf("INFO")
		arrange(m.w.machines[0])
		text := fmt.Sprintf("# Store\r\nevents:%d\r\nbuckets_ok:%d\r\nbuckets_full:0\r\nbuckets_read_only:%d\r\n"+
			"buckets_damaged:%d\r\nbuckets_unavailable:0\r\n", events, ok, readOnly, damaged)
		wantBroken(t, m.w.checkSurvey(req, text), property)
	}
	calm := func(*machine) {}
	n := len(newHandmade(t).w.machines[0].isHalted)
	f(1, n, 0, 0, "", calm)
	f(0, n, 0, 0, "S26", calm)
	f(2, n, 0, 0, "S26", calm)
	f(1, n-1, 0, 0, "S26", calm)
	f(1, n-1, 1, 0, "S26", calm)
	f(1, n-1, 0, 1, "S26", calm)
	f(1, n, 0, 0, "S26", func(m *machine) { m.isHalted[0] = true })
	f(1, n-1, 1, 0, "", func(m *machine) { m.isHalted[0] = true })
	f(1, n, 0, 0, "", func(m *machine) { m.isHalted[0], m.haltedStep[0] = true, 4 }) // after the answer
	f(0, n-1, 0, 1, "", func(m *machine) { m.isDamaged[0] = true })
}
