package node

import (
	"bytes"
	"errors"
	"log/slog"
	"math"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/core/route"
)

func TestDB_ChecksRequestsAsCommandsDo(t *testing.T) {
	var log bytes.Buffer
	db, err := OpenMemory(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	write := func(expected event.Expected) error {
		events := []event.NewEvent{{Stream: "s", Name: "Made", Expected: expected}}
		_, err := db.Append(t.Context(), event.Transaction{Events: events})
		return err
	}
	read := func(stream string, r Range) error {
		_, _, err := db.ScanStream(t.Context(), event.StreamKey{ID: stream}, r)
		return err
	}
	if err := errors.Join(write(event.Expected{}), write(event.At(0)), write(event.At(1))); err != nil {
		t.Fatal(err)
	}
	for what, err := range map[string]error{
		"an unknown kind of expectation": write(event.Expected{Kind: event.Exact + 1}),
		"a version without a kind":       write(event.Expected{Version: 7}),
		"an empty stream id":             read("", All(10)),
		"a negative limit":               read("s", All(-1)),
	} {
		if !errors.Is(err, event.ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
	widest := Range{To: math.MaxUint64, Limit: math.MaxInt, Reverse: true}
	events, more, err := db.ScanStream(t.Context(), event.StreamKey{ID: "s"}, widest)
	if len(events) != 3 || more || err != nil {
		t.Errorf("the widest range has %d events, more: %t, %v", len(events), more, err)
	}
	strands := event.Transaction{Key: route.HomeOf("a"), Events: []event.NewEvent{
		{Stream: "a", Name: "Made"}, {Stream: "b", Name: "Made"},
	}}
	for range 2 {
		if _, err := db.Append(t.Context(), strands); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(log.String(), `caller=DB.Append cause="Transaction.Key is not the key of all`); n != 1 {
		t.Errorf("the log has %d warnings of a key that fits only one stream, want 1:\n%s", n, &log)
	}
}
