package tools

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/node"
)

// servingCustomer returns the address of a store whose stream customer has three events.
func servingCustomer(t *testing.T) string {
	t.Helper()
	addr := serving(t, node.Options{Buckets: 1})
	importLines(t, addr, []string{moved(0, 0), moved(1, 1), moved(2, 2)}, cmdline.ExitOK, "3 events appended")
	return addr
}

// pipeToStdin makes the standard input a pipe with a short text.
func pipeToStdin(t *testing.T, text string) {
	r, w, err := os.Pipe()
	must(t, err)
	_, err = io.WriteString(w, text)
	must(t, err, w.Close())
	stdin := os.Stdin
	os.Stdin = r
	t.Cleanup(func() {
		os.Stdin = stdin
		r.Close()
	})
}

const customerHasGaps = `lacks deleted events of 1 stream ("customer")`

func TestImport_RefusesStreamsWithGaps(t *testing.T) {
	for name, deletion := range map[string][]any{
		"trimmed":     {"ETRIM", "customer", "MAXLEN", 2},
		"erased":      {"EERASE", movedID(1)},
		"last erased": {"EERASE", movedID(2)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			source, target := servingCustomer(t), serving(t, node.Options{Buckets: 1})
			do(t, source, deletion...)
			do(t, source, "EAPPEND", "customer", "Moved", "PARTITION_KEY", uuid.UUID{1})
			wantStderr(t, cmdline.ExitOK, customerHasGaps, "export", "-a", source)

			framed := exportedWithFrame(t, source)
			importLines(t, target, framed, cmdline.ExitError, customerHasGaps)
			importLines(t, target, exportedWithFrame(t, source, "--prefix", "c"), cmdline.ExitError, customerHasGaps)
			pipeToStdin(t, strings.Join(framed, ""))
			wantStderr(t, cmdline.ExitError, customerHasGaps, "import", "-a", target, "-")
			if got := exported(t, target); len(got) > 0 {
				t.Fatalf("the refused imports have stored %q", got)
			}

			importLines(t, target, framed, cmdline.ExitOK, customerHasGaps, "--accept-gaps")
			importLines(t, target, framed, cmdline.ExitOK, "0 events appended and 3 already there", "--accept-gaps")
			importLines(t, target, framed, cmdline.ExitError, customerHasGaps)
			// This target has the deleted event from an earlier import.
			importLines(t, servingCustomer(t), framed, cmdline.ExitOK, "1 event appended and 2 already there")
		})
	}
}

func TestImport_RefusesAGapThatAroseDuringTheExport(t *testing.T) {
	t.Chdir(t.TempDir())
	source, target := servingCustomer(t), serving(t, node.Options{Buckets: 1})
	out := hookedWriter{afterFirstLine: func() { do(t, source, "EERASE", movedID(1)) }}
	if code := Run([]string{"export", "-a", source}, &out, t.Output()); code != cmdline.ExitOK {
		t.Fatalf("the exit code is %d", code)
	}
	importLines(t, target, []string{out.text.String()}, cmdline.ExitError, "line 4: the export "+customerHasGaps)
}

func TestExport_GapsThatOnlyWarn(t *testing.T) {
	t.Chdir(t.TempDir())
	source := servingCustomer(t)
	f := func(warning string, flags ...string) {
		t.Helper()
		file := wantStderr(t, cmdline.ExitOK, warning, slices.Concat([]string{"export", "-a", source}, flags)...)
		importLines(t, serving(t, node.Options{Buckets: 1}), []string{file}, cmdline.ExitOK, "appended")
	}
	f(`leaves gaps in at least 1 stream ("customer")`, "--since", "2024-01-01T00:00:01Z")
	do(t, source, "EAPPEND", "snapshot-{customer}", "Snapshot")
	do(t, source, "EAPPEND", "snapshot-{customer}", "Snapshot")
	do(t, source, "ETRIM", "snapshot-{customer}", "MAXLEN", 1)
	f("")
	for stream, name := range map[string]string{"snapshot-{customer}": "Reset", "{Shop}snapshots-1": "shop:Snapshot"} {
		do(t, source, "EAPPEND", stream, name, "METADATA", 1)
		do(t, source, "EAPPEND", stream, name, "METADATA", 2)
		do(t, source, "ETRIM", stream, "MAXLEN", 1)
		f("")
	}
}

// The target would take such a stream for a new one.
func TestImport_RefusesStreamsThatAreDeletedEntirely(t *testing.T) {
	t.Chdir(t.TempDir())
	const emptied = "streams that are deleted entirely, which had at least 3 events"
	source, target := servingCustomer(t), serving(t, node.Options{Buckets: 1})
	do(t, source, "EAPPEND", "other", "Made")
	do(t, source, "ETRIM", "customer", "MAXLEN", 0)
	file := []string{wantStderr(t, cmdline.ExitOK, emptied, "export", "-a", source)}
	importLines(t, target, file, cmdline.ExitError, emptied)
	importLines(t, target, file, cmdline.ExitOK, "1 event appended", "--accept-gaps")
}

