package tools

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/event"
	"sierradb/node"
	"sierradb/vfs"
)

// appendingWriter lets a writer be faster than the export that it takes.
type appendingWriter struct {
	text       strings.Builder
	appendMore func()
}

func (w *appendingWriter) Write(p []byte) (int, error) {
	w.appendMore()
	return w.text.Write(p)
}

func TestExport_EndsBesideFasterWriters(t *testing.T) {
	addr := serving(t, node.Options{Buckets: 4}) // three of them stay idle
	db, err := client.New(client.Options{Addr: addr})
	must(t, err)
	defer db.Close()
	appendMany := func(name string, count int) {
		command := []any{"EAPPEND", "busy", name, "PAYLOAD", strings.Repeat("x", 200)}
		for _, r := range db.Pipeline(t.Context(), slices.Repeat([][]any{command}, count)...) {
			must(t, r.Err)
		}
	}
	appendMany("Before", 4500)
	writes := 0
	out := &appendingWriter{appendMore: func() {
		writes++
		if writes < 4 {
			appendMany("Later", 1000)
		}
	}}
	code := Run([]string{"export", "-a", addr}, out, io.Discard)
	before, later := strings.Count(out.text.String(), `"Before"`), strings.Count(out.text.String(), `"Later"`)
	if code != cmdline.ExitOK || before != 4500 || later != 0 {
		t.Errorf("the export exits with %d, and has %d old events and %d new ones", code, before, later)
	}
}

// The buckets report their ends at different moments, so new events may come before the last old one.
func TestBoundedReader_SkipsNothing(t *testing.T) {
	addr := serving(t, node.Options{Buckets: 4})
	db, err := client.New(client.Options{Addr: addr})
	must(t, err)
	defer db.Close()
	const transactions = 12
	var ends [][]event.Place // after each transaction
	for i := range transactions {
		key := fmt.Sprintf("{k%d}", i%5)
		do(t, addr, "EMAPPEND", key, key+"1", "Debited", key+"2", "Noted", key+"3", "Credited")
		r, err := newBoundedReader(t.Context(), db, new(filterFlags))
		must(t, err)
		ends = append(ends, r.ends)
	}
	for each, filter := range map[int]*filterFlags{3: {}, 2: {events: []string{"Debited", "Credited"}}} {
		for last := 1; last < transactions; last++ {
			r, err := newBoundedReader(t.Context(), db, filter)
			must(t, err)
			for b := range r.ends { // only the bucket of the last old transaction has answered late
				r.ends[b] = ends[0][b]
				if ends[last][b] != ends[last-1][b] {
					r.ends[b] = ends[last][b]
				}
			}
			events := 0
			for page, err := range r.pages(t.Context(), client.Start) {
				must(t, err)
				events += len(page.Events)
			}
			rest, reached := 0, r.reached
			lateEnds := r.ends
			r.ends = ends[transactions-1]
			for page, err := range r.pages(t.Context(), reached) {
				must(t, err)
				rest += len(page.Events)
			}
			if events+rest != each*transactions {
				t.Fatalf("with %s, %d events follow the first %d", filter, rest, events)
			}
			r.ends = lateEnds
			files, err := openRowFiles(vfs.NewMem(vfs.MemOptions{}), filter.String())
			must(t, err)
			w := rowWriter{files: files, fileBytes: 1, meter: newMeter(io.Discard, "export"), unused: new(unusedFilter)}
			must(t, w.writeEvents(t.Context(), r))
			if want := each * (last + 1); events != want || w.rows != want {
				t.Fatalf("with %s, there are %d events and %d rows, want %d", filter, events, w.rows, want)
			}
			r.ends = ends[transactions-1]
			must(t, w.writeEvents(t.Context(), r))
			if w.rows != each*transactions {
				t.Fatalf("with %s, two runs write %d rows", filter, w.rows)
			}
		}
	}
}
