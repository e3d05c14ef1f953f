package tools

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/node"
)

func saveLines(t *testing.T, name string, lines ...[]string) {
	t.Helper()
	must(t, os.WriteFile(name, []byte(strings.Join(slices.Concat(lines...), "")), 0o600))
}

// exportedAfter returns the export that continues some earlier ones.
func exportedAfter(t *testing.T, addr string, earlier []string, flags ...string) []string {
	t.Helper()
	saveLines(t, "earlier.jsonl", earlier)
	return exportedWithFrame(t, addr, append(flags, "--after", "earlier.jsonl")...)
}

// deletedIn returns the deletions that an export lists.
func deletedIn(lines []string) (deleted []deletedRef) {
	for _, line := range lines {
		l, _ := parseFrameLine([]byte(line), io.EOF)
		deleted = append(deleted, l.Deleted...)
	}
	return deleted
}

func TestExportAfter_PiecesMakeTheWhole(t *testing.T) {
	t.Chdir(t.TempDir())
	for seed, flags := range [][]string{nil, {"--prefix", "{k1}", "--prefix", "{k2}"}} {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		source, target := serving(t, node.Options{Buckets: 4}), serving(t, node.Options{Buckets: 2})
		pieces := exportedWithFrame(t, source, flags...)
		for _, transactions := range []int{9, 0, 1, 9} {
			for range transactions {
				key := fmt.Sprintf("{k%d}", random.IntN(5))
				due := 1900000000000 + random.IntN(1000)
				do(t, source, "EMAPPEND", key, key+"a", "Planned", "DUE", due, key+"b", "Noted")
			}
			piece := exportedAfter(t, source, pieces, flags...)
			want := fmt.Sprint(len(piece)-2, " events appended and 0 already there")
			importLines(t, target, piece, cmdline.ExitOK, want)
			pieces = append(pieces, piece...)
		}
		events := func(addr string, flags ...string) (lines []string) {
			for _, line := range exported(t, addr, flags...) {
				line, _, _ = strings.Cut(line, `"transaction"`) // an import gives new ids to transactions
				lines = append(lines, line)
			}
			return lines
		}
		if got, want := events(target), events(source, flags...); !slices.Equal(got, want) ||
			!strings.Contains(got[0], `"due"`) {
			t.Errorf("the target has %q, want %q", got, want)
		}
	}
}

func TestImport_RefusesAPieceWithoutTheEarlierOnes(t *testing.T) {
	t.Chdir(t.TempDir())
	const importEarlier = "import the earlier export to its end first"
	source, target := servingCustomer(t), serving(t, node.Options{Buckets: 1})
	do(t, source, "EAPPEND", "other", "Made")
	first := exportedWithFrame(t, source)
	empty := exportedAfter(t, source, first)
	do(t, source, "EAPPEND", "customer", "Left")
	third := exportedAfter(t, source, slices.Concat(first, empty))
	importLines(t, target, third, cmdline.ExitError, importEarlier)

	// The store refuses an event of the first piece, in the same batch as the last one.
	blocked := serving(t, node.Options{Buckets: 1})
	do(t, blocked, "EAPPEND", "{customer}other", "Made", "EVENT_ID", movedID(1))
	importLines(t, blocked, first, cmdline.ExitError, "IDCONFLICT")
	importLines(t, blocked, third, cmdline.ExitError, importEarlier)

	importLines(t, target, first, cmdline.ExitOK, "4 events appended")
	do(t, target, "ETRIM", "other", "MAXLEN", 0)
	importLines(t, target, third, cmdline.ExitOK, "1 event appended")
	importLines(t, target, third, cmdline.ExitOK, "0 events appended and 1 already there")
}

