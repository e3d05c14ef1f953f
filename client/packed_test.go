package client

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

// packedPage is a page of two events whose heads have four bytes more than this client knows, with some fields changed.
func packedPage(changed map[string]string) Value {
	head := make([]byte, packedHeadMin+4)
	head[8], head[24], head[28], head[34] = 7, 1, 2, 1
	binary.LittleEndian.PutUint32(head[packedHeadMin:], 1<<32-1)
	id := uuid.UUID{1}.String()
	fields := map[string]string{
		"heads": strings.Repeat(string(head), 2), "data": "mppMPP", "tags": "a\x00b\x00", "positions": "A1\x00A2\x00",
		"texts": strings.Repeat(id+"\x00"+id+"\x00\x00s\x00N\x00", 2), "later": "x",
	}
	maps.Copy(fields, changed)
	text := func(s string) Value { return Value{Kind: resp3.KindBulk, Str: []byte(s)} }
	v := Value{Kind: resp3.KindMap, Elems: []Value{text("head_size"), {Kind: resp3.KindInt, Int: int64(len(head))}}}
	for name, s := range fields {
		v.Elems = append(v.Elems, text(name), text(s))
	}
	return v
}

func TestUnpack_IgnoresLaterAdditions(t *testing.T) {
	events, err := unpack(packedPage(nil))
	if err != nil || len(events) != 2 {
		t.Fatalf("got %+v, %v", events, err)
	}
	_ = append(events[0].Payload, 'x') // must not reach the next event
	if e := events[1]; e.Version != 7 || string(e.Metadata) != "M" || string(e.Payload) != "PP" || e.Position != "A2" ||
		!slices.Equal(e.Tags, []string{"b"}) || e.TransactionID != (uuid.UUID{1}) || e.Stream != "s" || e.Name != "N" {
		t.Errorf("the second event is %+v", e)
	}
}

func TestUnpack_RefusesFieldsThatDisagree(t *testing.T) {
	for _, name := range []string{"heads", "data", "tags", "positions", "texts"} {
		v, _ := packedPage(nil).Get(name)
		for _, wrong := range []string{v.Text()[:len(v.Str)-1], v.Text() + "\x00"} {
			if events, err := unpack(packedPage(map[string]string{name: wrong})); !errors.Is(err, ErrReply) {
				t.Errorf("%s %q gives %+v, %v", name, wrong, events, err)
			}
		}
	}
}

func TestEvent_Detach(t *testing.T) {
	events, _ := unpack(packedPage(nil))
	addresses := func(e *Event) []*byte {
		return []*byte{
			&e.Metadata[0], &e.Payload[0], unsafe.StringData(e.Stream), unsafe.StringData(e.Name),
			unsafe.StringData(e.Position), unsafe.StringData(e.Tags[0]),
		}
	}
	before := addresses(&events[0])
	events[0].detach()
	for i, after := range addresses(&events[0]) {
		if after == before[i] {
			t.Errorf("field %d still is a part of the page", i)
		}
	}
}

func TestTextReader_EachByteInEachPlaceOfAUUID(t *testing.T) {
	const valid = "0199c82c-c1b5-76ad-a1ec-ddd3f9fa738a\x00"
	for at := range len(valid) {
		for c := range 256 {
			text := valid[:at] + string([]byte{byte(c)}) + valid[at+1:]
			want, err := uuid.Parse(text[:36])
			isValid := err == nil && want.String()+"\x00" == text
			r := textReader{rest: text}
			var got uuid.UUID
			r.uuid(&got)
			if r.isDone() != isValid || isValid && got != want {
				t.Fatalf("%q is read as %s; accepted: %t", text, got, r.isDone())
			}
		}
	}
}

func TestUnpack_TagsOfAnEventMayGrow(t *testing.T) {
	events, _ := unpack(packedPage(nil))
	_ = append(events[0].Tags, "x")
	if !slices.Equal(events[1].Tags, []string{"b"}) {
		t.Errorf("the next event has the tags %q", events[1].Tags)
	}
}
