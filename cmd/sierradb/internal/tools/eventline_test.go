package tools

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/core/event"
)

func TestEventLine_ComesBack(t *testing.T) {
	value := rapid.OneOf(rapid.SliceOf(rapid.Byte()), rapid.Map(rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{
		`{"a": 1.10}`, "{\n}", ` {}`, `[1,"\ud800"]`, `null`, `"text"`, `12`, `{"a"}`,
		strings.Repeat("[", 10000) + strings.Repeat("]", 10000),
	})), func(s string) []byte { return []byte(s) }))
	rapid.Check(t, func(t *rapid.T) {
		e := client.Event{
			ID: uuid.UUID{1}, PartitionKey: uuid.UUID{2}, Name: "<é>",
			Stream:  rapid.StringMatching(`[^\x00]{1,20}`).Draw(t, "stream"),
			Time:    time.UnixMilli(rapid.Int64Range(0, event.TimestampMax).Draw(t, "time")),
			Payload: value.Draw(t, "payload"), Metadata: value.Draw(t, "metadata"),
		}
		line := appendLine(nil, &e)
		got, _, err := parseLine(bytes.TrimSuffix(line, []byte("\n")))
		if err != nil || bytes.Count(line, []byte("\n")) != 1 || got.Stream != e.Stream || got.Name != e.Name ||
			got.ID != e.ID || got.PartitionKey != e.PartitionKey || !got.Time.Equal(e.Time) ||
			!bytes.Equal(got.Payload, e.Payload) || !bytes.Equal(got.Metadata, e.Metadata) {
			t.Fatalf("%.300s is read as %+v, %v", line, got, err)
		}
	})
}

const lineBegins = `{"stream":"a","name":"E","id":"550e8400-e29b-41d4-a716-446655440000"`

func TestEventLine_Times(t *testing.T) {
	want := time.Date(2026, 3, 1, 14, 30, 0, 0, time.UTC)
	for _, text := range []string{
		`1772375400000.9`, `"1772375400000.0"`, `20260301143000.0004`,
		`1772375400000`, `"2026-03-01T14:30:00Z"`, `"2026-03-01 15:30:00+01"`, `"2026-03-01T14:30:00.0000001"`,
		`"2026-03-01T09:30:00-0500"`, `"20260301143000"`, `20260301143000`, `"20260301T143000Z"`,
		`"2026-03-01t14:30:00z"`, `"2026-03-01 14:30:00 UTC"`, `"2026-03-01 15:30:00.0000000 +01:00"`,
		`"2026-03-01 15:30:00 +0100 CET"`, `"2026-03-01T15:30+01:00"`, `"2026-03-01T14:30:00,000Z"`,
	} {
		if e, _, err := parseLine([]byte(lineBegins + `,"time":` + text + "}")); e.Time.UnixMilli() != want.UnixMilli() {
			t.Errorf("%s is read as %v, %v", text, e.Time, err)
		}
	}
}

// A leap second stays in its day, behind all earlier times.
func TestParseTime_LeapSecond(t *testing.T) {
	got, err := parseTime("2016-12-31T23:59:60.5Z")
	if want := time.Date(2016, 12, 31, 23, 59, 59, 999e6, time.UTC); !got.Equal(want) {
		t.Errorf("it is read as %v, %v", got, err)
	}
}

func TestEventLine_KeepsEscapes(t *testing.T) {
	for data, want := range map[string]string{
		`"\ud83d\ude00 \\ud800 \ufffd"`: "😀 \\ud800 \ufffd",
		`{"a":"\ud800","a":2,"name":1}`: `{"a":"\ud800","a":2,"name":1}`,
	} {
		if e, _, err := parseLine([]byte(lineBegins + `,"data":` + data + "}")); string(e.Payload) != want {
			t.Errorf("%s is read as %q, %v", data, e.Payload, err)
		}
	}
}

func TestEventLine_Mistakes(t *testing.T) {
	const inOne = lineBegins + `,"transaction":1}`
	for text, want := range map[string]string{
		lineBegins + `,"payload":{}}`:                          `line 1: unknown field "payload", expected stream,`,
		lineBegins + `,"time":1772375400}`:                     "line 1: time: expected a time since 1970",
		lineBegins + `,"data":1,"data_base64":"AA=="}`:         "line 1: expected data or data_base64",
		lineBegins + `,"metadata_base64":"\\x00"}`:             "line 1: metadata_base64: expected base64",
		lineBegins + `,"time":"202603011430"}`:                 "line 1: time: 202603011430 may be a date or milliseconds",
		lineBegins + `,"time":"2026-03-01 14:30:00 CET"}`:      "line 1: time: expected a time since 1970",
		lineBegins + `,"data":1,"Data" :2}`:                    `line 1: the field "Data" is given twice`,
		lineBegins + `,"data":"cut \ud83d"}`:                   `line 1: "data" has half of a surrogate pair`,
		lineBegins + `,"time":"20260230143000"}`:               "line 1: time: 20260230143000 looks like a date",
		lineBegins + `,"key":"7"}`:                             "line 1: key: expected a UUID",
		lineBegins + `,"data":"` + "\xe9" + `"}`:               "line 1: expected UTF-8",
		lineBegins + "},":                                      "line 1: expected the end of the line",
		lineBegins + "}\n\n" + lineBegins:                      "line 3: expected a complete JSON object",
		"[" + lineBegins + "}]":                                "line 1: expected one object a line",
		`{"stream":"a","name":"E"}`:                            "line 1: id: expected a UUID",
		`{"stream":7}`:                                         "line 1: stream: expected a string, got number",
		`{"stream":"a"}`:                                       "line 1: name: ",
		inOne + "\n" + strings.Replace(inOne, `"a"`, `"b"`, 1): `line 2: stream "b" does not share a partition key with "a"`,
	} {
		var last error
		for _, err := range transactionsIn(strings.NewReader(text), frameCheck{}) {
			last = err
		}
		if last == nil || !strings.HasPrefix(last.Error(), want) {
			t.Errorf("%s: %v, expected %s", text, last, want)
		}
	}
}

func TestImport_FilesAsTheyAreSaved(t *testing.T) {
	text := "\ufeff" + lineBegins + `,"data":"🌍"}` + "\r\n\r\n" + lineBegins + `,"data":"🌍"}`
	var packed, wide bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write([]byte(text))
	w.Close()
	binary.Write(&wide, binary.LittleEndian, utf16.Encode([]rune(text)))
	for name, file := range map[string][]byte{"UTF-8": []byte(text), "gzip": packed.Bytes(), "UTF-16": wide.Bytes()} {
		got := ""
		for g, err := range transactionsIn(bytes.NewReader(file), frameCheck{}) {
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			got += string(g.events[0].Payload)
		}
		if got != "🌍🌍" {
			t.Errorf("%s: %q", name, got)
		}
	}
	var last error
	for _, last = range transactionsIn(bytes.NewReader(wide.Bytes()[2:]), frameCheck{}) {
	}
	if !errors.Is(last, textfile.ErrZeroByte) {
		t.Errorf("UTF-16 without a byte order mark: %v", last)
	}
}
