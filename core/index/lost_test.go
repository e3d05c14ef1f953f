package index

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/event"

	"github.com/google/uuid"
)

// TestLost loses events of a partition between others: scans end before them from both sides,
// what follows the corrupt range is found, and what may be in it is never said to be missing.
func TestLost(t *testing.T) {
	x := New(Options{Partitions: 3})
	if !x.KeepWhole() {
		t.Fatal("an empty index is not whole")
	}
	add := func(p event.PartitionID, stream string, sequence event.Sequence, version event.Version, off int64) {
		t.Helper()
		ev := event.Event{ID: uuid.UUID{byte(off)}, Partition: p, Stream: stream, Sequence: sequence, Version: version}
		if err := x.Add(&ev, Location{Offset: off}); err != nil {
			t.Fatal(err)
		}
	}
	add(0, "a", 0, 0, 8)
	add(0, "b", 1, 0, 16)
	add(1, "c", 0, 0, 24)
	why := errors.New("damaged")
	corrupt := x.AddCorruptRange(why, false)
	x.Lose(0, 5, corrupt) // 2, 3 and 4
	add(0, "a", 5, 3, 80)
	add(0, "new", 6, 2, 88) // its events 0 and 1 are lost

	at := func(offsets ...int64) (list []Location) {
		for _, off := range offsets {
			list = append(list, Location{Offset: off})
		}
		return list
	}
	want := func(what string, got []Location, err error, lost bool, list []Location) {
		t.Helper()
		if !slices.Equal(got, list) || (err != nil) != lost {
			t.Errorf("%s: %v, %v; want %v, lost: %v", what, got, err, list, lost)
		}
	}
	scan := func(from, to uint64, limit int, reverse bool) ([]Location, error) {
		return x.Partition(nil, 0, from, to, limit, reverse)
	}
	got, err := scan(0, 99, 99, false)
	want("up to the hole", got, err, true, at(8, 16))
	got, err = scan(0, 99, 2, false)
	want("a page that ends before the hole", got, err, false, at(8, 16))
	got, err = scan(3, 99, 99, false)
	want("from inside", got, err, true, nil)
	if text := "sequence 2 is lost, go on from 5: damaged"; err == nil || err.Error() != text {
		t.Errorf("from inside: %v, want %s", err, text)
	}
	got, err = scan(5, 99, 99, false)
	want("after the hole", got, err, false, at(80, 88))
	got, err = scan(0, 99, 99, true)
	want("down to the hole", got, err, true, at(88, 80))
	got, err = x.Stream(nil, 0, event.StreamKey{ID: "new"}, 0, 99, 99, false)
	want("a stream that begins in the hole", got, err, true, nil)
	got, err = x.Stream(nil, 0, event.StreamKey{ID: "b"}, 0, 99, 99, false)
	want("a stream that may go on in the hole", got, err, false, at(16))

	end := func(p event.PartitionID, stream string, next event.Version, lost bool) {
		t.Helper()
		if got, err := x.NextVersion(p, event.StreamKey{ID: stream}); got != next || (err != nil) != lost {
			t.Errorf("stream %s continues with %d, %v; want %d, lost: %v", stream, got, err, next, lost)
		}
	}
	end(0, "a", 4, false) // it goes on after the corrupt range
	end(0, "b", 1, true)
	end(0, "none", 0, true)
	end(1, "c", 1, false)
	end(1, "none", 0, false)
	find := func(p event.PartitionID, any, lost bool) {
		t.Helper()
		if _, ok, err := x.Find(uuid.UUID{99}, p, any); ok || (err != nil) != lost {
			t.Errorf("an unknown event in partition %d (any: %v): %v, %v", p, any, ok, err)
		}
	}
	find(0, false, true)
	find(1, false, false)
	find(1, true, true)
	if x.NextSequence(0) != 7 {
		t.Errorf("the partition continues with %d", x.NextSequence(0))
	}
	ev := event.Event{ID: uuid.UUID{7}, Partition: 0, Stream: "a", Sequence: 7, Version: 9}
	if x.Add(&ev, Location{Offset: 96}) == nil {
		t.Error("a gap that no hole explains is accepted")
	}
}

// Adjacent gaps are skipped at once. A corrupt range that is accepted still hides its events, but fails no other
// lookup.
func TestLost_SeveralRanges(t *testing.T) {
	for _, accepted := range []bool{false, true} {
		x := New(Options{Partitions: 2, TableEvents: 1})
		x.KeepWhole()
		early, late, joined := errors.New("early"), errors.New("late"), errors.New("joined")
		first, last := x.AddCorruptRange(early, accepted), x.AddCorruptRange(late, accepted)
		x.Lose(0, 2, x.JoinCorruptRanges(first, first, joined))
		x.Lose(0, 3, last)
		x.Lose(1, 0, x.JoinCorruptRanges(first, last, joined))
		if err := x.Add(&event.Event{Stream: "a", Sequence: 3}, Location{Offset: 8}); err != nil || x.IsFull(true) {
			t.Fatalf("an event behind the gaps: %v; the table is to be sealed: %t", err, x.IsFull(true))
		}
		for from, want := range []string{
			"sequence 0 is lost, go on from 3: early", "sequence 0 is lost, go on from 3: early",
			"sequence 2 is lost, go on from 3: late",
		} {
			if _, err := x.Partition(nil, 0, uint64(from), 9, 9, false); err == nil || err.Error() != want {
				t.Errorf("from %d: %v, want %s", from, err, want)
			}
		}
		for p, want := range []error{late, joined, nil} {
			if accepted {
				want = nil
			}
			if err := x.Lost(event.PartitionID(p)); !errors.Is(err, want) {
				t.Errorf("partition %d has lost %v, want %v", p, err, want)
			}
		}
	}
}

func TestKeepWhole_OnlyBeforeTheFirstSeal(t *testing.T) {
	x := newAged(t, 1, true)
	x.KeepWhole()
	x.add(0, "a", "A")
	whole := x.Parts()
	x.AllowFiles()
	x.add(0, "a", "A")
	if whole != 1 || x.Waiting() != 1 || x.KeepWhole() {
		t.Errorf("a whole index has %d parts, and %d tables wait afterwards", whole, x.Waiting())
	}
	x.catchUp()
	if x.KeepWhole() {
		t.Error("an index with a file counts as whole")
	}
	x.add(0, "a", "A")
	if x.KeepWhole() {
		t.Error("an index with a file and a sealed table counts as whole")
	}
}

func TestLost_AtTheEnd(t *testing.T) {
	x := New(Options{Partitions: 1})
	x.KeepWhole()
	x.Lose(0, 2, x.AddCorruptRange(errors.New("damaged"), false))
	const want = "sequence 0 is lost, go on from 2: damaged"
	if _, err := x.Partition(nil, 0, 0, 9, 9, true); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
