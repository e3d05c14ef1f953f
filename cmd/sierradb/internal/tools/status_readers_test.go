package tools

import (
	"slices"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/node"
)

func TestStatus_NamesStuckReadersAndWhatItLacks(t *testing.T) {
	reader := func(name, state string) client.Value {
		return mapOf("user", "app", "name", name, "state", state, "nodes", listOf(valueOf(4)), "lag", 3,
			"stalled_ms", 61_200, "event_id", "e1")
	}
	gaps := listOf(mapOf("node", 1, "cause", "late"), mapOf("node", 5, "cause", "late"))
	readers := listOf(reader("sales", "reconnecting"), reader("mail", "ok"))
	got := readerLines(mapOf("readers", readers, "gaps", gaps), false)
	want := []string{
		"stuck reader: user app, name sales, at node 4; 3 events behind, no progress for 1m1s, keeps reconnecting; " +
			"it has not got past event e1",
		"note: the readers of nodes 1, 5 are not known, because no answer came in time",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	many := mapOf("readers", listOf(slices.Repeat([]client.Value{reader("a", "stalled")}, readerLinesMax+2)...))
	some, all := readerLines(many, false), readerLines(many, true)
	if some[len(some)-1] != "more stuck readers, which --all prints: 2" || len(all) != readerLinesMax+2 {
		t.Errorf("got %q, and with --all %q", some, all)
	}
}

func TestStatus_NamesTheFailureOfAReadModel(t *testing.T) {
	stuck := mapOf("user", "app", "name", "sales", "state", "failed", "nodes", listOf(valueOf(4)), "lag", 3,
		"stalled_ms", 2000, "event_id", "e1",
		"failure", mapOf("code", "STUCK", "event_id", "e3", "error", "KeyError at sales.py:41", "advice", "Correct it."))
	stopped := mapOf("user", "app", "name", "stock", "state", "failed", "nodes", listOf(), "stalled_ms", 9000,
		"failure", mapOf("code", "WRONGPOS", "advice", "Rebuild it."))
	want := []string{
		"stuck reader: user app, name sales, at node 4; 3 events behind, no progress for 2s; it fails on the transaction " +
			"of event e3: KeyError at sales.py:41. Correct it.",
		"stuck reader: user app, name stock, no progress for 9s; it has stopped with WRONGPOS. Rebuild it.",
	}
	if got := readerLines(mapOf("readers", listOf(stuck, stopped)), false); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStatus_ShowsReadersToWhoeverMayInspectAll(t *testing.T) {
	for rights, seesReaders := range map[string]bool{"read=* inspect=*": true, "read=order-* inspect=*": false} {
		users, err := access.Parse("default " + rights + "\n")
		must(t, err)
		addr := serving(t, node.Options{Buckets: 1, Users: users})
		model, err := client.New(client.Options{Addr: addr, Name: "sales", Connections: 1})
		must(t, err)
		ask(t, model, "CLIENT", "REPORT", "INCOMPLETE")
		out := runTool("status", addr).stdout
		hasReader := strings.Contains(out, "stuck reader: user default, name sales")
		if hasReader != seesReaders || strings.Contains(out, "a user needs") == seesReaders {
			t.Errorf("with %s, status prints\n%s", rights, out)
		}
		must(t, model.Close())
	}
}

func TestStatus_SaysWhichRightsShowReaders(t *testing.T) {
	want := []string{
		"note: to see stuck read models and other readers, a user needs admin=yes or both read=* and inspect=*",
	}
	if got := unseenReaders(&client.Error{Code: "NOPERM"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, err := range []error{nil, &client.Error{Code: "SYNTAX"}} {
		if got := unseenReaders(err); got != nil {
			t.Errorf("got %q after %v", got, err)
		}
	}
}
