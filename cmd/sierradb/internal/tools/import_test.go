package tools

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/node"
	"sierradb/node/tcp"
)

// serving returns the address of a new database.
func serving(t *testing.T, o node.Options) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return servingOn(t, ln, o)
}

func servingOn(t *testing.T, ln net.Listener, o node.Options) string {
	o.SegmentSize = 1 << 20
	db, err := node.OpenMemory(o)
	if err != nil {
		t.Fatal(err)
	}
	server := tcp.Serve(db, ln, tcp.Options{})
	t.Cleanup(func() {
		if err := errors.Join(server.Shutdown(context.Background()), db.Close()); err != nil {
			t.Error(err)
		}
	})
	return ln.Addr().String()
}

// history returns lines as export writes them, each a second after the one before.
func history(n int) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf(
			`{"stream":"s-%d","name":"E%d","id":"%s","time":"2024-01-01T%02d:%02d:%02d.000Z","data":{"n": %d}}`+"\n",
			i*i%97, i%3, uuid.UUID{1, byte(i >> 8), byte(i)}, i/3600, i/60%60, i%60, i))
	}
	return lines
}

func importLines(t *testing.T, addr string, lines []string, code int, want string, flags ...string) {
	t.Helper()
	if err := os.WriteFile("events.jsonl", []byte(strings.Join(lines, "")), 0o600); err != nil {
		t.Fatal(err)
	}
	got := runTool(append([]string{"import", "-a", addr, "events.jsonl"}, flags...)...)
	if got.code != code || !strings.Contains(got.stdout+got.stderr, want) {
		t.Fatalf("%+v, expected %q", got, want)
	}
}

// exported returns the lines of the events.
func exported(t *testing.T, addr string, flags ...string) []string {
	t.Helper()
	return exportedWithFrame(t, addr, append(flags, "--plain")...)
}

func exportedWithFrame(t *testing.T, addr string, flags ...string) []string {
	t.Helper()
	got := runTool(append([]string{"export", "-a", addr}, flags...)...)
	if got.code != cmdline.ExitOK {
		t.Fatalf("export: %+v", got)
	}
	return slices.Collect(strings.Lines(got.stdout))
}

// TestImport_GoesOn: with one bucket, an export shows the order in which events were stored.
func TestImport_GoesOn(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 1}), history(2500)
	importLines(t, addr, append(lines[:1200:1200], "{"), cmdline.ExitError, "line 1201: expected a complete JSON object")
	importLines(t, addr, lines[:1200], cmdline.ExitOK, "1200 events appended and 0 already there, in 49 streams\n")
	importLines(t, addr, lines, cmdline.ExitOK, "1300 events appended and 1200 already there, in 49 streams\n")
	if got := exported(t, addr); !slices.Equal(got, lines) {
		t.Errorf("%d lines come back, or in another order", len(got))
	}
	got := exported(t, addr, "--prefix", "s-0*", "--events", "E0", "--events", "E7",
		"--since", "2024-01-01 00:30")
	if want := []string{lines[2037], lines[2328]}; !slices.Equal(got, want) {
		t.Errorf("with a filter: %q, expected %q", got, want)
	}
	importLines(t, addr, history(2501)[2500:], cmdline.ExitOK, "1 stream had other events before")
}

// TestImport_Refusals: whatever is refused within a pipeline, no later event of its stream comes before it.
func TestImport_Refusals(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 1, QueueBytes: 4000}), history(300)
	importLines(t, addr, slices.Insert(slices.Clone(lines), 100, lines[3]), cmdline.ExitOK,
		"300 events appended and 1 already")
	for _, stream := range []string{"s-0", "s-9", "s-96"} {
		other := func(line string) bool { return !strings.Contains(line, `"`+stream+`"`) }
		got, want := slices.DeleteFunc(exported(t, addr), other), slices.DeleteFunc(slices.Clone(lines), other)
		if !slices.Equal(got, want) {
			t.Errorf("%s has %q, expected %q", stream, got, want)
		}
	}
	changed := strings.Replace(lines[97], `"n"`, `"m"`, 1)
	importLines(t, addr, []string{changed, history(389)[388]}, cmdline.ExitError, "line 1: IDCONFLICT")
	if got := exported(t, addr, "--prefix", "s-0"); len(got) != 4 {
		t.Errorf("an event was stored behind one that was refused: %q", got)
	}
}

