package feed

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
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
