package index

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"unsafe"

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
		Cache: sorted.NewCache(sorted.BlockSize),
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

// newTransaction returns one whose events have new ids and begin streams.
func newTransaction(events int) *event.Transaction {
	tx := new(event.Transaction)
	for i := range events {
		id := uuid.UUID{byte(i), byte(i >> 8), 15: 1}
		tx.Events = append(tx.Events, event.NewEvent{ID: id, GivenID: true, Stream: fmt.Sprint("n", i)})
	}
	return tx
}

// inThreeFiles returns an index with short turns and no cache.
func inThreeFiles(t *testing.T) *aged {
	x, _ := onFailingDisk(t, sorted.Format)
	x.o.Cache.Resize(0)
	x.fill(3)
	for x.Waiting() > 0 {
		x.finish(x.NextFlush())
	}
	return x
}

// However many turns it takes, each file is asked once for each id and stream. The answers stay when the session reuses
// the memory of its request.
func TestLookAhead_AsksEachFileOnce(t *testing.T) {
	const events = 20
	x, tx := inThreeFiles(t), newTransaction(events)
	request := []byte("n0")
	tx.Events[0].Stream = unsafe.String(&request[0], len(request))
	tx.Events[0].GivenID = false
	tx.Events[events-1].Stream = "n1"
	for turns := 1; !x.LookAhead(tx, true); turns++ {
		if turns > 2*events*len(x.files) {
			t.Fatal("a turn has made no progress")
		}
	}
	clear(request)
	for _, ev := range newTransaction(events).Events[:events-1] {
		healthy(x.NextVersion(0, event.StreamKey{ID: ev.Stream}))
	}
	if got, want := x.finder.probes, 2*(events-1)*len(x.files); got != want {
		t.Errorf("%d filters are probed, want %d", got, want)
	}
}

// The leader comes no further than to the first id if that is stored or can't be looked up.
func TestLookAhead_EndsAtARetry(t *testing.T) {
	for _, isReadable := range []bool{true, false} {
		x, tx := inThreeFiles(t), newTransaction(100)
		tx.Events[0].ID = x.events[0].ID
		if !isReadable {
			x.must(x.files[0].records.Close())
		}
		if !x.LookAhead(tx, true) || x.finder.probes > len(x.files) {
			t.Errorf("a retry has probed %d filters; its file is readable: %t", x.finder.probes, isReadable)
		}
	}
}

// Many small transactions must not make a turn long either.
func TestLookAhead_SmallTransactionsShareTheBudget(t *testing.T) {
	x, tx := inThreeFiles(t), newTransaction(1)
	x.shape.smallProbes = 2 * len(x.files)
	x.shape.turnReads = 1
	if !x.LookAhead(tx, true) || !x.LookAhead(tx, false) || x.Cost() > 0 {
		t.Fatalf("a small transaction is looked up ahead, with %d reads", x.Cost())
	}
	x.checkLookups(false)
	if x.LookAhead(tx, false) || !x.LookAhead(tx, true) {
		t.Error("a transaction does not wait for exactly the next turn")
	}
}
