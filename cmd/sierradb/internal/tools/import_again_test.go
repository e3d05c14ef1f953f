package tools

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/node"
)

// These tests import into a store that has the events of an earlier file.

func do(t *testing.T, addr string, words ...any) {
	t.Helper()
	db, err := client.New(client.Options{Addr: addr})
	must(t, err)
	_, err = db.Do(t.Context(), words...)
	must(t, err, db.Close())
}

func movedID(n int) uuid.UUID { return uuid.UUID{3, byte(n)} }

// moved returns a line of the stream customer, at a second of one minute.
func moved(n, second int) string {
	return fmt.Sprintf(`{"stream":"customer","name":"Moved","id":"%s","time":"2024-01-01T00:00:%02d.000Z"}`+"\n",
		movedID(n), second)
}

func TestImport_CompletesTransaction(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 1}), transactions(3)
	importLines(t, addr, lines[:4], cmdline.ExitOK, "4 events appended")
	importLines(t, addr, lines[:5], cmdline.ExitOK, `"completed_transactions":1`, "--json")
	importLines(t, addr, lines, cmdline.ExitOK, "4 events appended and 5 already there, in 3 streams\n1 transaction compl")
	withoutTransaction := func(a, b string) bool { return a[:90] == b[:90] }
	if got := exported(t, addr); !slices.EqualFunc(got, lines, withoutTransaction) {
		t.Errorf("the store has %q", got)
	}
	importLines(t, addr, lines, cmdline.ExitOK, "0 events appended and 9 already there")
	do(t, addr, "ETRIM", "t-1", "MAXLEN", 2)
	do(t, addr, "EERASE", uuid.UUID{2, 0, 4})
	importLines(t, addr, lines, cmdline.ExitOK, "0 events appended and 9 already there, in 3 streams\n1 of those")
}

func TestImport_CompletesOnlyABeginning(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 1}), transactions(3)
	importLines(t, addr, []string{lines[0], lines[2], lines[4], lines[6]}, cmdline.ExitOK, "4 events appended")
	importLines(t, addr, lines[:3], cmdline.ExitError, "the store lacks event 02000100-")
	importLines(t, addr, lines[3:6], cmdline.ExitError, "the store lacks event 02000300-")
	importLines(t, addr, []string{strings.Replace(lines[6], `"E"`, `"F"`, 1), lines[7]}, cmdline.ExitError,
		`differs from the stored one, which is version 0 of stream "t-2"`)
	if got := exported(t, addr); len(got) != 4 {
		t.Errorf("the store has %q", got)
	}
}

func TestImport_CountsEventsNotInFile(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{})
	all := []string{moved(0, 0), moved(1, 1), moved(2, 2), moved(3, 3), moved(4, 4), moved(5, 5)}
	importLines(t, addr, slices.Concat(all, history(5)), cmdline.ExitOK, `"not_in_file":0`, "--json")
	second := []string{all[2], all[4]}
	importLines(t, addr, second, cmdline.ExitOK, "the store has 4 events that the file lacks, in 1 stream imported "+
		"before:\n  \"customer\": 4, the first at version 0 with id "+movedID(0).String())
	importLines(t, addr, []string{all[4], all[2], all[4]}, cmdline.ExitOK, `"not_in_file":4`, "--json")
	do(t, addr, "ETRIM", "customer", "MAXLEN", 4)
	do(t, addr, "EERASE", movedID(3))
	importLines(t, addr, second, cmdline.ExitOK, `"customer": 1, the first at version 5`)
	do(t, addr, "EERASE", movedID(5))
	importLines(t, addr, second, cmdline.ExitOK, `"not_in_file":0`, "--json")
}

// The source has erased the last event of the first export, and appended another with the same timestamp.
func TestImport_ContinuesAfterDeletedEvent(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{})
	a, b, c := moved(0, 0), moved(1, 1), moved(2, 1)
	importLines(t, addr, []string{a, b}, cmdline.ExitOK, "2 events appended")
	importLines(t, addr, slices.Concat([]string{a, c}, history(pipelineTransactions), []string{a}), cmdline.ExitOK,
		"1 stream had other events before, such as \"customer\": the imported events follow them\n"+
			"the store has 1 event that the file lacks")
	if got := exported(t, addr, "--prefix", "customer"); !slices.Equal(got, []string{a, b, c}) {
		t.Errorf("the stream has %q", got)
	}
}