func TestImport_AcceptsSnapshotsThatWereReplacedDuringTheExport(t *testing.T) {
	t.Chdir(t.TempDir())
	source, target := servingCustomer(t), serving(t, node.Options{Buckets: 1})
	do(t, source, "EAPPEND", "snapshot-{customer}", "Snapshot")
	out := hookedWriter{afterFirstLine: func() {
		do(t, source, "EAPPEND", "snapshot-{customer}", "Snapshot")
		do(t, source, "ETRIM", "snapshot-{customer}", "MAXLEN", 1)
	}}
	if code := Run([]string{"export", "-a", source}, &out, t.Output()); code != cmdline.ExitOK {
		t.Fatalf("the exit code is %d", code)
	}
	importLines(t, target, []string{out.text.String()}, cmdline.ExitOK, "3 events appended")
}

func TestExport_NewSnapshotsHideNoStreamThatIsDeletedEntirely(t *testing.T) {
	t.Chdir(t.TempDir())
	source := servingCustomer(t)
	do(t, source, "EAPPEND", "cart", "Made")
	do(t, source, "ETRIM", "cart", "MAXLEN", 0)
	out := hookedWriter{afterFirstLine: func() { do(t, source, "EAPPEND", "snapshot-{customer}", "Snapshot") }}
	var warnings strings.Builder
	Run([]string{"export", "-a", source}, &out, &warnings)
	if !strings.Contains(warnings.String(), "deleted entirely") {
		t.Errorf("got the warnings %q", warnings.String())
	}
}

func TestExport_NewEventsAreNoDeletedOnes(t *testing.T) {
	t.Chdir(t.TempDir())
	source := servingCustomer(t)
	db := clientAt(t, source)
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				db.Do(ctx, "EAPPEND", "customer", "Moved")
			}
		})
	}
	for range 10 {
		if got := runTool("export", "-a", source); got.stderr != "" {
			t.Fatalf("got the warnings %q", got.stderr)
		}
	}
}

func TestExport_ErasedSnapshotsAreNoStream(t *testing.T) {
	t.Chdir(t.TempDir())
	withOptions(t, "data", node.Options{}, func(addr string, _ *node.DB, c *client.Client) {
		for _, stream := range []string{"guest-1", "{hotel}-guest-2", "guest-3"} {
			ask(t, c, "EAPPEND", stream, "Registered")
			ask(t, c, "EAPPEND", stream, "Forgotten")
			ask(t, c, "ETRIM", stream, "MAXLEN", 1, "ERASE")
			_, err := c.EraseSnapshots(t.Context(), client.StreamID{ID: stream})
			must(t, err)
		}
		ask(t, c, "EAPPEND", "snapshot-{guest-3}", "Snapshot")
		if got := runTool("export", "-a", addr); !strings.Contains(got.stderr, "3 streams") ||
			strings.Contains(got.stderr, "deleted entirely") {
			t.Errorf("got the warnings %q", got.stderr)
		}
		ask(t, c, "EAPPEND", "cart-1", "Filled")
		ask(t, c, "ETRIM", "cart-1", "MAXLEN", 0)
		wantStderr(t, cmdline.ExitOK, "deleted entirely, which had at least 1 event:", "export", "-a", addr)
	})
}

func TestGapFinder_CountsMoreStreamsThanItLists(t *testing.T) {
	found := newGapFinder()
	for _, version := range []uint64{1, 3, 4} {
		for i := range listedGapsMax + 2 {
			found.take(&client.Event{Stream: fmt.Sprint(i), Version: version})
		}
	}
	gaps := found.gaps
	if gaps.Count != listedGapsMax+2 || len(gaps.Streams) != listedGapsMax || gaps.Streams[0].Version != 3 ||
		!strings.HasSuffix(gaps.String(), `"19", 9982 not shown)`) {
		t.Errorf("got %s, with %d listed, the first as %+v", gaps, len(gaps.Streams), gaps.Streams[0])
	}
}

func TestImport_NamesItsTarget(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{Buckets: 1})
	importLines(t, addr, []string{moved(0, 0)}, cmdline.ExitOK, addr)
	importLines(t, addr, []string{moved(0, 0)}, cmdline.ExitOK, `"address":"`+addr, "--json")
	importLines(t, addr, []string{strings.Replace(moved(0, 0), "Moved", "Left", 1)}, cmdline.ExitError, addr)
}
