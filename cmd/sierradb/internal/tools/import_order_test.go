package tools

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/core/route"
	"sierradb/node"
)

func clientAt(t *testing.T, addr string) *client.Client {
	t.Helper()
	db, err := client.New(client.Options{Addr: addr})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

// The order is lost in most runs, and the report has to be exact in all.
func TestImport_ReportsTheOrderBesideOtherWriters(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 4}), history(2*pipelineTransactions)
	must(t, os.WriteFile("events.jsonl", []byte(strings.Join(lines, "")), 0o600))
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for _, stream := range []string{"other-1", "other-2", "other-3"} {
		db := clientAt(t, addr)
		writers.Go(func() {
			for ctx.Err() == nil {
				_, _ = db.Append(ctx, client.NewEvent{Stream: stream, Name: "Other"})
			}
		})
	}
	got := runTool("import", "--json", "-a", addr, "events.jsonl")
	stop()
	writers.Wait()
	var report imported
	if err := json.Unmarshal([]byte(got.stdout), &report); err != nil || got.code != 0 || report.Appended != len(lines) {
		t.Fatalf("%+v", got)
	}
	latest, late := 0, 0
	for e, err := range clientAt(t, addr).Follow(t.Context(), client.All().Prefix("s-").UntilEnd(), client.Start) {
		must(t, err)
		var data struct{ N int }
		must(t, json.Unmarshal(e.Payload, &data))
		if data.N < latest {
			late++
		}
		latest = max(latest, data.N)
	}
	t.Logf("%d events come after later lines", late)
	if report.Overtaken != late {
		t.Errorf("the import reports %d", report.Overtaken)
	}
}

func TestImport_ReadsAPipelineBack(t *testing.T) {
	db := clientAt(t, serving(t, node.Options{Buckets: 4}))
	pipeline := transactionsOf(t, history(5))
	im := newImporter(db)
	position, err := db.End(t.Context())
	must(t, err, im.learnLengths(t.Context(), pipeline))
	for _, i := range []int{0, 3, 1, 2, 4} {
		im.sendAlone(t.Context(), pipeline[i])
	}
	for range 2 { // no event counts twice
		if !im.readBack(t.Context(), pipeline, position) || im.Overtaken != 2 {
			t.Errorf("%d events count as overtaken, expected 2", im.Overtaken)
		}
	}
}

// Another writer comes between two pipelines. Only a user who may read all streams can prove that it did no harm.
func TestImport_EstimatesTheOrderWithoutTheRightToRead(t *testing.T) {
	for readable, mayReport := range map[string]bool{"*": false, "s-*": true} {
		users, err := access.Parse("default write=* read=" + readable + "\n")
		must(t, err)
		db := clientAt(t, serving(t, node.Options{Buckets: 4, Users: users}))
		im := newImporter(db)
		im.readers.assumesNone = true
		var reports []bool
		for lines := range slices.Chunk(history(2*97), 97) {
			must(t, im.importAll(t.Context(), transactionsIn(strings.NewReader(strings.Join(lines, "")), frameCheck{})))
			reports = append(reports, im.Overtaken > 0)
			_, err := db.Append(t.Context(), client.NewEvent{Stream: "other", PartitionKey: route.HomeOf("s-1"), Name: "E"})
			must(t, err)
		}
		if !slices.Equal(reports, []bool{false, mayReport}) {
			t.Errorf("with read=%s, the two pipelines report a lost order: %v", readable, reports)
		}
	}
}
