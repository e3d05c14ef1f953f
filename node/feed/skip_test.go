package feed

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// searchedLog is a log whose searches get so many events further with each lookup.
type searchedLog struct {
	partitionLog
	wanted  []uint64
	pace    uint64
	err     error
	lookups int
}

func (l *searchedLog) Candidates(
	dst []uint64, _ event.PartitionID, _ *event.Filter, from uint64, limit int, lookups *int,
) ([]uint64, uint64, error) {
	for ; from < uint64(l.next) && len(dst) < limit && *lookups > 0 && l.err == nil; from += l.pace {
		*lookups, l.lookups = *lookups-1, l.lookups+1
		for _, n := range l.wanted {
			if from <= n && n < from+l.pace {
				dst = append(dst, n)
			}
		}
	}
	return dst, from, l.err
}

// fetchAll returns the sequences that a subscriber with a filter gets, and the most lookups that one answer has taken.
func fetchAll(t *testing.T, log *searchedLog, corrupt func(*actor.Env, error)) (got []uint64, most int) {
	env, f := &actor.Env{Hooks: actor.NoHooks{}}, New(log, 0, corrupt)
	want := &Subscription{Sources: make([]event.Source, 1), Next: make([]uint64, 1), Filter: new(event.Filter)}
	sub, err := f.Subscribe(env, actor.ID{}, want)
	if err != nil {
		t.Fatal(err)
	}
	for next := uint64(0); next < uint64(log.next); {
		q := &Fetch{Subscriber: sub, Limit: 512, AtOnce: true}
		before := log.lookups
		f.Fetch(env, q, nil)
		if len(q.Events) == 0 {
			t.Fatalf("no event comes after %v: %v", got, q.Err)
		}
		most = max(most, log.lookups-before)
		for _, e := range q.Events {
			next += e.Skipped
			if e.Position.Offset != int64(next) {
				t.Fatalf("event %d comes as number %d", e.Position.Offset, next)
			}
			got, next = append(got, next), next+1
		}
	}
	return got, most
}

func TestSkip_EndsWithTheLastEvent(t *testing.T) {
	log := &searchedLog{partitionLog: partitionLog{next: 1000}, wanted: []uint64{3, 4, 500}, pace: 100}
	if got, _ := fetchAll(t, log, nil); !slices.Equal(got, []uint64{3, 4, 500, 999}) {
		t.Errorf("got %v", got)
	}
}

func TestSkip_LongSearchTakesSeveralAnswers(t *testing.T) {
	log := &searchedLog{partitionLog: partitionLog{next: 1e6}, wanted: []uint64{900000}, pace: 100}
	if got, most := fetchAll(t, log, nil); !slices.Contains(got, 900000) || len(got) > 12 || most > lookupsMax {
		t.Errorf("got %v, with up to %d lookups for an answer", got, most)
	}
}

func TestSkip_SlowSearchGivesWayToAScan(t *testing.T) {
	log := &searchedLog{partitionLog: partitionLog{next: 200000}, pace: 1}
	fetchAll(t, log, nil)
	if log.lookups > int(log.next)/scannedEach+lookupsMax {
		t.Errorf("%d lookups for %d events", log.lookups, log.next)
	}
}

func TestSkip_CorruptIndexIsReportedAndScanned(t *testing.T) {
	log, reports := &searchedLog{partitionLog: partitionLog{next: 1000}, err: &event.CorruptionError{}}, 0
	if got, _ := fetchAll(t, log, func(*actor.Env, error) { reports++ }); len(got) != 1000 || reports != 1 {
		t.Errorf("%d events and %d reports", len(got), reports)
	}
}

