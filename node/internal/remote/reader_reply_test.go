package remote

import (
	"testing"

	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// TestFitsBackwardSearch: a session indexes the sequences by its positions, and counts the events between them.
func TestFitsBackwardSearch(t *testing.T) {
	l := &replica.Lookup{Selection: event.Selection{Kind: event.ScanPartition, From: 2, To: 20, Reverse: true}}
	l.Filter = new(event.Filter)
	f := func(want bool, events int, sequences ...uint64) {
		t.Helper()
		m := &wire.Reply{Last: 9, Next: sequences, Events: make([]wire.Located, events)}
		if got := fitsBackwardSearch(l, m); got != want {
			t.Errorf("%d events with the sequences %v: got %t", events, sequences, got)
		}
	}
	f(true, 0, 2)
	f(true, 2, 9, 4, 4)
	f(true, 1, 9, 4, 2)
	f(false, 2, 9, 4)
	f(false, 1, 10, 4)
	f(false, 1, 9, 1)
	f(false, 2, 4, 4, 2)
	f(false, 1, 4, 5)
}
