package tools

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/node"
)

func TestImport_GoesByOneKindOfTime(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := history(300)
	f := func(before []any, want int, files ...[]string) {
		t.Helper()
		addr := serving(t, node.Options{Buckets: 4})
		if before != nil {
			do(t, addr, before...)
		}
		for _, file := range files {
			importLines(t, addr, file, cmdline.ExitOK, "")
		}
		got := 0
		since := client.Since(time.Date(2024, 1, 1, 0, 4, 0, 0, time.UTC))
		for _, err := range importClient(t, addr).Follow(t.Context(), client.All().Prefix("s-").UntilEnd(), since) {
			must(t, err)
			got++
		}
		if got != want {
			t.Errorf("after %q and %d imports, the read has %d events, want %d", before, len(files), got, want)
		}
	}
	f(nil, 60, lines)
	f(nil, 60, lines[:100], lines)
	f(nil, 60, lines[:100], lines[100:])
	f([]any{"EAPPEND", "a-1", "X"}, 300, lines)
	f([]any{"EAPPEND", "a-1", "X"}, 300, lines[:1], lines)
}

func TestImport_SaysWhereItStopsGoingByTimestamps(t *testing.T) {
	t.Chdir(t.TempDir())
	unsorted := history(100)
	slices.Reverse(unsorted)
	must(t, os.WriteFile("events.jsonl", []byte(strings.Join(unsorted, "")), 0o600))
	f := func(says bool, before ...any) {
		t.Helper()
		addr := serving(t, node.Options{Buckets: 4})
		if before != nil {
			do(t, addr, before...)
		}
		got := runTool("import", "-a", addr, "events.jsonl")
		hasLine := strings.Contains(got.stdout, "line 61 is older")
		if got.code != cmdline.ExitOK || hasLine != says || strings.Contains(got.stdout, "may skip") {
			t.Errorf("after %q: %+v", before, got)
		}
	}
	f(true)
	f(false, "EAPPEND", "a-1", "X")
}

func TestImport_ReadFromATimeSkipsNoEventOfAnUnsortedFile(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := history(600)
	unsorted := slices.Concat(lines[300:], lines[:300])
	f := func(files ...[]string) {
		t.Helper()
		addr := serving(t, node.Options{Buckets: 4})
		for _, file := range files {
			importLines(t, addr, file, cmdline.ExitOK, "")
		}
		since := time.Date(2024, 1, 1, 0, 9, 0, 0, time.UTC)
		newer, passed := 0, 0
		for e, err := range importClient(t, addr).Follow(t.Context(), client.All().UntilEnd(), client.Since(since)) {
			must(t, err)
			if !e.Time.Before(since) {
				newer++
			} else if e.Time.Minute() >= 5 {
				passed++
			}
		}
		if newer != 60 || passed != 0 {
			t.Errorf("the read has %d of 60 newer events, and %d older ones from the sorted part", newer, passed)
		}
	}
	f(unsorted)
	f(unsorted[:200], unsorted)
	f(unsorted[:302], unsorted)
}

func TestImport_ShowsOnlyStoredLinesAsDone(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{Buckets: 4})
	lines := history(20)
	must(t, os.WriteFile("events.jsonl", []byte(strings.Join(lines, "")), 0o600))
	call := importCall{serverCall: serverCall{address: addr, toolCall: &toolCall{
		name: "import", args: []string{"events.jsonl"}, stderr: t.Output(), stdout: &cmdline.Output{To: io.Discard},
		meter: newMeter(io.Discard, "import"),
	}}}
	db := importClient(t, addr) // the import would report a reader with another name
	m, storedAtEnd := call.meter, -1
	m.now = func() time.Time { // the meter asks after each step
		if m.name == "import" && m.total > 0 && m.done >= m.total && storedAtEnd < 0 {
			storedAtEnd = 0
			for _, err := range db.Follow(t.Context(), client.All().UntilEnd(), client.Start) {
				must(t, err)
				storedAtEnd++
			}
		}
		return time.Time{}
	}
	_, err := call.run()
	must(t, err)
	if storedAtEnd != len(lines) {
		t.Errorf("at 100 %%, the store has %d of %d events", storedAtEnd, len(lines))
	}
}
