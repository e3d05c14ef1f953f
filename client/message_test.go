package client

import (
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/commands/resp3"
)

var (
	anID = rapid.Custom(func(t *rapid.T) string {
		return uuid.UUID(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "bytes")).String()
	})
	aNumber  = rapid.Int64Range(0, 1<<50)
	someText = rapid.SliceOfN(rapid.SampledFrom([]byte("ab\r\n$1\x00\xff")), 0, 12)
)

// drawMessage draws the push of an event, as a node renders it.
func drawMessage(t *rapid.T) []byte {
	b := resp3.AppendPush(nil, resp3.RESP3, 5)
	b = resp3.AppendSimple(b, "message")
	b = resp3.AppendSimple(b, anID.Draw(t, "subscription"))
	b = resp3.AppendInt(b, aNumber.Draw(t, "cursor"))
	return resp3.AppendBulk(append(b, drawEvent(t)...), someText.Draw(t, "position"))
}

// drawEvent draws the map of an event.
func drawEvent(t *rapid.T) []byte {
	tags := rapid.SliceOfN(someText, 0, 3).Draw(t, "tags")
	b := resp3.AppendMap(nil, resp3.RESP3, 11+min(len(tags), 1))
	b = resp3.AppendSimple(resp3.AppendSimple(b, "event_id"), anID.Draw(t, "event_id"))
	b = resp3.AppendSimple(resp3.AppendSimple(b, "partition_key"), anID.Draw(t, "partition_key"))
	b = resp3.AppendInt(resp3.AppendSimple(b, "partition_id"), rapid.Int64Range(0, 1<<16-1).Draw(t, "partition_id"))
	b = resp3.AppendSimple(resp3.AppendSimple(b, "transaction_id"), anID.Draw(t, "transaction_id"))
	for _, name := range []string{"partition_sequence", "stream_version", "timestamp"} {
		b = resp3.AppendInt(resp3.AppendSimple(b, name), aNumber.Draw(t, name))
	}
	for _, name := range []string{"stream_id", "event_name", "metadata", "payload"} {
		b = resp3.AppendBulk(resp3.AppendSimple(b, name), someText.Draw(t, name))
	}
	if len(tags) > 0 {
		b = resp3.AppendArray(resp3.AppendSimple(b, "tags"), len(tags))
	}
	for _, tag := range tags {
		b = resp3.AppendBulk(b, tag)
	}
	return b
}

// decoded reads a message by way of the decoder.
func decoded(t *rapid.T, b []byte) (m message, ok bool) {
	v, n, err := resp3.Parse(b)
	if err != nil || n == 0 {
		return message{}, false
	}
	if v.Kind != resp3.KindPush || len(v.Elems) != 5 || v.Elems[0].Text() != "message" {
		t.Fatalf("%v is no message", v)
	}
	e, err := eventFrom(v.Elems[3])
	e.Position = v.Elems[4].Text()
	cursor, sound := countFrom(&v.Elems[2])
	return message{v.Elems[1].Str, delivery{cursor, e}, len(e.Metadata) + len(e.Payload)}, err == nil && sound
}

// Both ways of reading a message are one.
func TestMessageReader(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var r messageReader
		for range 3 { // the reader remembers
			b := drawMessage(t)
			want, ok := decoded(t, b)
			if !ok {
				t.Fatalf("%q is not to be decoded", b)
			}
			more := append(b[:len(b):len(b)], ">5\r\n+mess"...)
			if got, n := r.read(more); n != len(b) || !reflect.DeepEqual(got, want) {
				t.Fatalf("read %d of %d bytes: %+v, want %+v", n, len(b), got, want)
			}
			cut := rapid.IntRange(0, len(b)-1).Draw(t, "cut")
			if m, n := r.read(b[:cut]); n != 0 {
				t.Fatalf("%d bytes of %d became %+v", cut, len(b), m)
			}
			// A wrong byte is for the decoder to judge, or means the same to both.
			wrong := append([]byte(nil), b...)
			wrong[rapid.IntRange(0, len(b)-1).Draw(t, "at")] = rapid.SampledFrom([]byte("0159-+:$\r\nax%")).Draw(t, "byte")
			got, n := r.read(wrong)
			if n == 0 {
				continue
			}
			if want, ok := decoded(t, wrong); !ok || !reflect.DeepEqual(got, want) {
				t.Fatalf("%q became %+v, want %+v", wrong, got, want)
			}
		}
	})
}

// The usual form is read without help: else it would only be slow, and no test
// would say so.
func TestMessageReader_Takes(t *testing.T) {
	b := rapid.Custom(drawMessage).Example(1)
	var m message
	allocs := testing.AllocsPerRun(100, func() {
		var r messageReader
		var n int
		m, n = r.read(b)
		if n != len(b) {
			t.Fatalf("read %d of %d bytes", n, len(b))
		}
	})
	if int(allocs) > 4+2*len(m.delivery.event.Tags) { // stream, name, position, the bytes of the event, and its tags
		t.Errorf("%v allocations", allocs)
	}
}

