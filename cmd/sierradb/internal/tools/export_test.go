package tools

import (
	"slices"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/node"
)

// TestExport_EmptyPages exports an event behind more unwanted events than the server passes over for one page.
func TestExport_EmptyPages(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{Buckets: 1})
	db, err := client.New(client.Options{Addr: addr})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	do := func(words ...any) client.Value {
		t.Helper()
		v, err := db.Do(t.Context(), words...)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	for range 132 {
		do(append([]any{"EMAPPEND", "{a}"}, slices.Repeat([]any{"{a}sensor", "Measured"}, 1000)...)...)
	}
	do("EAPPEND", "{a}refund", "Refunded")
	f := func(filter []any, flags ...string) {
		t.Helper()
		page := do(append([]any{"EPREAD", "*", "FROM", 0}, filter...)...)
		events, _ := page.Get("events")
		hasMore, _ := page.Get("has_more")
		if more, _ := hasMore.Bool(); !more || len(events.Elems) > 0 {
			t.Fatalf("the first page with %v has %d events and has_more %t: this test needs an empty one with more",
				filter, len(events.Elems), more)
		}
		if got := exported(t, addr, flags...); len(got) != 1 || !strings.Contains(got[0], "Refunded") {
			t.Errorf("export %v gives %.200q, expected the refund", flags, got)
		}
	}
	f([]any{"EVENTS", "Refunded,$erased"}, "--events", "Refunded,$erased") // the index does not help with these filters
	f([]any{"PREFIX", "{a}refund"}, "--prefix", "{a}refund")
	do("ETRIM", "{a}sensor", "MAXLEN", 0)
	f(nil)
}
