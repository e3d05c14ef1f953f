package replica

import (
	"errors"
	"testing"

	"sierradb/core/event"

	"github.com/google/uuid"
)

func TestAppend_RetryLandsOnce(t *testing.T) {
	id, other := uuid.UUID{1}, uuid.UUID{2}
	b := newBench(t, 1<<20)
	original := appendTo("s", event.Expected{Kind: event.Empty}, id)
	early := appendTo("s", event.Expected{Kind: event.Empty}, id)
	b.turn(appending(original), appending(early))
	b.sync(nil)
	late := appendTo("s", event.Expected{Kind: event.Empty}, id)
	conflict := appendTo("t", event.Expected{}, id)
	whole := appendTo("s", event.Expected{}, id, other)
	b.turn(appending(late), appending(conflict), appending(whole))
	b.syncAll()
	for name, a := range map[string]*event.Append{"uncommitted": early, "committed": late} {
		if a.Err != nil || !a.Repeated || a.First != original.First || a.Assigned[0] != original.Assigned[0] {
			t.Errorf("retry of an %s append: %+v", name, a)
		}
	}
	for name, a := range map[string]*event.Append{"other stream": conflict, "larger transaction": whole} {
		if !errors.Is(a.Err, event.ErrIDConflict) {
			t.Errorf("a known id in an%s got %v, want a conflict", name, a.Err)
		}
	}
	if b.log.next[1] != 1 {
		t.Fatalf("%d events landed, want 1", b.log.next[1])
	}
}

// TestAppend_RetryUnseen refuses a retry whose first attempt can't be looked for: it would land twice.
func TestAppend_RetryUnseen(t *testing.T) {
	b := newBench(t, 1<<20)
	first := appendTo("s", event.Expected{}, uuid.UUID{1})
	b.turn(appending(first))
	b.sync(nil)
	b.log.findErr = &event.CorruptionError{File: "an index file"}
	again, unnamed := appendTo("s", event.Expected{}, uuid.UUID{1}), appendTo("s", event.Expected{})
	b.turn(appending(again), appending(unnamed))
	b.syncAll()
	if !errors.Is(again.Err, event.ErrCorrupt) || unnamed.Err != nil || b.log.next[1] != 2 {
		t.Fatalf("retry: %v, append without id: %v, %d events landed; want damage, success, 2",
			again.Err, unnamed.Err, b.log.next[1])
	}
}

func TestAppend_ConflictSaysHowItDiffers(t *testing.T) {
	first, second := uuid.UUID{1}, uuid.UUID{2}
	f := func(want event.Difference, edit func(*event.Transaction)) {
		t.Helper()
		b := newBench(t, 1<<20)
		original := func() *event.Append { return appendTo("s", event.Expected{}, first, second) }
		repeats := []*event.Append{original(), original()}
		for _, a := range repeats {
			a.Transaction.Events[0].Metadata = []byte("another trace")
			edit(&a.Transaction)
		}
		b.turn(appending(original()), appending(repeats[0]))
		b.sync(nil)
		b.turn(appending(repeats[1]))
		b.syncAll()
		for i, a := range repeats {
			if conflict, _ := errors.AsType[*event.IDConflictError](a.Err); conflict == nil || conflict.Differs != want {
				t.Errorf("repeat %d: %v, expected a difference in %s", i, a.Err, want)
			}
		}
	}
	f(event.OtherMetadata, func(*event.Transaction) {})
	f(event.OtherContent, func(t *event.Transaction) { t.Events[1].Payload = nil })
	f(event.OtherContent, func(t *event.Transaction) { t.Events[1].Stream = "other" })
	f(event.OtherContent, func(t *event.Transaction) { t.Events[1].GivenID = false })
	f(event.OtherContent, func(t *event.Transaction) { t.Events = t.Events[:1] })
	f(event.OtherStream, func(t *event.Transaction) { t.Events[0].Stream = "other" })
	f(event.OtherStream, func(t *event.Transaction) { t.Key[0]++ })
}