func TestImport_PipeContinuesAfterDeletedEvent(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{})
	importLines(t, addr, []string{moved(0, 0), moved(1, 1)}, cmdline.ExitOK, "2 events appended")
	err := importPipe(t, addr, strings.NewReader(moved(0, 0)+moved(2, 1)))
	if !strings.Contains(fmt.Sprint(err), "if the source has deleted event "+movedID(1).String()) {
		t.Fatalf("got %v for an event that may belong before the stored one", err)
	}
	must(t, importPipe(t, addr, strings.NewReader(moved(0, 0)+moved(2, 2))))
	do(t, addr, "EERASE", movedID(2))
	do(t, addr, "EERASE", movedID(1))
	must(t, importPipe(t, addr, strings.NewReader(moved(0, 0)+moved(3, 0))))
}

// Two exports with different filters look like a deletion at the source.
func TestImport_NewEventBeforeStoredOne(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{})
	stored := []string{moved(0, 1), moved(1, 40)}
	importLines(t, addr, stored, cmdline.ExitOK, "2 events appended")
	justBefore := strings.Replace(moved(2, 39), ".000Z", ".999Z", 1)
	importLines(t, addr, []string{stored[0], justBefore}, cmdline.ExitError, "since it ends with a newer one")
	framed := func(filtered bool, lines ...string) []string {
		header := fmt.Sprintf(`{"export":{"version":1,"filtered":%t}}`+"\n", filtered)
		return slices.Concat([]string{header}, lines, []string{fmt.Sprintf(`{"end":{"events":%d}}`+"\n", len(lines))})
	}
	importLines(t, addr, framed(true, stored[0], moved(2, 41)), cmdline.ExitError, "the filter of the export")
	inTransaction := strings.NewReplacer(`{"stream"`, `{"transaction":1,"stream"`).Replace
	importLines(t, addr, framed(true, inTransaction(stored[0]), inTransaction(moved(2, 41))), cmdline.ExitError,
		"the filter of the export")
	if got := exported(t, addr); !slices.Equal(got, stored) {
		t.Fatalf("the store has %q", got)
	}
	importLines(t, addr, framed(true, stored[1], moved(2, 41)), cmdline.ExitOK, "1 event appended")
	importLines(t, addr, framed(true, moved(3, 42)), cmdline.ExitOK, "1 event appended")
	importLines(t, addr, framed(false, stored[0], moved(4, 43)), cmdline.ExitOK, "1 event appended")
	importLines(t, addr, append(framed(true), stored[0], moved(5, 44)), cmdline.ExitOK, "1 event appended")
}

func TestImport_IncrementalFileIsNotReread(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{})
	importLines(t, addr, []string{moved(0, 1), moved(1, 2)}, cmdline.ExitOK, "2 events appended")
	db, err := client.New(client.Options{Addr: addr})
	must(t, err)
	defer db.Close()
	f := func(line string, wantReread bool) {
		t.Helper()
		im := newImporter(db)
		im.reread = transactionsIn(strings.NewReader(line), frameCheck{})
		must(t, im.importAll(t.Context(), transactionsIn(strings.NewReader(line), frameCheck{})))
		if im.Appended != 1 || im.lookedAhead != wantReread {
			t.Errorf("%s: %d appended, reread: %t", line, im.Appended, im.lookedAhead)
		}
	}
	f(moved(2, 3), false)
	f(moved(3, 3), false)
	f(moved(4, 2), true)
	f(fmt.Sprintf(`{"stream":"customer","name":"Moved","id":"%s"}`, movedID(5)), false)
}

// The stored event comes a whole pipeline after the new one, and the timestamps alone are no reason to refuse that.
func TestImport_StoredEventComesMuchLater(t *testing.T) {
	t.Chdir(t.TempDir())
	a, b, c := moved(0, 0), moved(1, 2), moved(2, 1)
	lines := slices.Concat([]string{a, b}, history(pipelineTransactions), []string{c})
	f := func(stored, file []string) {
		t.Helper()
		addr := serving(t, node.Options{})
		importLines(t, addr, stored, cmdline.ExitOK, "appended")
		importLines(t, addr, file, cmdline.ExitError, fmt.Sprintf("since it has the event of line %d", len(file)))
		if got := exported(t, addr); !slices.Equal(got, stored) {
			t.Fatalf("the store has %d events, expected %d", len(got), len(stored))
		}
		err := importPipe(t, addr, strings.NewReader(strings.Join(file, "")))
		if !strings.Contains(fmt.Sprint(err), `stream "customer" had this event already`) {
			t.Errorf("a pipe gives %v", err)
		}
	}
	f([]string{a, c}, lines)
	f([]string{c}, slices.Concat([]string{a}, lines[2:]))
}