// TestImport_IDForTwoEvents: the corrected file must find nothing in the place of the line that was refused.
func TestImport_IDForTwoEvents(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, all := serving(t, node.Options{}), history(200)
	a, b, c := all[0], all[97], all[194]
	wrong := []string{a, strings.Replace(a, `"n"`, `"m"`, 1), c}
	importLines(t, addr, wrong, cmdline.ExitError,
		"line 2: the id 01000000-0000-0000-0000-000000000000 is that of another event")
	if got := exported(t, addr); len(got) > 0 {
		t.Fatalf("the check of the file has let %q through", got)
	}
	// A pipe is not checked first.
	db, err := client.New(client.Options{Addr: addr})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	err = newImporter(db).importAll(t.Context(), transactionsIn(strings.NewReader(strings.Join(wrong, "")), frameCheck{}))
	if !errors.Is(err, client.ErrIDConflict) || !strings.HasPrefix(err.Error(), "line 2: ") {
		t.Fatalf("got %v, expected IDCONFLICT in line 2", err)
	}
	importLines(t, addr, []string{a, b, c}, cmdline.ExitOK, "2 events appended and 1 already there")
}

func TestImport_Deletions(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, all := serving(t, node.Options{}), history(300)
	var lines []string
	for _, line := range []string{all[0], all[97], all[194]} {
		lines = append(lines, strings.Replace(line, `{"stream"`, `{"transaction":1,"stream"`, 1))
	}
	importLines(t, addr, lines, cmdline.ExitOK, "3 events appended")
	// A later export of a store that has trimmed the beginning of the transaction.
	importLines(t, addr, []string{lines[2], all[291]}, cmdline.ExitOK, "1 event appended and 1 already there")
	importLines(t, addr, []string{strings.Replace(lines[2], `"n"`, `"m"`, 1)}, cmdline.ExitError, "line 1: IDCONFLICT")
	db, err := client.New(client.Options{Addr: addr})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Do(t.Context(), "ETRIM", "s-0", "MAXLEN", 1); err != nil {
		t.Fatal(err)
	}
	importLines(t, addr, append(lines, all[291]), cmdline.ExitOK, "3 of those already there have been deleted")
}

func TestImport_RepeatedLines(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 1}), history(1500)
	var doubled []string
	for _, line := range lines {
		doubled = append(doubled, line, line)
	}
	importLines(t, addr, slices.Concat(doubled[:2400], lines[5:]), cmdline.ExitOK, "1500 events appended and 2395 already")
	if got := exported(t, addr); !slices.Equal(got, lines) {
		t.Errorf("%d lines come back, or in another order", len(got))
	}
}

// TestImport_Gaps: an event is not appended behind one that comes later in the file.
func TestImport_Gaps(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, all := serving(t, node.Options{}), history(300)
	a, b, c, d := all[0], all[97], all[194], all[291]
	importLines(t, addr, []string{b, d}, cmdline.ExitOK, "2 events appended")
	importLines(t, addr, []string{a, b}, cmdline.ExitError, `line 1: stream "s-0" has other events where this one belongs`)
	importLines(t, addr, []string{b, c}, cmdline.ExitError, `line 2: stream "s-0" has other events where this one belongs`)
	importLines(t, addr, []string{c, b}, cmdline.ExitError, `line 1: stream "s-0" has other events where this one belongs`)
	importLines(t, addr, []string{b, d, b, a}, cmdline.ExitOK, "3 already there, in 1 stream\nline 3 is older")
	if got := exported(t, addr, "--since", "2024-01-01T00:01"); !slices.Equal(got, []string{b, d}) {
		t.Errorf("an old event hides newer ones: %q", got)
	}
}

// TestExport_Transactions: they are longer than a page, and others have the same times.
func TestExport_Transactions(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 4}), history(1500)
	var all []string
	for i, line := range lines {
		for key := range 2 {
			more := fmt.Sprintf(`},"key":"%s","transaction":%d}`, uuid.UUID{0: 1, 10: byte(key << 6)}, key)
			all = slices.Insert(all, i+key*(i+1), strings.Replace(line, "}}", more, 1))
		}
	}
	importLines(t, addr, all, cmdline.ExitOK, "3000 events appended")
	var sizes []int
	for g, err := range transactionsIn(strings.NewReader(strings.Join(exported(t, addr), "")), frameCheck{}) {
		if err != nil {
			t.Fatal(err)
		}
		sizes = append(sizes, len(g.events))
	}
	if !slices.Equal(sizes, []int{1500, 1500}) {
		t.Errorf("the export has transactions of %v events", sizes)
	}
}

// endless reads as a line without an end.
type endless struct{}

func (endless) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func TestImport_RefusesALongLineWithinItsSize(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, _, err := readLine(bufio.NewReaderSize(endless{}, 1<<20))
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || allocated > lineMax*3/2 {
		t.Errorf("got %v after %d bytes were allocated", err, allocated)
	}
	long := strings.Repeat("0123456789", 10)
	if got, _, err := readLine(bufio.NewReaderSize(strings.NewReader(long+"\nnext"), 16)); string(got) != long {
		t.Errorf("a line of several parts is read as %q, %v", got, err)
	}
}
