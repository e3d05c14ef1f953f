package segment

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/core/event"
)

// fates judges the events of one transaction, whose first sequence is 0.
type fates []event.Fate

func (fates) Any() bool                                                 { return true }
func (f fates) Fate(ev *event.Event, _ event.Place) (event.Fate, error) { return f[ev.Sequence], nil }

func eventsOf(t *rapid.T, e Entry) (events []event.Event) {
	body, err := DecodeBody(e.Index, e.Data)
	if err != nil {
		t.Fatal(err)
	}
	for ev := (event.Event{}); body.Next(&ev); {
		events = append(events, ev.Clone())
	}
	return events
}

func TestUntrim(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		anyFates := rapid.SliceOfN(rapid.SampledFrom([]event.Fate{event.Kept, event.Erased, event.Trimmed}), 3, 3)
		txn := event.Transaction{ID: uuid.UUID{1}, Key: uuid.UUID{2}}
		var assigned []event.Assigned
		for i := range 3 {
			txn.Events = append(txn.Events, event.NewEvent{Stream: "s", Name: "n", Payload: []byte("content")})
			assigned = append(assigned, event.Assigned{ID: uuid.UUID{3, byte(i)}, Version: event.Version(200 * i)})
		}
		f := Frame{CRC: 5, Entry: Entry{Kind: Transaction, Term: 1, Index: 2}}
		f.Entry.Data = CommitTime{}.AppendBody(nil, &txn, 0, assigned, 2, 1)
		compacted, _, err := Compact(&f, event.Place{}, fates(anyFates.Draw(t, "compacted")), nil)
		if err != nil {
			t.Fatal(err)
		}
		before := eventsOf(t, compacted)
		judge := fates(anyFates.Draw(t, "judge"))
		want := eventsOf(t, compacted)
		for i := range want {
			if want[i].Fate == event.Trimmed && judge[i] == event.Erased {
				want[i].Fate = event.Erased
			}
		}
		got, err := Untrim(compacted, event.Place{}, judge)
		if err != nil || !reflect.DeepEqual(eventsOf(t, got), want) || !reflect.DeepEqual(eventsOf(t, compacted), before) {
			t.Fatalf("got %+v, want %+v: %v", eventsOf(t, got), want, err)
		}
	})
}

// However often a frame is compacted, it keeps its size and its crc, and loses just what is deleted.
func TestCompact(t *testing.T) {
	const secret, seed, prev = "\xffsecret\xff", 7, 9
	rapid.Check(t, func(t *rapid.T) {
		txn := event.Transaction{ID: uuid.UUID{1}, Key: uuid.UUID{2}}
		var assigned []event.Assigned
		for i := range rapid.IntRange(1, 4).Draw(t, "events") {
			content := rapid.SampledFrom([]string{"", secret})
			txn.Events = append(txn.Events, event.NewEvent{
				Stream: rapid.StringMatching(`[a-z]{1,20}`).Draw(t, "stream"), Name: "n" + content.Draw(t, "name"),
				Metadata: bytes.Repeat([]byte(content.Draw(t, "metadata")), 20), Payload: []byte(content.Draw(t, "payload")),
			})
			assigned = append(assigned, event.Assigned{ID: uuid.UUID{3, byte(i)}, Timestamp: 1e12 + 1,
				Version: event.Version(rapid.Uint64Max(1<<40).Draw(t, "version"))})
		}
		commitTime := CommitTime{Stored: rapid.Int64Range(0, 1).Draw(t, "stored"), Noise: 0xfefefefe}
		e := Entry{Kind: Transaction, Term: 1, Index: 2, Data: commitTime.AppendBody(nil, &txn, 0, assigned, 2, 1)}
		if len(e.Data) > BodyMax(&txn) {
			t.Fatalf("%d bytes, at most %d were announced", len(e.Data), BodyMax(&txn))
		}
		want := eventsOf(t, e)
		frame, crc := AppendFrame(nil, seed, prev, e)
		for range 3 {
			f, err := DecodeFrame(seed, frame)
			if err != nil || f.CRC != crc || FrameCRC(frame) != crc {
				t.Fatalf("crc %x and %x, want %x: %v", f.CRC, FrameCRC(frame), crc, err)
			}
			judge, changes, kept := make(fates, len(want)), false, 0
			for i := range want {
				judge[i] = event.Fate(rapid.IntRange(0, 2).Draw(t, "fate"))
				changes = changes || judge[i] > want[i].Fate
				want[i].Meet(judge[i])
				if want[i].Fate == event.Kept {
					kept++
				}
			}
			compacted, changed, err := Compact(&f, event.Place{}, judge, nil)
			again, same := AppendFrame(nil, seed, prev, compacted)
			if err != nil || changed != changes || same != crc || len(again) != len(frame) {
				t.Fatalf("changed %v, crc %x for %x, %d bytes for %d: %v", changed, same, crc, len(again), len(frame), err)
			}
			if got := eventsOf(t, compacted); !reflect.DeepEqual(got, want) {
				t.Fatalf("got %+v, want %+v", got, want)
			}
			if kept == 0 && bytes.Contains(again, []byte(secret)) ||
				kept < len(want) && bytes.Contains(again, []byte("\xfe\xfe\xfe\xfe")) {
				t.Fatalf("content or noise is left: %q", again)
			}
			body, _ := DecodeBody(compacted.Index, compacted.Data)
			if at := body.Latest(); commitTime.Stored > 0 && at != 1 ||
				commitTime.Stored == 0 && (at <= 1e12 || at > 1e12+dayMillis) {
				t.Fatalf("the transaction's time is %d", at)
			}
			frame = again
		}
	})
}
