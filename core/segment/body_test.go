package segment

import (
	"bytes"
	"reflect"
	"testing"

	"sierradb/core/event"
	"sierradb/core/route"

	"github.com/google/uuid"
	"pgregory.net/rapid"
)

// txnGen draws a transaction with its places.
func txnGen(t *rapid.T) (event.Transaction, []event.Assigned) {
	id := func(label string) uuid.UUID {
		return uuid.UUID(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, label))
	}
	text := rapid.StringMatching(`[a-zé]{1,30}`)
	txn := event.Transaction{ID: id("transaction"), Partition: event.PartitionID(rapid.Uint16().Draw(t, "partition"))}
	var placed []event.Assigned
	for range rapid.IntRange(1, 5).Draw(t, "count") {
		txn.Events = append(txn.Events, event.NewEvent{
			Stream: text.Draw(t, "stream"), Name: text.Draw(t, "name"),
			Metadata: rapid.SliceOfN(rapid.Byte(), 0, 200).Draw(t, "metadata"),
			Payload:  rapid.SliceOfN(rapid.Byte(), 0, 400).Draw(t, "payload"),
		})
		if rapid.IntRange(0, 3).Draw(t, "tagged") == 0 {
			txn.Events[len(placed)].Tags, _ = event.NewTags(rapid.SliceOfN(text, 1, event.TagsMax).Draw(t, "tags")...)
		}
		placed = append(placed, event.Assigned{
			ID: id("id"), Version: event.Version(rapid.Uint64Range(0, event.NoVersion-1).Draw(t, "version")),
			Timestamp: rapid.Int64Range(0, event.TimestampMax).Draw(t, "timestamp"),
		})
	}
	txn.Key = route.KeyOf(txn.Events[0].Stream)
	if rapid.Bool().Draw(t, "own key") {
		txn.Key = id("key")
	}
	if len(placed) == 1 {
		txn.ID = placed[0].ID
	}
	return txn, placed
}

func TestBody_RoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		txn, placed := txnGen(t)
		index := rapid.Uint64Range(1, 1<<62).Draw(t, "index")
		commit := rapid.Uint64Range(0, index-1).Draw(t, "commit")
		first := event.Sequence(rapid.Uint64Range(0, 1<<60).Draw(t, "first"))
		data := AppendBody([]byte("before"), &txn, first, placed, index, commit)[len("before"):]
		if n := BodyMax(&txn); len(data) > n {
			t.Fatalf("%d bytes, BodyMax says %d", len(data), n)
		}
		body, err := DecodeBody(index, data)
		if err != nil {
			t.Fatal(err)
		}
		if body.Transaction != txn.ID || body.Key != txn.Key || body.Partition != txn.Partition ||
			body.First != first || body.Commit != commit || body.Count != len(placed) {
			t.Fatalf("decoded %+v from %+v", body, txn)
		}
		h, err := DecodeHead(index, data)
		if err != nil || h != (Head{txn.Partition, first, len(placed), commit, 0, 0}) {
			t.Fatalf("head %+v, %v", h, err)
		}
		if id, err := DecodeTransaction(index, data); err != nil || id != txn.ID {
			t.Fatalf("the transaction id is %v, %v; want %v", id, err, txn.ID)
		}
		for range 2 {
			var ev event.Event
			n := 0
			for ; body.Next(&ev); n++ {
				w := txn.Events[n]
				if ev.ID != placed[n].ID || ev.Version != placed[n].Version || ev.Timestamp != placed[n].Timestamp ||
					ev.Sequence != first+event.Sequence(n) ||
					ev.Stream != w.Stream || ev.Name != w.Name || !bytes.Equal(ev.Metadata, w.Metadata) ||
					!bytes.Equal(ev.Payload, w.Payload) || ev.Tags != w.Tags ||
					ev.Key != txn.Key || ev.Transaction != txn.ID || ev.Partition != txn.Partition {
					t.Fatalf("event %d is %+v, want %+v at %+v", n, ev, w, placed[n])
				}
			}
			if n != len(placed) {
				t.Fatalf("%d events, want %d", n, len(placed))
			}
			body.Reset()
		}
	})
}

