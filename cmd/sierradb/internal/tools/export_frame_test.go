package tools

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/node"
)

// transactions returns the lines of n transactions of three events, each in a stream of its own.
func transactions(n int) (lines []string) {
	for i := range 3 * n {
		lines = append(lines, fmt.Sprintf(
			`{"stream":"t-%d","name":"E","id":"%s","time":"2024-01-01T00:00:00.000Z","transaction":%[1]d}`+"\n",
			i/3, uuid.UUID{2, byte(i >> 8), byte(i)}))
	}
	return lines
}

// framedExport returns a framed export of four transactions: 14 lines.
func framedExport(t *testing.T) []string {
	t.Helper()
	source := serving(t, node.Options{Buckets: 1})
	importLines(t, source, transactions(4), cmdline.ExitOK, "12 events appended")
	framed := exportedWithFrame(t, source)
	if !strings.HasPrefix(framed[0], `{"export":{"version":1,"time":"20`) ||
		!strings.HasSuffix(framed[0], `Z","filtered":false}}`+"\n") ||
		!slices.Equal(framed[1:13], exported(t, source)) || len(framed) != 14 ||
		!strings.HasPrefix(framed[13], `{"end":{"events":12,"position":"`) {
		t.Fatalf("the framed export is %q", framed)
	}
	return framed
}

func TestImport_IncompleteFramedFile(t *testing.T) {
	t.Chdir(t.TempDir())
	framed, target := framedExport(t), serving(t, node.Options{Buckets: 1})
	f := func(want string, parts ...[]string) {
		t.Helper()
		importLines(t, target, slices.Concat(parts...), cmdline.ExitError, want)
	}
	f("begins in line 1 is truncated after 0 events", framed[:1])
	f("truncated within its header line", []string{headerStart})
	f("truncated within its header line", []string{headerStart}, framed)
	f("truncated within its header line", []string{framed[0][:30]})
	f("truncated within its header line", []string{framed[0][:30]}, framed)
	f("truncated after 4 events", framed[:5])
	f("truncated after 12 events", framed[:13])
	f("line 6: the export that begins in line 1 is truncated", framed[:5], []string{framed[5][:30]})
	f("line 6: the export that begins in line 1 is truncated", framed[:5], framed)
	f("line 6: the export that begins in line 1 is truncated", framed[:5], []string{framed[5][:30]}, framed)
	f("begins in line 15 is truncated after 3 events", framed, framed[:4])
	f("was written with 12 events, but has 11", framed[:5], framed[6:])
	f("was written with 12 events, but has 13", framed[:4], history(1), framed[4:])
	f("line 10: this line belongs to an export whose header line is missing", framed[4:])
	f("line 3: expected a complete JSON object", framed[:2], []string{"{\n"}, framed[2:])
	f("has version 3", []string{strings.Replace(framed[0], ":1,", ":3,", 1)}, framed[1:])
	f(`unknown field "end"`, []string{strings.Replace(framed[1], "{", `{"end":{},`, 1)})

	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	_, err := io.WriteString(zip, strings.Join(framed, ""))
	must(t, err, zip.Close())
	f("the file is truncated", []string{packed.String()[:packed.Len()/2]})
	if got := exported(t, target); len(got) > 0 {
		t.Errorf("the store has %q", got)
	}
}

func TestImport_JoinedFramedFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	framed, target := framedExport(t), serving(t, node.Options{Buckets: 1})
	rewritten := []string{
		"\ufeff" + `{"export": {"filtered": true, "host": "a", "version": 1}}` + "\r\n\r\n", `{ "end": {"events": 0} }`,
	}
	importLines(t, target, slices.Concat(framed, history(2), framed, rewritten), cmdline.ExitOK,
		"14 events appended and 12 already there")
}

func TestImport_TruncatedPipe(t *testing.T) {
	t.Chdir(t.TempDir())
	framed, target := framedExport(t), serving(t, node.Options{Buckets: 1})
	err := importPipe(t, target, strings.NewReader(strings.Join(framed[:6], "")))
	if got := exported(t, target); !strings.Contains(fmt.Sprint(err), "truncated after 5 events") || len(got) != 3 {
		t.Fatalf("got %v and %d events, expected an error and the first transaction", err, len(got))
	}
	importLines(t, target, framed, cmdline.ExitOK, "9 events appended and 3 already there, in 4 streams\n")
}

func TestImport_FramedFlag(t *testing.T) {
	t.Chdir(t.TempDir())
	framed, target := framedExport(t), serving(t, node.Options{Buckets: 1})
	importLines(t, target, nil, cmdline.ExitError, "the input is empty")
	importLines(t, target, exportedWithFrame(t, target, "--framed"), cmdline.ExitOK, "events.jsonl has no events")
	wantStderr(t, cmdline.ExitUsage, "leave out --framed", "export", "--framed", "--plain")
	importLines(t, target, framed[1:13], cmdline.ExitError, "line 1: no header line", "--framed")
	importLines(t, target, slices.Concat(framed, history(1)), cmdline.ExitError, "line 15: no header line", "--framed")
	importLines(t, target, framed, cmdline.ExitOK, "12 events appended", "--framed")
	if got := exportedWithFrame(t, target, "--prefix", "x"); !strings.Contains(got[0], `"filtered":true`) {
		t.Errorf("a filtered export is %q", got)
	}
}

func TestExport_FailsBetweenTransactions(t *testing.T) {
	const each = 7
	lost := errors.New("the connection is lost")
	var out strings.Builder
	w := exportWriter{to: &out, meter: newMeter(io.Discard, "export")}
	err := w.writeEvents(func(yield func(*client.Event, error) bool) {
		for i := range 3*each + 1 {
			e := client.Event{TransactionID: uuid.UUID{byte(i/each + 1)}, Payload: bytes.Repeat([]byte("x"), 30<<10)}
			yield(&e, nil)
		}
		yield(nil, lost)
	})
	if lines := strings.Count(out.String(), "\n"); !errors.Is(err, lost) || lines != 2*each {
		t.Errorf("got %v after %d lines, expected two transactions of %d", err, lines, each)
	}
}