// The events of the earlier export must not be reported, since the report advises to delete them.
func TestImport_ResumesAPieceWithoutReportingTheEarlierEvents(t *testing.T) {
	t.Chdir(t.TempDir())
	source, target := servingCustomer(t), servingCustomer(t)
	first := exportedWithFrame(t, source)
	do(t, source, "EAPPEND", "customer", "Left")
	second := exportedAfter(t, source, first)
	importLines(t, target, second, cmdline.ExitOK, "1 event appended")
	importLines(t, target, second, cmdline.ExitOK, "1 already there, in 1 stream\nthe target was")
}

func TestExportAfter_ListsDeletions(t *testing.T) {
	for name, c := range map[string]struct {
		deletion []any
		want     deletedRef
		refused  uuid.UUID
	}{
		"trimmed":      {[]any{"ETRIM", "customer", "MAXLEN", 2}, deletedRef{Before: new(movedID(1))}, movedID(0)},
		"erased":       {[]any{"EERASE", movedID(2)}, deletedRef{ID: new(movedID(2))}, movedID(2)},
		"whole stream": {[]any{"ETRIM", "customer", "MAXLEN", 0}, deletedRef{}, movedID(0)},
		"all erased":   {[]any{"ETRIM", "customer", "MAXLEN", 0, "ERASE"}, deletedRef{Erase: true}, movedID(0)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			source, target := servingCustomer(t), servingCustomer(t)
			first := exportedWithFrame(t, source)
			do(t, source, c.deletion...)
			do(t, source, "EAPPEND", "other", "Made")
			second := exportedAfter(t, source, first)
			c.want.Stream = "customer"
			if got := deletedIn(second); !reflect.DeepEqual(got, []deletedRef{c.want}) {
				t.Errorf("the export lists %v, want %v", got, c.want)
			}
			importLines(t, target, second, cmdline.ExitError, "the source has deleted event "+c.refused.String())
			do(t, target, c.deletion...)
			importLines(t, target, second, cmdline.ExitOK, "1 event appended")
			do(t, target, "ETRIM", "customer", "MAXLEN", 1) // the target may delete more than the source
			importLines(t, target, second, cmdline.ExitOK, "0 events appended", "--accept-gaps")
		})
	}
}

func TestImport_RefusesAGapBetweenPieces(t *testing.T) {
	t.Chdir(t.TempDir())
	source, target := servingCustomer(t), servingCustomer(t)
	first := exportedWithFrame(t, source)
	do(t, source, "EMAPPEND", "{customer}", "customer", "Lost", "customer", "Kept")
	do(t, source, "ETRIM", "customer", "MAXLEN", 1)
	do(t, target, "ETRIM", "customer", "MAXLEN", 0)
	second := exportedAfter(t, source, first)
	importLines(t, target, second, cmdline.ExitError, customerHasGaps)
	importLines(t, target, second, cmdline.ExitOK, "1 event appended", "--accept-gaps")
}

// The target has had the deleted events, and has deleted them too, so it shows that they are missing.
func TestImport_AcceptsAGapThatTheTargetShows(t *testing.T) {
	t.Chdir(t.TempDir())
	f := func(names ...string) {
		t.Helper()
		source, target := servingCustomer(t), servingCustomer(t)
		first := exportedWithFrame(t, source)
		for _, name := range names {
			do(t, source, "EAPPEND", "customer", name)
		}
		do(t, source, "ETRIM", "customer", "MAXLEN", 1, "ERASE")
		second := exportedAfter(t, source, first)
		importLines(t, target, second, cmdline.ExitError, "the source has deleted event")
		do(t, target, "ETRIM", "customer", "MAXLEN", 0, "ERASE")
		importLines(t, target, second, cmdline.ExitOK, "1 event appended")
	}
	f("Forgotten")
	f("Left", "Forgotten")
	f("Moved")
}

