package tools

import (
	"os"
	"slices"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/access"
	"sierradb/node"
)

// startReader leaves a connection that the server lists as the reader sales.
func startReader(t *testing.T, addr string) {
	t.Helper()
	reader, err := client.New(client.Options{Addr: addr, Name: "sales", Connections: 1})
	must(t, err)
	t.Cleanup(func() { must(t, reader.Close()) })
	end, err := reader.End(t.Context())
	must(t, err)
	ask(t, reader, "EPREAD", "*", "FROM", end)
}

func TestImport_SlowsDownOnlyIfAReaderMayRun(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("events.jsonl", []byte(strings.Join(history(50), "")), 0o600))
	f := func(buckets int, rights string, hasReader bool, want string, flags ...string) {
		t.Helper()
		users, err := access.Parse("default read=* write=* " + rights + "\n")
		must(t, err)
		addr := serving(t, node.Options{Buckets: buckets, Users: users})
		if hasReader {
			startReader(t, addr)
		}
		wantStderr(t, cmdline.ExitOK, want, append([]string{"import", "-a", addr, "events.jsonl"}, flags...)...)
	}
	f(4, "admin=yes", true, `these readers are running: "sales" (user default)`)
	f(4, "admin=yes", true, `"sales"`, "--no-readers")
	f(4, "admin=yes", false, "")
	f(1, "admin=yes", true, "")
	f(4, "", true, `"sales"`, "--no-readers")
	f(4, "", false, "")
	f(4, "groups=mail", false, "add --no-readers")
	f(4, "groups=mail", false, "", "--no-readers")
	f(1, "groups=mail", true, "")
}

// transactionsOf returns the transactions of some lines.
func transactionsOf(t *testing.T, lines []string) (all []*lineGroup) {
	t.Helper()
	for g, err := range transactionsIn(strings.NewReader(strings.Join(lines, "")), frameCheck{}) {
		must(t, err)
		all = append(all, g)
	}
	return all
}

func TestImport_WritesToOneBucketAtATimeBesideAReader(t *testing.T) {
	addr := serving(t, node.Options{Buckets: 4})
	im := newImporter(importClient(t, addr))
	im.queues = askQueueRoom(t.Context(), im.db)
	all := transactionsOf(t, history(50))
	startReader(t, addr)
	for rest := all; len(rest) > 0; {
		pipeline := im.nextPipeline(rest)
		if im.firstOfLastBucket(pipeline) != 0 {
			t.Fatalf("the pipeline from line %d on goes to several buckets", pipeline[0].line)
		}
		rest = rest[len(pipeline):]
	}
	must(t, im.readers.finish(im.db, 0))
	if err := im.readers.finish(im.db, 2); err == nil || !strings.Contains(err.Error(), `2 events after later lines`) {
		t.Errorf("with events that were stored out of order, the result is %v", err)
	}
}

// importClient returns a client with the name by which an import knows its own reads.
func importClient(t *testing.T, addr string) *client.Client {
	t.Helper()
	call := serverCall{toolCall: &toolCall{name: "import", stderr: t.Output()}, address: addr}
	db, err := call.connect(t.Context())
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

func TestImport_FailsForAReaderThatBeginsDuringAFastPipeline(t *testing.T) {
	addr := serving(t, node.Options{Buckets: 4})
	im := newImporter(importClient(t, addr))
	im.queues = askQueueRoom(t.Context(), im.db)
	all := transactionsOf(t, history(50))
	if !slices.Equal(im.nextPipeline(all), all) {
		t.Fatal("without a reader, the pipeline lacks transactions")
	}
	startReader(t, addr)
	err := im.readers.finish(im.db, 0)
	if err == nil || !strings.Contains(err.Error(), `"sales" (user default); rebuild`) {
		t.Errorf("got %v, expected an error that names the reader", err)
	}
}
