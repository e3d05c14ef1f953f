package workload

import (
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/world"
)

// TestExample tries the workload of docs/internals/add-a-command.md on histories made
// by hand.
func TestExample(t *testing.T) {
	traffic := Traffic()
	traffic.Workloads = append(traffic.Workloads, xlastWork)
	m := world.NewHandmade(t, traffic)
	first := m.Land(10, m.Wants("a"))
	second := m.Land(20, m.Wants("a"))
	f := func(call, ret uint64, stream string, reply resp3.Value, property string) {
		t.Helper()
		req := m.Request(call, ret, "XLAST")
		req.Selection = event.Selection{Kind: event.ScanStream, Stream: event.StreamKey{Key: first.Key, ID: stream}}
		world.WantBroken(t, m.Answer(req, reply), property)
	}
	null := resp3.Value{Kind: resp3.KindNull}
	one, two := world.EventReply(first.Landed[0]), world.EventReply(second.Landed[0])
	f(30, 40, "a", two, "")
	f(30, 40, "a", one, "replies")
	f(30, 40, "a", null, "replies")
	f(15, 25, "a", one, "")
	f(15, 25, "a", two, "")
	f(1, 5, "a", null, "")
	f(1, 5, "a", one, "D3 reads")
	f(30, 40, "b", null, "")

	g := &m.World.Clients[0].Gen
	for range 20 {
		if req := xlastWork.Gen(g); req.Workload != xlastWork || len(req.Args) < 2 {
			t.Fatalf("the request is %s", req)
		}
		if args := xlastWork.Bad(g); len(args) == 0 {
			t.Fatal("a malformed request of no words")
		}
	}
}
