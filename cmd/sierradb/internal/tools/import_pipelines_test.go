package tools

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/node"
)

// These tests have files of several pipelines, of which the next is read while one is stored.

// importPipe imports what can't be checked first.
func importPipe(t *testing.T, addr string, pipe io.Reader) error {
	t.Helper()
	return newImporter(importClient(t, addr)).importAll(t.Context(), transactionsIn(pipe, frameCheck{}))
}

func TestImport_ResumesAcrossPipelines(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 4}), history(2*pipelineTransactions+500)
	slices.Reverse(lines) // so that times can't give the order
	stored := pipelineTransactions + 10
	err := importPipe(t, addr, strings.NewReader(strings.Join(lines[:stored], "")+"{\n"+strings.Join(lines[stored:], "")))
	if err == nil || !strings.HasPrefix(err.Error(), "line 5011: expected a complete JSON object") {
		t.Fatalf("got %v, expected an error for the line after %d others", err, stored)
	}
	stored-- // the invalid line might have continued the transaction before it
	if got := exported(t, addr); !slices.Equal(got, lines[:stored]) {
		t.Fatalf("%d lines are stored, or in another order; expected the %d before the error", len(got), stored)
	}
	importLines(t, addr, append(slices.Clone(lines), lines[7]), cmdline.ExitOK, "5491 events appended and 5010 already")
	if got := exported(t, addr); !slices.Equal(got, lines) {
		t.Errorf("%d of %d lines come back, or in another order", len(got), len(lines))
	}
}

// A stream that had one event would accept the second of the file, if the import took the stream for empty.
func TestImport_StreamThatHadEventsComesLate(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 4}), history(pipelineTransactions+20)
	for _, i := range []int{0, pipelineTransactions + 5, pipelineTransactions + 9} {
		lines[i] = `{"stream":"older"` + lines[i][strings.Index(lines[i], `,"name"`):]
	}
	importLines(t, addr, lines[:1], cmdline.ExitOK, "1 event appended")
	importLines(t, addr, lines[1:], cmdline.ExitOK, `1 stream had other events before, such as "older"`)
	if !slices.Equal(exported(t, addr), lines) {
		t.Error("the export has another order")
	}
}

// The import ends at once although the pipe stays open, and sends nothing of what it has read ahead.
func TestImport_RefusalEndsLaterPipelines(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 4}), history(2*pipelineTransactions+10)
	lines[97] = strings.Replace(lines[0], `"n"`, `"m"`, 1)
	idle, writer := io.Pipe()
	defer writer.Close()
	err := importPipe(t, addr, io.MultiReader(strings.NewReader(strings.Join(lines, "")), idle))
	if !errors.Is(err, client.ErrIDConflict) || !strings.HasPrefix(err.Error(), "line 98: ") {
		t.Fatalf("got %v, expected IDCONFLICT in line 98", err)
	}
	want := slices.DeleteFunc(slices.Clone(lines[1:pipelineTransactions]), func(line string) bool {
		return strings.Contains(line, `"s-0"`)
	})
	if got := exported(t, addr); !slices.Equal(got, slices.Concat(lines[:1], want)) {
		t.Errorf("%d lines are stored, expected the %d of the first pipeline that are not behind the refused one",
			len(got), 1+len(want))
	}
}
