package client_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
)

// TestFollow leaves the loop again and again, as if the program had ended, and goes on from the position of the last
// event.
func TestFollow(t *testing.T) {
	db := clienttest.New(t)
	want := make(map[string]int)
	place := func(n int) {
		for i := range n {
			e := client.NewEvent{Stream: fmt.Sprintf("s%d", i%17), Name: fmt.Sprintf("E%d", len(want))}
			if _, err := db.Append(within(t), e); err != nil {
				t.Fatal(err)
			}
			want[e.Name]++
		}
	}
	place(300)
	half, err := client.ParsePartitions("0-15")
	if err != nil {
		t.Fatal(err)
	}
	for i, what := range []client.Selection{client.All(), client.Partitions(half...)} {
		got, position, last := make(map[string]int), "", make(map[string]uint64)
		left := 0
		for _, err := range db.Follow(within(t), what.UntilEnd(), client.Start) {
			noError(t, err)
			left++
		}
		for loops := 1; left > 0; loops++ {
			n := 0
			for e, err := range db.Follow(within(t), what, position) {
				noError(t, err)
				if next, ok := last[e.Stream]; ok && e.Version != next || !ok && e.Version != 0 {
					t.Fatalf("%s comes with version %d after %d", e.Stream, e.Version, next)
				}
				got[e.Name]++
				last[e.Stream], position = e.Version+1, e.Position
				n, left = n+1, left-1
				if n == 7*loops || left == 0 {
					break
				}
			}
		}
		if i == 0 && len(got) != len(want) || len(got) == 0 {
			t.Errorf("selection %d: %d events of %d", i, len(got), len(want))
		}
		for name, n := range got {
			if n != want[name] {
				t.Errorf("selection %d: %s came %d times", i, name, n)
			}
		}
	}
	other := clienttest.New(t)
	position := ""
	for e, err := range db.Follow(within(t), client.All(), "") {
		if err != nil {
			t.Fatal(err)
		}
		position = e.Position
		break
	}
	for _, err := range other.Follow(within(t), client.All(), position) {
		if !errors.Is(err, client.ErrWrongPosition) {
			t.Errorf("another store takes the position: %v", err)
		}
		break
	}
}

// TestFollow_UntilEnd reads what is there, for each kind of selection, and then nothing more.
func TestFollow_UntilEnd(t *testing.T) {
	db := clienttest.New(t)
	key := uuid.UUID{1} // of another partition than the other streams have
	var keyed client.Appended
	for i := range 2500 {
		for _, e := range []client.NewEvent{
			{Stream: "a", Name: "N"}, {Stream: "b", Name: "N"}, {Stream: "a", Name: "N", PartitionKey: key},
		} {
			if e.Stream == "b" && i >= 10 {
				continue
			}
			a, err := db.Append(within(t), e)
			if err != nil {
				t.Fatal(err)
			}
			if e.PartitionKey == key {
				keyed = a
			}
		}
	}
	read := func(what client.Selection, position string) (events []client.Event) {
		t.Helper()
		next := make(map[client.StreamID]uint64)
		for e, err := range db.Follow(within(t), what.UntilEnd(), position) {
			if err != nil {
				t.Fatal(err)
			}
			id := client.StreamID{ID: e.Stream, PartitionKey: e.PartitionKey}
			if position == client.Start && e.Version != next[id] {
				t.Fatalf("version %d of %s, want %d", e.Version, e.Stream, next[id])
			}
			next[id]++
			events = append(events, e)
		}
		return events
	}
	for _, c := range []struct {
		what client.Selection
		n    int
	}{
		{client.All(), 5010},
		{client.Partitions(keyed.Partition), 2500},
		{client.Streams("a"), 2500},
		{client.Streams("a", "b"), 2510},
		{client.KeyedStreams(client.StreamID{ID: "a", PartitionKey: key}), 2500},
		{client.Streams("nothing"), 0},
	} {
		events := read(c.what, client.Start)
		if len(events) != c.n {
			t.Errorf("%+v: %d events, want %d", c.what, len(events), c.n)
			continue
		}
		for i, e := range events {
			// Behind a page, only trimmed events may follow. Of several streams, others may come between.
			if e.More != (i < c.n-1 && i%1000 < 999) && c.n != 2510 {
				t.Errorf("%+v: event %d has More %v", c.what, i, e.More)
			}
		}
		if c.n > 0 {
			if rest := read(c.what, events[c.n-8].Position); len(rest) != 7 || rest[6].ID != events[c.n-1].ID {
				t.Errorf("%+v: %d events after a position, want 7", c.what, len(rest))
			}
		}
		if rest := read(c.what, client.Latest); len(rest) > 0 {
			t.Errorf("%+v: %d events behind the end", c.what, len(rest))
		}
	}
}

// TestFollow_CloseEndsIt: a loop whose body is busy gets no other event after Close, and one that waits ends.
func TestFollow_CloseEndsIt(t *testing.T) {
	db := clienttest.New(t)
	for range 10 {
		if _, err := db.Append(within(t), client.NewEvent{Stream: "a", Name: "N"}); err != nil {
			t.Fatal(err)
		}
	}
	n := 0
	for _, err := range db.Follow(within(t), client.All(), client.Start) {
		n++
		if n == 1 {
			db.Close()
		} else if n > 2 || !errors.Is(err, client.ErrClosed) {
			t.Fatalf("event %d after Close, %v", n, err)
		}
	}
	for _, err := range db.Follow(within(t), client.All().UntilEnd(), client.Start) {
		if !errors.Is(err, client.ErrClosed) {
			t.Errorf("a new loop: %v", err)
		}
	}
}
