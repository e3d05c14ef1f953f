package index

import (
	"math/rand/v2"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// TestLookAhead_SharesReads has a cache that keeps no filter, as in a store whose filters exceed the memory.
func TestLookAhead_SharesReads(t *testing.T) {
	const events = 10_000
	o := Options{
		FS: vfs.NewMem(vfs.MemOptions{}), Dir: "bucket", Partitions: 1, TableEvents: events,
		Cache: sorted.NewCache(sorted.BlockSize), IsFormat7: func() bool { return true },
	}
	if err := o.FS.MkdirAll(o.Dir); err != nil {
		t.Fatal(err)
	}
	x, random := New(o), rand.NewChaCha8([32]byte{})
	newID := func() uuid.UUID { return uuid.Must(uuid.NewRandomFromReader(random)) }
	at := Location{Offset: 8}
	x.Note(1, at)
	for n := range uint64(events) {
		ev := event.Event{ID: newID(), Stream: "a", Sequence: event.Sequence(n), Version: event.Version(n)}
		if err := x.Add(&ev, at); err != nil {
			t.Fatal(err)
		}
	}
	x.Seal(Checkpoint{Entry: 1, Segments: []Segment{{Base: 1}}})
	j := x.NextFlush()
	for done := false; !done; {
		done = healthy(j.Step(events))
	}
	if err := x.Done(j); err != nil {
		t.Fatal(err)
	}

	tx := new(event.Transaction)
	for range events {
		tx.Events = append(tx.Events, event.NewEvent{ID: newID(), GivenID: true, Stream: "a"})
	}
	for !x.LookAhead(tx, true) {
	}
	for i := range tx.Events {
		if _, found, err := x.Find(tx.Events[i].ID, 0, false); found || err != nil {
			t.Fatalf("a new id is found: %v, %v", found, err)
		}
	}
	if reads := x.finder.Reads; reads > events/100 {
		t.Errorf("%d new ids took %d reads", events, reads)
	}

	// A transaction is given up halfway, and its session puts the next one into the same memory.
	x.shape.turnReads = 4
	if x.LookAhead(tx, true) {
		t.Fatal("the lookups take only one turn")
	}
	tx.ID = newID()
	tx.Events[1].ID = newID()
	for !x.LookAhead(tx, true) {
	}
	if x.ahead.ids.absentThrough(0, tx.Events[1].ID) == 0 {
		t.Error("the next transaction has inherited the lookups of the one before")
	}
}

// An id in a file that could not be read ahead must not count as new.
func TestLookAhead_UnreadableFileMayHaveTheID(t *testing.T) {
	o := Options{
		FS: vfs.NewMem(vfs.MemOptions{}), Dir: "bucket", Partitions: 1, TableEvents: 1, Small: true,
		IsFormat7: func() bool { return true },
	}
	if err := o.FS.MkdirAll(o.Dir); err != nil {
		t.Fatal(err)
	}
	x, id, at := New(o), uuid.UUID{1}, Location{Offset: 8}
	x.Note(1, at)
	if err := x.Add(&event.Event{ID: id, Stream: "a"}, at); err != nil {
		t.Fatal(err)
	}
	x.Seal(Checkpoint{Entry: 1, Segments: []Segment{{Base: 1}}})
	j := x.NextFlush()
	for !healthy(j.Step(100)) {
	}
	if err := x.Done(j); err != nil {
		t.Fatal(err)
	}
	_ = x.files[0].records.Close() // so that its reads fail

	tx := &event.Transaction{Events: []event.NewEvent{{Stream: "a"}, {ID: id, GivenID: true, Stream: "a"}}}
	for !x.LookAhead(tx, true) {
	}
	if _, found, err := x.Find(id, 0, false); !found && err == nil {
		t.Error("a stored id counts as new")
	}
}
