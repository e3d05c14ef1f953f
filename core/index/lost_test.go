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
