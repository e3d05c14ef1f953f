package segment

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
)

func TestBody_Rank(t *testing.T) {
	const timestamp = 500
	rank := func(s CommitTime, events int) Rank {
		t.Helper()
		txn, at := &event.Transaction{ID: uuid.UUID{9}}, []event.Assigned(nil)
		for i := range events {
			txn.Events = append(txn.Events, event.NewEvent{Stream: "s", Name: "E"})
			at = append(at, event.Assigned{ID: uuid.UUID{byte(i + 1)}, Version: event.Version(i), Timestamp: timestamp})
		}
		data := s.AppendBody(nil, txn, 0, at, 2, 1)
		body, err := DecodeBody(2, data)
		if err != nil || body.Tick != s.Tick || body.Stored != s.Stored || len(data) > BodyMax(txn) {
			t.Fatalf("%+v is decoded as %+v from %d bytes: %v", s, body, len(data), err)
		}
		if upgraded := FormatOf(Entry{Kind: Transaction, Data: data}) == FormatUpgraded; upgraded != (s.Tick > 0) {
			t.Errorf("%+v needs format 5: %t", s, upgraded)
		}
		return body.Rank()
	}
	for events := 1; events <= 2; events++ {
		if got := rank(CommitTime{}, events); got != RankAt(timestamp) {
			t.Errorf("without a stamp, the rank is %d", got)
		}
		late := rank(CommitTime{Stored: event.TimestampMax}, events)
		if late != RankAt(event.TimestampMax) || late.HasTick() {
			t.Errorf("with the latest commit time, the rank is %d", late)
		}
		for _, s := range []CommitTime{{Tick: 1}, {Tick: 1<<63 - 1, Stored: 7, Noise: 3}} {
			if got := rank(s, events); got != Rank(s.Tick) || got <= late || !got.HasTick() {
				t.Errorf("%+v has the rank %d", s, got)
			}
		}
	}
}
