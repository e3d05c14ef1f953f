package tools

import (
	"slices"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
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

func TestExport_FilterThatMatchesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{Buckets: 1})
	f := func(code, events int, want string, flags ...string) {
		t.Helper()
		args := append([]string{"export", "-a", addr}, flags...)
		if got := wantStderr(t, code, want, args...); strings.Count(got, "\n") != events {
			t.Errorf("%q gives %q, expected %d events", flags, got, events)
		}
	}
	f(cmdline.ExitOK, 0, "has no events")
	do(t, addr, "EAPPEND", "order-1", "Shop.Placed, Shop")
	do(t, addr, "EAPPEND", "order-1", "Paid,Late")
	do(t, addr, "EAPPEND", "cart-1", "Filled")
	f(cmdline.ExitUsage, 0, `"Shop.Placed,, Shop" is one name`, "--events", "Shop.Placed, Shop")
	f(cmdline.ExitOK, 1, "", "--events", "Shop.Placed,, Shop")
	f(cmdline.ExitOK, 3, "", "--events", "Shop.Placed,, Shop", "--events", "Paid,,Late,Filled")
	f(cmdline.ExitOK, 0, commaAdvice, "--events", "Paid,Late")
	f(cmdline.ExitOK, 1, `no exported event has a name in ["paid"]`, "--events", "Filled,paid")
	f(cmdline.ExitOK, 0, "repeat --prefix", "--prefix", "order-,cart-")
	f(cmdline.ExitOK, 2, `no exported stream begins with "Cart-"`, "--prefix", "order-", "--prefix", "Cart-")
	f(cmdline.ExitOK, 0, "no event matches the filter", "--tag", "a")
}
