package bucket_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// Where timestamps don't ascend, the result shows which entries the search has probed.
func TestBefore_ProbesTheSameEntriesWhileTheLogGrows(t *testing.T) {
	const early, wanted, late = 1000, 2000, 3000
	f := newDeletingLog(t)
	appendAt := func(millis int64) {
		f.commit(event.Transaction{Key: keyOf("a").Key, Partition: 1,
			Events: []event.NewEvent{{Stream: "a", Name: "n", Timestamp: millis}}}, segment.CommitTime{})
	}
	for range 20 {
		appendAt(early)
		appendAt(late)
		appendAt(late)
	}
	first, err := f.Before(wanted)
	must(t, err)
	for range 40 {
		appendAt(late)
		if got, err := f.Before(wanted); got != first || err != nil {
			t.Fatalf("with %d entries, the search ends at %v, and before at %v: %v", f.LastIndex(), got, first, err)
		}
	}
}

func TestBefore_CommitTimesOutweighEarlierTimestamps(t *testing.T) {
	const committed, wanted, future = 1000, 2000, 3000
	f := newDeletingLog(t)
	txn := event.Transaction{Key: keyOf("a").Key, Partition: 1,
		Events: []event.NewEvent{{Stream: "a", Name: "n", Timestamp: future}}}
	for range 20 {
		f.commit(txn, segment.CommitTime{})
	}
	f.commit(txn, segment.CommitTime{Stored: committed})
	if got, err := f.Before(wanted); got.Offset != f.End().Offset || err != nil {
		t.Fatalf("the search ends at %v, but the log, which is older, at %v: %v", got, f.End(), err)
	}
}

func TestBefore_SkipsNoEventOfWritersWhoseClocksDiffer(t *testing.T) {
	const count, step, skew = 300, 500, 59_000
	f := newDeletingLog(t)
	random := rand.New(rand.NewPCG(1, 0))
	var times []int64
	places := []event.Place{f.End()}
	for i := range int64(count) {
		times = append(times, 1+i*step+random.Int64N(skew))
		events := []event.NewEvent{{Stream: "a", Name: "n", Timestamp: times[i]}}
		if i%40 == 0 {
			events = slices.Repeat(events, 100)
		}
		f.commit(event.Transaction{Key: keyOf("a").Key, Partition: 1, Events: events}, segment.CommitTime{})
		places = append(places, f.End())
	}
	for _, wanted := range times {
		first := slices.IndexFunc(times, func(millis int64) bool { return millis >= wanted })
		if got, err := f.Before(wanted); got.Offset != places[first].Offset || err != nil {
			t.Fatalf("the search for %d ends at %v, want %v before event %d: %v", wanted, got, places[first], first, err)
		}
	}
}

// An erased event counts as the end of its day, which must not move the start.
func TestBefore_LooksBackOnlyForSkewedClocks(t *testing.T) {
	const early, wanted, far = 1000, 2000, 3_600_000
	f := newDeletingLog(t)
	for _, millis := range slices.Concat([]int64{far}, slices.Repeat([]int64{early}, 20)) {
		f.commit(event.Transaction{Key: keyOf("a").Key, Partition: 1,
			Events: []event.NewEvent{{Stream: "a", Name: "n", Timestamp: millis}}}, segment.CommitTime{})
	}
	if got, err := f.Before(wanted); got.Offset != f.End().Offset || err != nil {
		t.Fatalf("the search ends at %v, want the end of the log, %v: %v", got, f.End(), err)
	}
}
