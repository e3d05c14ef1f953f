package clients

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestAnalystsGuide runs the manual's export and its query for DuckDB, while the shape of an event changes twice.
func TestAnalystsGuide(t *testing.T) {
	slowtest.Skip(t)
	e2e.NeedClients(t)
	page, err := os.ReadFile("../../../../docs/guides/import-export.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Events for analysts")
	blocks := e2e.CodeBlock.FindAllStringSubmatch(section, 2)
	export, query := strings.TrimSpace(blocks[0][2]), blocks[1][2]
	s, sh := e2e.Start(t, ""), e2e.StartShell(t)
	c := e2e.Dial(t, s.Addr)
	const run = "import duckdb, sys; print(duckdb.sql(sys.stdin.read()).fetchall())"
	f := func(millis, payload, want string) {
		t.Helper()
		c.Must(t, "EAPPEND", "order-1", "Placed", "PAYLOAD", "\xff")
		c.Must(t, "EAPPEND", "order-1", "Paid", "TIMESTAMP", millis, "PAYLOAD", payload)
		sh.Run(t, fmt.Sprintf("%s --address %s\n", export, s.Addr))
		got := sh.Run(t,
			fmt.Sprintf("'%s' -c '%s' <<'SQL' || true\n%sSQL\n", os.Getenv("SIERRADB_E2E_PYTHON"), run, query))
		if !strings.Contains(got, want) {
			t.Fatalf("after %s the query gives\n%s\nwant %s", payload, got, want)
		}
	}
	const january, february = "1768000000000", "1770000000000"
	f(february, `{"cents": 100, "note": "\ud83d"}`, "[('2026-02', 100)]")
	f(january, "{\n  \"amount\": {\"cents\": 250}\n}\n", "[('2026-01', 250), ('2026-02', 100)]")
	f(february, `{"euros": 3}`, "unknown shape")
}
