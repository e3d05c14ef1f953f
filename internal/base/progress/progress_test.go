package progress_test

import (
	"errors"
	"reflect"
	"testing"

	"sierradb/core/event"
	"sierradb/internal/base/progress"
)

func TestBatch_Format(t *testing.T) {
	b := progress.Batch{From: 3, LostBefore: 5, Entries: []progress.Entry{
		{Group: 300, Progress: []byte("ab")}, {Group: 7, Progress: []byte("c")},
	}}
	stored := b.Encode()
	if want := "\x03\x05\x02" + "\xac\x02\x02ab" + "\x07\x01c"; string(stored) != want {
		t.Fatalf("stored as %q, want %q", stored, want)
	}
	if got, err := progress.Decode(&event.Event{Version: 3, Payload: stored}); err != nil || !reflect.DeepEqual(got, b) {
		t.Errorf("decoded as %+v, %v", got, err)
	}
	for n := range len(stored) {
		if _, err := progress.Decode(&event.Event{Version: 3, Payload: stored[:n]}); !errors.Is(err, progress.ErrMalformed) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
	if _, err := progress.Decode(&event.Event{Version: 2, Payload: stored}); !errors.Is(err, progress.ErrMalformed) {
		t.Errorf("a batch that would be trimmed by itself: %v", err)
	}
}