// TestSkip_CommitHasOneBudget: appends wait while subscribers are woken, however many there are.
func TestSkip_CommitHasOneBudget(t *testing.T) {
	for events, most := range map[event.Sequence]int{2: 0, 300: lookupsMax} {
		log, env := &searchedLog{pace: 100}, &actor.Env{Hooks: actor.NoHooks{}}
		f, filter := New(log, 0, nil), &event.Filter{Tags: []string{"a", "b"}}
		for range 2000 {
			want := &Subscription{Sources: make([]event.Source, 1), Next: make([]uint64, 1), Filter: filter}
			sub, err := f.Subscribe(env, actor.ID{}, want)
			if err != nil {
				t.Fatal(err)
			}
			f.Fetch(env, &Fetch{Subscriber: sub, Limit: 8}, nil)
		}
		log.next = events
		f.watches.mark(f.watches.partitions[0])
		f.Wake(env)
		if log.lookups > most || len(env.Out.Tells) != 2000 {
			t.Errorf("%d new events: %d lookups, %d answers", events, log.lookups, len(env.Out.Tells))
		}
	}
}

// interleavedLog has the events of its partitions by turns. Only one partition has a candidate: its last event.
type interleavedLog struct {
	partitionLog
	partitions int
	matching   event.PartitionID
}

func (l *interleavedLog) Candidates(
	dst []uint64, p event.PartitionID, _ *event.Filter, _ uint64, _ int, lookups *int,
) ([]uint64, uint64, error) {
	*lookups--
	if p == l.matching {
		dst = append(dst, uint64(l.next)-1)
	}
	return dst, uint64(l.next), nil
}

func (l *interleavedLog) PartitionPositions(
	dst []segment.Position, p event.PartitionID, from, to uint64, limit int, _ bool,
) ([]segment.Position, error) {
	for n := from; n <= to && len(dst) < limit; n++ {
		dst = append(dst, segment.Position{Segment: someSegment, Offset: int64(n)*int64(l.partitions) + int64(p)})
	}
	return dst, nil
}

// TestSkip_EndsAreNotRead counts the events of a fetch, each of which the subscriber reads from the log.
func TestSkip_EndsAreNotRead(t *testing.T) {
	const partitions, events = 8, 1000
	one := func(takesEnds bool, limit int, wantRead []int32, wantBefore []int32) {
		t.Helper()
		log := &interleavedLog{partitionLog{next: events}, partitions, 2}
		q := &Fetch{Limit: limit}
		want := &Subscription{Next: make([]uint64, partitions), Filter: new(event.Filter), Fetch: q, TakesEnds: takesEnds}
		for p := range event.PartitionID(partitions) {
			want.Sources = append(want.Sources, event.Source{Partition: p})
		}
		if _, err := New(log, 0, nil).Subscribe(&actor.Env{Hooks: actor.NoHooks{}}, actor.ID{}, want); err != nil {
			t.Fatal(err)
		}
		var read, before []int32
		for _, e := range q.Events {
			read = append(read, e.Source)
		}
		for _, end := range q.Ends {
			before = append(before, end.Before)
			if end.Skipped != events || slices.Contains(read, end.Source) {
				t.Errorf("partition %d ends after %d events, and those of %v are read", end.Source, end.Skipped, read)
			}
		}
		if !slices.Equal(read, wantRead) || !slices.Equal(before, wantBefore) {
			t.Errorf("events of the partitions %v are read, with ends before %v; want %v and %v",
				read, before, wantRead, wantBefore)
		}
	}
	one(true, 100, []int32{2, 7}, []int32{0, 0, 1, 1, 1, 1})
	one(true, 2, []int32{2, 3}, []int32{0, 0}) // an event follows each end, also in a full fetch
	one(false, 100, []int32{0, 1, 2, 3, 4, 5, 6, 7}, nil)
}

func TestWithDeleted(t *testing.T) {
	f := &event.Filter{Prefix: "a-", Tags: []string{"eu"}}
	if with := WithDeleted(f); !with.Matches("a-1", "", "") || with.Matches("a-1", "Paid", "") {
		t.Errorf("with the deleted events, a filter by a tag is %+v", with)
	}
	for len(f.OtherItems) < event.FilterItemsMax-1 {
		f.OtherItems = append(f.OtherItems, event.FilterItem{Tags: []string{"vip"}})
	}
	if with := WithDeleted(f); with.Check() != nil || !with.Matches("a-1", "", "") || with.Matches("b-1", "", "") {
		t.Errorf("with the deleted events, the largest filter is %+v", with)
	}
}
