package router

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/replica"
)

// TestQuery_Recycled: positions may hold frames that another node has sent. A connection must not keep them for reuse.
func TestQuery_Recycled(t *testing.T) {
	positions := []segment.Position{{Offset: 8}, {Offset: 16}}
	q := &activeQuery{
		lookup: replica.Lookup{Positions: positions[:1]}, searches: []*replica.Lookup{{Positions: positions[1:]}},
	}
	new(Router).recycle(q)
	if positions[0].Offset != 0 || positions[1].Offset != 0 {
		t.Errorf("%v are kept", positions)
	}
}

// A few trimmed events must not make a short page fetch a thousand frames from another node.
func TestScan_PiecesGrowWithWhatIsTrimmed(t *testing.T) {
	r := New(&Options{Buckets: 1, Partitions: 1})
	for passed, want := range map[uint64]int{0: 4, 1: 5, 100: 104, 5000: pieceMax} {
		q := &activeQuery{Query: new(event.Query), piece: pieceMax, delivered: 6, passed: passed}
		q.Selection = event.Selection{Kind: event.ScanPartition, To: 9999, Limit: 10}
		l := &replica.Lookup{Selection: q.Selection, Found: true, Last: q.To}
		if r.locatedPiece(&actor.Env{Hooks: actor.NoHooks{}}, q, l) || l.Limit != want {
			t.Errorf("4 events are lacking, and %d were trimmed: it asks for %d, want %d", passed, l.Limit, want)
		}
	}
}

// A client appends with next_sequence in its condition, so that must not cover events which the search has not seen.
func TestBackward_EndStaysWhereTheSearchBegan(t *testing.T) {
	q := &activeQuery{Query: &event.Query{Selection: event.Selection{To: 100}}, end: 4}
	q.lookup.Last = 9 // five events were appended before the last answer of the replica
	q.endBackwardSearch()
	if q.Last != 4 {
		t.Errorf("the search is said to have begun at sequence %d, want 4", q.Last)
	}
}
