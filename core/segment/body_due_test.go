package segment

import (
	"bytes"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
)

// bodyOf returns the body of a transaction whose events have only tags and due times.
func bodyOf(events ...event.NewEvent) []byte {
	txn := event.Transaction{ID: uuid.UUID{9}, Events: events}
	placed := make([]event.Assigned, len(events))
	for i := range events {
		events[i].Stream, events[i].Name, events[i].Metadata = "s", "E", []byte("m")
		placed[i].ID = uuid.UUID{byte(i + 1)}
	}
	return AppendBody(nil, &txn, 0, placed, 2, 1)
}

func TestBody_DueTimes(t *testing.T) {
	// No release accepts the last tags, which have the bytes of a due time. Even they are none.
	const lookalike = event.Tags("\x07\x00\x01\x02\x03\x04\x05\x06")
	events := []event.NewEvent{
		{}, {Due: event.DueMin}, {Due: event.TimestampMax, Tags: "\x01a\x02bc"}, {Tags: "\x01a"}, {Tags: lookalike},
	}
	body, err := DecodeBody(2, bodyOf(events...))
	if err != nil {
		t.Fatal(err)
	}
	var ev event.Event
	for _, want := range events {
		if !body.Next(&ev) || ev.Due != want.Due || ev.Tags != want.Tags || string(ev.Metadata) != "m" {
			t.Errorf("decoded %+v, want %+v", ev, want)
		}
		got := FormatOf(Entry{Kind: Transaction, Data: bodyOf(event.NewEvent{}, want)})
		if (got == Format8) != (want.Due != 0) {
			t.Errorf("a frame with %+v needs format %d", want, got)
		}
	}
}

func TestBody_RefusesTheDueTimeZero(t *testing.T) {
	data := bodyOf(event.NewEvent{Due: 0x010101010101})
	data = bytes.Replace(data, bytes.Repeat([]byte{1}, 6), make([]byte, 6), 1)
	if _, err := DecodeBody(2, data); err != flawBodyTags {
		t.Errorf("got %v", err)
	}
}