// TestMessageReader_Page: a page is the same whether it is read at once or by way of the decoder, and what is no page
// is left to that.
func TestMessageReader_Page(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 3).Draw(t, "events")
		positions := rapid.IntRange(0, 1).Draw(t, "positions")
		position := func(b []byte) []byte {
			if positions == 0 {
				return b
			}
			return resp3.AppendBulk(resp3.AppendSimple(b, "position"), someText.Draw(t, "position"))
		}
		b := resp3.AppendMap(nil, resp3.RESP3, 2+positions)
		b = resp3.AppendBool(resp3.AppendSimple(b, "has_more"), resp3.RESP3, n > 0 && rapid.Bool().Draw(t, "more"))
		b = resp3.AppendArray(resp3.AppendSimple(position(b), "events"), n)
		for range n {
			e := drawEvent(t)
			e[2] += byte(positions) // the number of its fields
			b = append(position(append(b, e[:5]...)), e[5:]...)
		}
		changed := rapid.Bool().Draw(t, "changed")
		if changed {
			b[rapid.IntRange(0, len(b)-1).Draw(t, "at")] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		}
		var got Page
		read := new(messageReader).readPage(b, &got)
		if !read && !changed {
			t.Fatalf("%q was left to the decoder", b)
		}
		v, size, err := resp3.Parse(b)
		if err != nil || size != len(b) {
			if read {
				t.Fatalf("%q is no reply, and was read as %+v", b, got)
			}
			return
		}
		if want, err := pageFrom(v); read && (err != nil || !reflect.DeepEqual(got, want)) {
			t.Fatalf("%q was read as %+v, want %+v, %v", b, got, want, err)
		}
	})
}

// TestMessageReader_Appended: the reply to a transaction is the same whether it is read at once or by way of the
// decoder.
func TestMessageReader_Appended(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		events := make([]NewEvent, rapid.IntRange(1, 3).Draw(t, "events"))
		positions := rapid.IntRange(0, 1).Draw(t, "positions")
		b := resp3.AppendMap(nil, resp3.RESP3, 5+positions)
		id := func(name string) { b = resp3.AppendSimple(resp3.AppendSimple(b, name), anID.Draw(t, name)) }
		text := func(name string) { b = resp3.AppendBulk(resp3.AppendSimple(b, name), someText.Draw(t, name)) }
		numbers := func(names ...string) {
			for _, name := range names {
				b = resp3.AppendInt(resp3.AppendSimple(b, name), aNumber.Draw(t, name))
			}
		}
		id("partition_key")
		numbers("partition_id", "first_partition_sequence", "last_partition_sequence")
		b = resp3.AppendArray(resp3.AppendSimple(b, "events"), len(events))
		for range events {
			b = resp3.AppendMap(b, resp3.RESP3, 4)
			id("event_id")
			text("stream_id")
			numbers("stream_version", "timestamp")
		}
		if positions > 0 {
			text("position")
		}
		changed := rapid.Bool().Draw(t, "changed")
		if changed {
			b[rapid.IntRange(0, len(b)-1).Draw(t, "at")] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		}
		var latest atomic.Pointer[appendedReply]
		if !new(messageReader).readAppended(b, len(events), &latest) {
			if !changed || latest.Load() != nil {
				t.Fatalf("%q was left to the decoder, with the result %+v", b, latest.Load())
			}
			return
		}
		got := *latest.Load()
		new(messageReader).readAppended(b, len(events), &latest)
		if &latest.Load().placed[0] == &got.placed[0] {
			t.Fatal("a late reply was written to the result of an earlier one")
		}
		v, size, err := resp3.Parse(b)
		if err != nil || size != len(b) {
			t.Fatalf("%q is no reply, and was read as %+v", b, got)
		}
		r := fieldReader{v: v}
		for i, e := range r.get("events").Elems {
			stream, _ := e.Get("stream_id")
			events[i].Stream = stream.Text()
		}
		placed, err := appendedFrom(v, r.uuid("partition_key"), events)
		if want := (appendedReply{placed, r.textIfAny("position")}); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q was read as %+v, want %+v, %v", b, got, want, err)
		}
	})
}

func TestMessageReader_AppendedEvent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := resp3.AppendMap(nil, resp3.RESP3, 6)
		for _, name := range []string{"event_id", "partition_key"} {
			b = resp3.AppendSimple(resp3.AppendSimple(b, name), anID.Draw(t, name))
		}
		for _, name := range []string{"partition_id", "partition_sequence", "stream_version", "timestamp"} {
			b = resp3.AppendInt(resp3.AppendSimple(b, name), aNumber.Draw(t, name))
		}
		changed := rapid.Bool().Draw(t, "changed")
		if changed {
			b[rapid.IntRange(0, len(b)-1).Draw(t, "at")] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		}
		var got atomic.Pointer[Appended]
		if !new(messageReader).readAppendedEvent(b, "s", &got) {
			if !changed || got.Load() != nil {
				t.Fatalf("%q was left to the decoder, with the result %+v", b, got.Load())
			}
			return
		}
		v, _, _ := resp3.Parse(b) // any other value than the map is an error below
		if want, err := appendedEventFrom(v, "s"); err != nil || *got.Load() != want {
			t.Fatalf("%q was read as %+v, want %+v, %v", b, got.Load(), want, err)
		}
	})
}
