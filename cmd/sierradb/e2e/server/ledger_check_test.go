package server

import (
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// A ledger that never found a fault proves nothing: each kind is shown one.
func TestLedger_FindsFaults(t *testing.T) {
	key := e2e.DefaultKey("s")
	history := func() (*e2e.Ledger, e2e.Dump) {
		l := e2e.NewLedger()
		l.Add([]*e2e.Record{
			{ID: "a", Stream: "s", Key: key, Payload: "1", Version: 0, Txn: 1, Acked: true, Partition: 0, Sequence: 0},
			{ID: "b", Stream: "s", Key: key, Payload: "2", Version: 1, Txn: 2, Acked: true, Partition: 0, Sequence: 1},
			{ID: "c", Stream: "s", Key: key, Payload: "3", Version: 2, Txn: 2, Acked: true, Partition: 0, Sequence: 2},
			{ID: "d", Stream: "s", Key: key, Payload: "4", Version: 3, Txn: 3},
		})
		return l, e2e.Dump{{
			{ID: "a", Stream: "s", Key: key, Payload: "1", Version: 0, Sequence: 0},
			{ID: "b", Stream: "s", Key: key, Payload: "2", Version: 1, Sequence: 1},
			{ID: "c", Stream: "s", Key: key, Payload: "3", Version: 2, Sequence: 2},
		}}
	}
	f := func(what, want string, corruption func(l *e2e.Ledger, d e2e.Dump)) {
		t.Helper()
		l, d := history()
		corruption(l, d)
		faults := strings.Join(l.Check(d), "\n")
		if want == "" && faults != "" || !strings.Contains(faults, want) {
			t.Errorf("%s: got faults %q, want %q", what, faults, want)
		}
	}
	f("as it should be", "", func(*e2e.Ledger, e2e.Dump) {})
	f("an event of unknown fate landed", "", func(_ *e2e.Ledger, d e2e.Dump) {
		d[0] = append(d[0], e2e.Stored{ID: "d", Stream: "s", Key: key, Payload: "4", Version: 3, Sequence: 3})
	})
	f("loss", "lost: event c", func(_ *e2e.Ledger, d e2e.Dump) { d[0] = d[0][:2] })
	f("torn transaction", "torn: 1 of 2", func(_ *e2e.Ledger, d e2e.Dump) { d[0] = d[0][:2] })
	f("another payload", "stored as", func(_ *e2e.Ledger, d e2e.Dump) { d[0][1].Payload = "x" })
	f("another partition key", "stored as", func(_ *e2e.Ledger, d e2e.Dump) { d[0][1].Key = "x" })
	f("invented", "never sent", func(l *e2e.Ledger, _ e2e.Dump) { delete(l.ByID, "c") })
	f("twice", "stored twice", func(_ *e2e.Ledger, d e2e.Dump) { d[0] = append(d[0], d[0][2]) })
	f("gap in sequences", "position 2 holds", func(_ *e2e.Ledger, d e2e.Dump) { d[0][2].Sequence = 3 })
	f("gap in versions", "version 3 stands where 2 should", func(_ *e2e.Ledger, d e2e.Dump) { d[0][2].Version = 3 })
	f("moved", "acknowledged at partition 0 sequence 2: stored as", func(l *e2e.Ledger, d e2e.Dump) {
		d[0][1], d[0][2] = d[0][2], d[0][1]
		d[0][1].Sequence, d[0][2].Sequence = 1, 2
	})
}

func TestDump_Diff(t *testing.T) {
	d := e2e.Dump{{{ID: "a"}}, {{ID: "b"}, {ID: "c"}}}
	f := func(other e2e.Dump, want string) {
		t.Helper()
		if got := d.Diff(other); !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("diff of %v and %v = %q, want %q", d, other, got, want)
		}
	}
	f(e2e.Dump{{{ID: "a"}}, {{ID: "b"}, {ID: "c"}}}, "")
	f(e2e.Dump{{{ID: "a"}}, {{ID: "b"}}}, "lost ")
	f(e2e.Dump{{{ID: "a"}, {ID: "x"}}, {{ID: "b"}, {ID: "c"}}}, "gained ")
	f(e2e.Dump{{{ID: "a", Payload: "x"}}, {{ID: "b"}, {ID: "c"}}}, "partition 0 sequence 0: a version 0")
}
