package tools

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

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
		args := append([]string{"export", "--plain", "-a", addr}, flags...)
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
	f(cmdline.ExitOK, 0, "another one of these flags", "--prefix", "order-", "--events", "Filled")

	got := runTool("export", "-a", addr, "--prefix", "cart-", "--events", "Filled", "--since", "2200-12-01")
	if strings.Count(got.stderr, "\n") != 1 || !strings.Contains(got.stderr, "--since 2200-12-01 excludes 1 older event") {
		t.Errorf("%+v, expected a warning about the time alone", got)
	}
}

// TestExport_Progress: large events at the start say nothing about the size of the others.
func TestExport_Progress(t *testing.T) {
	w := exportWriter{to: io.Discard, meter: newMeter(io.Discard, "export"), total: 1000}
	f := func(want string) {
		t.Helper()
		must(t, w.writeEvents(func(yield func(*client.Event, error) bool) {
			yield(&client.Event{Payload: []byte(strings.Repeat("x", 1<<20))}, nil)
		}))
		if line := w.meter.line(w.meter.began.Add(time.Second)); line != want {
			t.Errorf("got %q, expected %q", line, want)
		}
	}
	f("export: 1.0 MiB, 1.0 MiB/s, 1 of at most 1000 events")
	w.total = 1 // writers have appended more since the start
	f("export: 2.0 MiB, 2.0 MiB/s, 2 events")
}
