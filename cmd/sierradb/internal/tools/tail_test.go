package tools

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/testkit/porttest"
	"sierradb/node"
)

func TestTail_Misuse(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		got := runTool(append([]string{"tail"}, args...)...)
		if got.code != cmdline.ExitUsage || !strings.Contains(got.stderr, want) || got.stdout != "" {
			t.Errorf("tail %q: %+v, want %q", args, got, want)
		}
	}
	f("a stream, --partition or --all is expected")
	f("exclude each other", "--all", "s")
	f("exclude each other", "--all", "--partition", "1")
	f("exclude each other", "--partition", "1", "s")
	f("--key is for streams", "--all", "--key", uuid.Nil.String())
	f(`--key "x": a UUID is expected`, "--key", "x", "s")
	f(`--from "soon": latest, start, a number or a time is expected`, "--from", "soon", "s")
	f("choose among all streams", "--tag", "a", "s")
	f("--tag", "--tag", "")
	f("choose among all streams", "--prefix", "a", "s")
	f("no spaces between them", "--events", "a, b")
	f(`partition "1-": expected`, "--partition", "1-")
	f(`--address: address "db1:x": expected a port`, "--address", "db1:x", "s")
	f("--last and --from exclude", "--last", "1", "--from", "start", "s")
	f("--last is for streams", "--last", "1", "--all")
	f("did you mean --json?", "--jsom", "s")
}

// placesIn returns the stream and the version of each line that tail has printed.
func placesIn(output string) string {
	var places []string
	for line := range strings.Lines(output) {
		fields := strings.Fields(line)
		places = append(places, fields[1]+fields[2])
	}
	return strings.Join(places, " ")
}

func TestTail_UntilEnd(t *testing.T) {
	addr, key := serving(t, node.Options{Buckets: 1}), uuid.UUID{1}.String()
	for _, stream := range []string{"a", "ab", "a", "a"} {
		do(t, addr, "EAPPEND", stream, "E")
	}
	do(t, addr, "EAPPEND", "k", "E", "PARTITION_KEY", key)
	f := func(want string, args ...string) {
		t.Helper()
		got := runTool(append([]string{"tail", "-a", addr, "--until-end"}, args...)...)
		if got.code != cmdline.ExitOK || placesIn(got.stdout) != want {
			t.Errorf("tail %q: %+v, expected %q", args, got, want)
		}
	}
	f("a0 a1 a2", "a")
	f("a0 ab0 a1 a2", "a", "ab")
	f("a0 ab0 a1 a2 k0", "--all")
	f("a1 a2", "--from", "1", "--count", "10", "a")
	f("", "none")
	f("a1 a2 ab0", "--last", "2", "a", "none", "ab", "a")
	f("a1", "--last", "2", "--count", "1", "a")
	f("k0", "--last", "2", "--key", key, "k")
	f("", "--last", "0", "a")
	do(t, addr, "ETRIM", "a", "MAXLEN", 1)
	f("a2", "--last", "2", "a")
}

// A hookedWriter calls a function after the first write that completes a line.
type hookedWriter struct {
	text           strings.Builder
	afterFirstLine func()
}

func (w *hookedWriter) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("\n")) && !strings.Contains(w.text.String(), "\n") {
		defer w.afterFirstLine()
	}
	return w.text.Write(p)
}

// Events arrive after tail has read the end of a, and before it reads that of b.
func TestTail_LastThenNewEvents(t *testing.T) {
	addr := serving(t, node.Options{Buckets: 1})
	appendTo := func(streams ...string) {
		for _, stream := range streams {
			do(t, addr, "EAPPEND", stream, "E")
		}
	}
	appendTo("a", "a", "b")
	out := hookedWriter{afterFirstLine: func() { appendTo("b", "a", "a") }}
	code := tail(t.Context(), []string{"-a", addr, "--last", "1", "--count", "4", "a", "b"}, &out, t.Output())
	if got := placesIn(out.text.String()); code != cmdline.ExitOK || got != "a1 b1 a2 a3" {
		t.Errorf("got %q and the exit code %d", got, code)
	}
}

// A node that can't be reached is an error at once.
func TestTail_NobodyThere(t *testing.T) {
	addr := porttest.Closed(t)
	got := runTool("tail", "--address", addr, "s")
	if got.code != cmdline.ExitError || !strings.Contains(got.stderr, addr) {
		t.Errorf("%+v", got)
	}
}

// The reader of the output may leave.
func TestTail_OutputCloses(t *testing.T) {
	r, w := io.Pipe()
	r.Close()
	out := &printer{w: w}
	if err := out.print(new(client.Event)); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v", err)
	}
}

func TestPrinter(t *testing.T) {
	e := client.Event{
		ID: uuid.UUID{1}, TransactionID: uuid.UUID{2}, PartitionKey: uuid.UUID{3}, Partition: 21, Sequence: 7,
		Stream: "user-1", Version: 4, Time: time.UnixMilli(1_700_000_000_123), Name: "Cre\nated", Metadata: []byte("m"),
		Payload: []byte("{\"a\":\"<ü>\"}\x1b"),
	}
	f := func(asJSON bool, want string) {
		t.Helper()
		var b bytes.Buffer
		out := &printer{w: &b, json: asJSON}
		if err := out.print(&e); err != nil || b.String() != want+"\n" {
			t.Errorf("got %q, %v; want %q", b.String(), err, want)
		}
	}
	f(false, `2023-11-14T22:13:20.123Z user-1 4 Cre\nated {"a":"<ü>"}\x1b metadata=m [21:7]`)
	head := `{"event_id":"01000000-0000-0000-0000-000000000000","partition_key":"03000000-0000-0000-0000-000000000000","partition_id":21,` +
		`"transaction_id":"02000000-0000-0000-0000-000000000000","partition_sequence":7,"stream_version":4,"timestamp":1700000000123,"stream_id":"user-1","event_name":"Cre\nated",`
	f(true, head+`"metadata":"m","payload":"{\"a\":\"<ü>\"}\u001b"}`)
	e.Payload, e.Metadata = []byte{0xff}, nil
	f(false, `2023-11-14T22:13:20.123Z user-1 4 Cre\nated \xff [21:7]`)
	f(true, head+`"metadata":"","payload_base64":"/w=="}`)
	e.Tags = []string{"course:1", "a\nb"}
	f(false, `2023-11-14T22:13:20.123Z user-1 4 Cre\nated \xff tag=course:1 tag=a\nb [21:7]`)
	f(true, head+`"metadata":"","payload_base64":"/w==","tags":["course:1","a\nb"]}`)
}

// Trying again is told once, not each time.
func TestNotices(t *testing.T) {
	var b strings.Builder
	n := clientLog{w: &b, tool: "tail"}
	for _, text := range []string{"gone", "gone", "gone", "back and gone", "gone"} {
		n.showRetry(text)
	}
	want := "sierradb tail: gone; trying again\nsierradb tail: back and gone; trying again\n" +
		"sierradb tail: gone; trying again\n"
	if b.String() != want {
		t.Errorf("got %q", b.String())
	}
}
