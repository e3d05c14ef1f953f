package workload

import (
	"fmt"
	"strconv"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/sim/internal/world"
)

// TestCheck_Survey: what INFO says of the buckets is what the world knows.
func TestCheck_Survey(t *testing.T) {
	f := func(events, ok, readOnly, corrupt int, property string, arrange func(m *world.Machine)) {
		t.Helper()
		m := newHandmade(t)
		m.Land(1, m.Wants("a"))
		req := m.Request(2, 5, "INFO")
		req.Workload = m.World.WorkloadOf("INFO")
		arrange(m.World.Machines[0])
		text := fmt.Sprintf("# Store\r\nevents:%d\r\nbuckets_ok:%d\r\nbuckets_full:0\r\nbuckets_read_only:%d\r\n"+
			"buckets_damaged:%d\r\nbuckets_unavailable:0\r\n", events, ok, readOnly, corrupt)
		world.WantBroken(t, checkSurvey(m.World, req, text), property)
	}
	calm := func(*world.Machine) {}
	n := len(newHandmade(t).World.Machines[0].IsHalted)
	f(1, n, 0, 0, "", calm)
	f(0, n, 0, 0, "S26", calm)
	f(2, n, 0, 0, "S26", calm)
	f(1, n-1, 0, 0, "S26", calm)
	f(1, n-1, 1, 0, "S26", calm)
	f(1, n-1, 0, 1, "S26", calm)
	f(1, n, 0, 0, "S26", func(m *world.Machine) { m.IsHalted[0] = true })
	f(1, n-1, 1, 0, "", func(m *world.Machine) { m.IsHalted[0] = true })
	f(1, n, 0, 0, "", func(m *world.Machine) { m.IsHalted[0], m.HaltedStep[0] = true, 4 }) // after the answer
	f(0, n-1, 0, 1, "", func(m *world.Machine) { m.CorruptBuckets[0] = true })
}

// A time that the node chose is one that its clock showed since the request.
func TestCheck_NodeTime(t *testing.T) {
	f := func(millis int64, property string) {
		t.Helper()
		m := newHandmade(t)
		ap := m.Wants("a")
		m.Wall = millis
		world.WantBroken(t, m.World.Model.Apply(0, m.EntryOf(ap)), property)
		req := m.Request(1, 2, "TIME")
		req.Reply = resp3.Value{
			Kind: resp3.KindArray, Elems: []resp3.Value{
				world.BulkValue(strconv.FormatInt(millis/1000, 10)), world.BulkValue(strconv.FormatInt(millis%1000*1000, 10)),
			},
		}
		if property != "" {
			property = "replies"
		}
		world.WantBroken(t, m.World.WorkloadOf("TIME").Check(m.World, req), property)
	}
	f(world.WallStart, "")
	f(world.WallStart/1000, "phantom")
	f(world.WallStart/1024, "phantom")
	f(world.WallStart-1, "phantom")
	f(world.WallStart+1, "phantom")
}