func TestImport_RefusesAStreamThatCameAndWentBetweenPieces(t *testing.T) {
	t.Chdir(t.TempDir())
	source, target := servingCustomer(t), servingCustomer(t)
	first := exportedWithFrame(t, source)
	do(t, source, "EAPPEND", "cart", "Made")
	do(t, source, "ETRIM", "cart", "MAXLEN", 0)
	do(t, source, "EAPPEND", "other", "Made")
	second := exportedAfter(t, source, first)
	importLines(t, target, second, cmdline.ExitError, `1 stream ("cart")`)
	importLines(t, target, second, cmdline.ExitOK, "1 event appended", "--accept-gaps")
}

func TestImport_RefusesAnErasedEventAtTheEndOfTheTarget(t *testing.T) {
	t.Chdir(t.TempDir())
	source, target := servingCustomer(t), servingCustomer(t)
	first := exportedWithFrame(t, source)
	do(t, source, "EAPPEND", "customer", "Moved", "EVENT_ID", movedID(3))
	do(t, source, "EERASE", movedID(3))
	importLines(t, target, exportedAfter(t, source, first), cmdline.ExitError, customerHasGaps)
}

// A decision passes over erased events, but must fail for trimmed ones.
func TestExportAfter_ListsATrimBeforeAnErasedEventAsATrim(t *testing.T) {
	t.Chdir(t.TempDir())
	source := servingCustomer(t)
	first := exportedWithFrame(t, source)
	do(t, source, "EERASE", movedID(2))
	do(t, source, "ETRIM", "customer", "MAXLEN", 2)
	customer := streamRef{Stream: "customer"}
	want := []deletedRef{{streamRef: customer, ID: new(movedID(2))}, {streamRef: customer, Before: new(movedID(1))}}
	if got := deletedIn(exportedAfter(t, source, first)); !reflect.DeepEqual(got, want) {
		t.Errorf("the export lists %v, want %v", got, want)
	}
}

func TestExportAfter_WarnsOfEachGapOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	source, target := servingCustomer(t), servingCustomer(t)
	saveLines(t, "first.jsonl", exportedWithFrame(t, source))
	do(t, source, "EMAPPEND", "{other}", "other", "Lost", "other", "Kept")
	do(t, source, "ETRIM", "other", "MAXLEN", 1)
	do(t, source, "EAPPEND", "customer", "Moved", "EVENT_ID", movedID(3))
	do(t, source, "EERASE", movedID(3))
	const both = `2 streams ("customer", "other")`
	saveLines(t, "second.jsonl", []string{
		wantStderr(t, cmdline.ExitOK, both, "export", "-a", source, "--after", "first.jsonl"),
	})
	got := runTool("import", "-a", target, "--accept-gaps", "second.jsonl").stderr
	if !strings.Contains(got, both) || strings.Count(got, "lacks deleted events") != 1 {
		t.Errorf("the import warns %q", got)
	}
}

func TestExportAfter_ChecksTheEarlierFile(t *testing.T) {
	t.Chdir(t.TempDir())
	source := servingCustomer(t)
	first := exportedWithFrame(t, source)
	f := func(code int, want string, earlier []string, flags ...string) {
		t.Helper()
		saveLines(t, "earlier.jsonl", earlier)
		wantStderr(t, code, want, append([]string{"export", "-a", source, "--after", "earlier.jsonl"}, flags...)...)
	}
	f(cmdline.ExitError, "is truncated after 3 events", first[:4])
	f(cmdline.ExitError, "does not say where it ends", first[1:4])
	f(cmdline.ExitError, "does not say where it ends", exportedWithFrame(t, source, "--events", "Moved"))
	f(cmdline.ExitError, "give both the same filter", first, "--prefix", "c")
	f(cmdline.ExitError, "another store or a restored one", exportedWithFrame(t, servingCustomer(t)))
	f(cmdline.ExitOK, "", first[len(first)-1:]) // it reads only the end line
	f(cmdline.ExitUsage, "leave out --rows, --plain", first, "--plain")

	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	_, err := io.WriteString(zip, strings.Join(first, ""))
	must(t, err, zip.Close())
	f(cmdline.ExitOK, "", []string{packed.String()})
}
