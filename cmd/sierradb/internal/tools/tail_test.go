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
	"sierradb/internal/porttest"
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
	f("did you mean --json?", "--jsom", "s")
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
