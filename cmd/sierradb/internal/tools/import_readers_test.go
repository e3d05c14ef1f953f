package tools

import (
	"os"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/access"
	"sierradb/node"
)

func TestImport_NamesTheReadersThatRunMeanwhile(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("events.jsonl", []byte(strings.Join(history(50), "")), 0o600))
	f := func(buckets int, rights string, hasReader bool, want string) {
		t.Helper()
		users, err := access.Parse("default read=* write=* " + rights + "\n")
		must(t, err)
		addr := serving(t, node.Options{Buckets: buckets, Users: users})
		if hasReader {
			reader, err := client.New(client.Options{Addr: addr, Name: "sales", Connections: 1})
			must(t, err)
			defer reader.Close()
			end, err := reader.End(t.Context())
			must(t, err)
			ask(t, reader, "EPREAD", "*", "FROM", end)
		}
		got := runTool("import", "-a", addr, "events.jsonl")
		if got.code != cmdline.ExitOK || !strings.Contains(got.stderr, want) ||
			strings.Count(got.stderr, "\n") != min(len(want), 1) {
			t.Errorf("%d buckets, %q: got %+v, want one line with %q, or none", buckets, rights, got, want)
		}
	}
	f(4, "admin=yes", true, `: "sales" (user default). Rebuild each of them that reads several buckets`)
	f(4, "admin=yes", false, "")
	f(1, "admin=yes", true, "")
	f(4, "", true, "not all readers could be seen")
	f(1, "", true, "")
}
