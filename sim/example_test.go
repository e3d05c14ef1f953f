package sim

import (
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// TestExample tries the workload of docs/guides/write-a-command.md on histories made
// by hand.
func TestExample(t *testing.T) {
	traffic := allTraffic()
	traffic.Workloads = append(traffic.Workloads, xlastWork)
	m := handmadeWith(t, traffic)
	first := m.land(10, m.wants("a"))
	second := m.land(20, m.wants("a"))
	f := func(call, ret uint64, stream string, reply resp3.Value, property string) {
		t.Helper()
		req := m.request(call, ret, "XLAST")
		req.Selection = event.Selection{Kind: event.ScanStream, Stream: event.StreamKey{Key: first.Key, ID: stream}}
		wantBroken(t, m.answer(req, reply), property)
	}
	null := resp3.Value{Kind: resp3.KindNull}
	one, two := eventMap(first.Landed[0]), eventMap(second.Landed[0])
	f(30, 40, "a", two, "")
	f(30, 40, "a", one, "replies")
	f(30, 40, "a", null, "replies")
	f(15, 25, "a", one, "")
	f(15, 25, "a", two, "")
	f(1, 5, "a", null, "")
	f(1, 5, "a", one, "D3 reads")
	f(30, 40, "b", null, "")

	g := &m.w.clients[0].gen
	for range 20 {
		if req := xlastWork.Gen(g); req.Workload != xlastWork || len(req.Args) < 2 {
			t.Fatalf("the request is %s", req)
		}
		if args := xlastWork.Bad(g); len(args) == 0 {
			t.Fatal("a malformed request of no words")
		}
	}
}
