package world

import (
	"testing"

	"sierradb/commands/resp3"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// TestingTraffic is what clients send in the tests of this package. They can't import package workload, which imports
// this one, so a file of package world_test sets it.
var TestingTraffic func() *Traffic

func testPlan(seed uint64) *plan.Plan { return plan.New(seed, TestingTraffic().Shares(), 1) }

func newHandmade(t *testing.T) *Handmade { return NewHandmade(t, TestingTraffic()) }

// TransactionReply is the right answer to a transaction that landed.
func TransactionReply(ap *model.Append) resp3.Value {
	first, last := ap.Landed[0], ap.Landed[len(ap.Landed)-1]
	list := resp3.Value{Kind: resp3.KindArray}
	for _, r := range ap.Landed {
		list.Elems = append(list.Elems, MapReply("event_id", SimpleValue(r.ID.String()), "stream_id", BulkValue(r.Stream),
			"stream_version", NumberValue(uint64(r.Version)), "timestamp", NumberValue(uint64(r.Timestamp))))
	}
	return MapReply("partition_key", SimpleValue(first.Key.String()), "partition_id", NumberValue(0),
		"first_partition_sequence",
		NumberValue(uint64(first.Sequence)),
		"last_partition_sequence", NumberValue(uint64(last.Sequence)), "events", list)
}

// conflictText is the error for an event id that is taken by an event of its stream with other content.
func conflictText(id string) string {
	return "IDCONFLICT event id " + id + " is taken by another event or another transaction; it differs in: content"
}