func TestDecodeBody_Refuses(t *testing.T) {
	single, placed := goldenSingle()
	good := AppendBody(nil, &single, 5, placed, 10, 9)
	multi, placed2 := goldenMulti()
	good2 := AppendBody(nil, &multi, 5, placed2, 10, 9)
	refuse := func(what string, index uint64, data []byte, want error) {
		t.Helper()
		if _, err := DecodeBody(index, data); err != want {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	with := func(b []byte, at int, bytes ...byte) []byte {
		c := append([]byte(nil), b...)
		copy(c[at:], bytes)
		return c
	}
	refuse("good", 10, good, nil)
	refuse("good", 10, good2, nil)
	refuse("nothing", 10, nil, flawBodyEnd)
	refuse("flag of tags without their length", 10, with(good, 0, 0x87), flawBodyTags)
	refuse("event id as transaction id of several", 10, with(good2, 0, bodyEventID), flawBodyFlags)
	refuse("distance 0", 10, with(good, 4, 0), flawBodyCommit)
	refuse("distance above the index", 10, with(good, 4, 11), flawBodyCommit)
	refuse("one event as several", 10, with(good2, 5, 1), flawBodyCount)
	refuse("long form of a number", 10, with(good, 3, 0x80, 0x00), flawBodyNumber)
	refuse("bytes after", 10, append(with(good2, 0), 0), flawBodyRest)
	refuse("stream longer than the body", 10, with(good, 29, 255), flawBodyEnd)
	refuse("empty stream", 10, with(good, 29, 0), flawBodyText)
	single.Events[0].Tags = "\x03tag"
	tagged := AppendBody(nil, &single, 5, placed, 10, 9)
	at := bytes.Index(tagged, []byte("\x04\x03tag"))
	refuse("good", 10, tagged, nil)
	refuse("tags longer than the metadata", 10, with(tagged, at, 127), flawBodyTags)
	refuse("tag longer than the tags", 10, with(tagged, at+1, 4), flawBodyTags)
	refuse("empty tag", 10, with(tagged, at+1, 0), flawBodyTags)
	if got := FormatOf(Entry{Kind: Transaction, Data: tagged}); got != FormatUpgraded {
		t.Errorf("tags need format %d", got)
	}
	for _, format := range []StoreFormat{FormatUpgraded, Format6, Format7} {
		own := event.Transaction{Events: []event.NewEvent{{Stream: "s", Name: "n"}}}
		marked := Entry{Kind: Transaction, Data: CommitTime{Stored: 1, Format: format}.AppendBody(nil, &own, 5, placed, 10,
			9)}
		refuse("marked with a format", 10, marked.Data, nil)
		if got := FormatOf(Entry{Kind: Transaction, Data: tagged}, marked); got != format {
			t.Errorf("tags and a transaction of format %d need format %d", format, got)
		}
		var ev event.Event
		if body, _ := DecodeBody(10, marked.Data); !body.Next(&ev) || ev.Tags != "" || len(ev.Metadata) > 0 {
			t.Errorf("the mark of format %d shows in the event %+v", format, ev)
		}
	}
	for n := range good2 {
		if _, err := DecodeBody(10, good2[:n]); err == nil {
			t.Errorf("%d of %d bytes were accepted", n, len(good2))
		}
	}
}

// FuzzBody: no input makes the decoder panic or allocate, and what decodes
// encodes back to the same bytes.
func FuzzBody(f *testing.F) {
	a, placed := goldenSingle()
	f.Add(uint64(10), AppendBody(nil, &a, 5, placed, 10, 9))
	b, placed2 := goldenMulti()
	f.Add(uint64(1<<40), AppendBody(nil, &b, 1<<40, placed2, 1<<40, 7))
	f.Fuzz(func(t *testing.T, index uint64, data []byte) {
		body, err := DecodeBody(index, data)
		plain, plainErr := DecodeBodyWithoutKey(index, data)
		if plain.Key == uuid.Nil {
			plain.Key = body.Key
		}
		if plainErr != err || !reflect.DeepEqual(plain, body) {
			t.Fatalf("without the key, %x decodes to %+v, %v instead of %+v, %v", data, plain, plainErr, body, err)
		}
		if err != nil {
			return
		}
		txn := event.Transaction{ID: body.Transaction, Key: body.Key, Partition: body.Partition}
		var placed []event.Assigned
		var ev event.Event
		for body.Next(&ev) {
			txn.Events = append(txn.Events, event.NewEvent{
				Stream: ev.Stream, Name: ev.Name, Metadata: ev.Metadata, Payload: ev.Payload, Tags: ev.Tags, Due: ev.Due,
			})
			placed = append(placed, event.Assigned{ID: ev.ID, Version: ev.Version, Timestamp: ev.Timestamp})
		}
		if len(placed) != body.Count {
			t.Fatalf("%d events, %d announced", len(placed), body.Count)
		}
		if data[0]&bodyDerived == 0 && isDerivedKey(txn.Events[0].Stream, body.Key, nil) {
			return // a derived key may be written out; we just never do
		}
		if data[0]&bodyTagged != 0 && !needsTagLists(&txn) {
			return // the same holds for lists of tags that are all empty
		}
		if out := AppendBody(nil, &txn, body.First, placed, index, body.Commit); !bytes.Equal(out, data) {
			t.Fatalf("%x decodes to %+v, which encodes to %x", data, body, out)
		}
	})
}

func TestDecodeBody_NoAllocation(t *testing.T) {
	txn, placed := goldenSingle()
	data := AppendBody(nil, &txn, 5, placed, 10, 9)
	var ev event.Event
	if n := testing.AllocsPerRun(100, func() {
		body, err := DecodeBody(10, data)
		if err != nil || !body.Next(&ev) {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkAppendBody(b *testing.B) {
	txn, placed := goldenSingle()
	txn.Events[0].Payload = make([]byte, 200)
	var buf []byte
	b.ReportAllocs()
	for b.Loop() {
		buf = AppendBody(buf[:0], &txn, 5, placed, 10, 9)
	}
}

func BenchmarkDecodeBody(b *testing.B) {
	txn, placed := goldenSingle()
	txn.Events[0].Payload = make([]byte, 200)
	buf := AppendBody(nil, &txn, 5, placed, 10, 9)
	var ev event.Event
	b.ReportAllocs()
	for b.Loop() {
		body, err := DecodeBody(10, buf)
		if err != nil || !body.Next(&ev) {
			b.Fatal(err)
		}
	}
}
