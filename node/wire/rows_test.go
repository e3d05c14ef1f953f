package wire

import (
	"bytes"
	"reflect"
	"testing"

	"sierradb/core/event"
)

func TestAskRows_Bytes(t *testing.T) {
	m := AskRows{Number: 7, Buckets: []event.BucketID{1, 300}}
	body := m.Encode()
	if want := []byte{3, 7, 2, 1, 0xac, 2}; !bytes.Equal(body, want) {
		t.Fatalf("the question is % x, want % x", body, want)
	}
	var got AskRows
	if err := got.Decode(append(body[1:], 9)); err != nil || !reflect.DeepEqual(got, m) {
		t.Errorf("with a later field it is decoded as %+v, %v", got, err)
	}
	for end := 1; end < len(body); end++ {
		if got.Decode(body[1:end]) == nil {
			t.Errorf("its first %d bytes are accepted", end)
		}
	}
}

func TestRows_Bytes(t *testing.T) {
	m := Rows{Number: 7, Rows: []Row{{Bucket: 1}, {Bucket: 2, Term: 3, Replica: 4, Commit: 5, Voters: []byte{4, 6, 8}}}}
	body := m.Encode(KindRows)
	if want := []byte{4, 7, 2, 1, 0, 2, 3, 4, 5, 3, 4, 6, 8}; !bytes.Equal(body, want) {
		t.Fatalf("the answer is % x, want % x", body, want)
	}
	var got Rows
	if err := got.Decode(append(body[1:], 9)); err != nil || !reflect.DeepEqual(got, m) {
		t.Errorf("with a later field it is decoded as %+v, %v", got, err)
	}
	for end := 1; end < len(body); end++ {
		if got.Decode(body[1:end]) == nil {
			t.Errorf("its first %d bytes are accepted", end)
		}
	}
}
