package evaluation

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// A searchedLog has an index whose first call takes some lookups, and events that may be corrupt.
type searchedLog struct {
	*leader
	indexLookups, calls int
	isCorrupt, givesUp  bool
}

func (l *searchedLog) Candidates(
	dst []uint64, p event.PartitionID, f *event.Filter, from uint64, limit int, lookups *int,
) ([]uint64, uint64, error) {
	l.calls++
	if l.calls == 1 {
		*lookups -= l.indexLookups
	}
	return l.leader.Candidates(dst, p, f, from, limit, lookups)
}

func (l *searchedLog) PartitionPositions(
	dst []segment.Position, p event.PartitionID, from, to uint64, limit int, reverse bool,
) ([]segment.Position, error) {
	found, err := l.leader.PartitionPositions(dst, p, from, to, limit, reverse)
	if l.isCorrupt {
		found[0].Offset += 8
	}
	return found, err
}

func (l *searchedLog) IsGivenUp(segment.Position) bool { return l.givesUp }

type shortSearches struct{ actor.NoHooks }

func (shortSearches) Buggify(string) bool { return true }

// The log has five events. The index names the first one, and then the others.
func TestCondition_SpendsItsLookups(t *testing.T) {
	const all = ConditionLookups
	f := func(what string, log searchedLog, hooks actor.Hooks, name string, want error, lookups, calls int) {
		t.Helper()
		l := newLeader(t, segment.FormatNewest)
		l.commit(l.events(5))
		log.leader, l.e.log, l.env.Hooks = l, &log, hooks
		a := l.events(1, unless(name, 0))
		v := l.propose(a)
		if !errors.Is(v.Err, want) || v.Lookups != lookups || a.Lookups != lookups || log.calls != calls {
			t.Errorf("%s: %+v after %d calls of the index; the append tells of %d lookups", what, v, log.calls, a.Lookups)
		}
		if v := l.propose(l.events(1)); v.Lookups != 0 {
			t.Errorf("%s: the next append has no condition, and takes %d lookups", what, v.Lookups)
		}
	}
	usual := actor.NoHooks{}
	f("just enough", searchedLog{indexLookups: all - 5}, usual, "Other", nil, all, 2)
	f("one too few", searchedLog{indexLookups: all - 4}, usual, "Other", event.ErrTooLarge, all, 2)
	f("none for the index", searchedLog{indexLookups: all - 1}, usual, "Other", event.ErrTooLarge, all, 1)
	f("none for the first candidate", searchedLog{indexLookups: all}, usual, "Made", event.ErrMatched, all+1, 1)
	f("the simulator's limit", searchedLog{}, shortSearches{}, "Other", event.ErrTooLarge, 3, 2)
	f("a corrupt event", searchedLog{isCorrupt: true}, usual, "Made", event.ErrCorrupt, 1, 1)
	f("given up events", searchedLog{isCorrupt: true, givesUp: true}, usual, "Made", nil, 5*(1+givenUpLookups), 2)
}

// costlyFilter matches nothing, and takes a quarter of a lookup for each event with the tag "a".
func costlyFilter() event.Filter {
	const prefixes = comparisonsPerLookup/4 - 2 // and one item with one tag
	return event.Filter{Prefix: "x", OtherPrefixes: slices.Repeat([]string{"y"}, prefixes-1), Tags: []string{"a"}}
}

func TestCondition_CountsBytesAndComparisons(t *testing.T) {
	l := newLeader(t, segment.FormatNewest)
	l.commit(l.events(1, func(t *event.Transaction) {
		t.Events[0].Payload = make([]byte, 3*lookupBytes)
		l.env.Rand.Read(t.Events[0].Payload)
	}))
	filter := event.Filter{Prefix: "x"}
	for i := range 2*comparisonsPerLookup - 1 {
		filter.OtherPrefixes = append(filter.OtherPrefixes, fmt.Sprint("y", i))
	}
	a := l.events(1, func(t *event.Transaction) { t.Unless = &event.AppendCondition{Filter: filter} })
	if v := l.propose(a); v.Err != nil || v.Lookups != 1+3+2 {
		t.Errorf("a large event and a long filter: %+v", v)
	}

	const most = 4 * ConditionLookups
	for events, want := range map[int]error{most: nil, most + 1: event.ErrBusy} {
		e, _ := newEvaluator(false)
		e.uncommitted.events.add(claimOf("a", events), 1)
		_, err := e.checkCondition(l.env, 1, &event.AppendCondition{Filter: costlyFilter()})
		if !errors.Is(err, want) || e.search.spent != ConditionLookups {
			t.Errorf("%d uncommitted events: %v after %d lookups", events, err, e.search.spent)
		}
	}
}

// A condition waits for a record that could change its verdict, and later appends wait behind it (contract D14).
func TestCondition_WaitsForADeletion(t *testing.T) {
	for name, want := range map[string]Outcome{"Made": Stall, event.ErasedName: Stall, "Other": Await} {
		l := newLeader(t, segment.FormatNewest)
		l.commit(l.events(1))
		l.propose(l.record(deletion.Record{Kind: deletion.Erase}))
		first, later := l.propose(l.events(1, unless(name, 0))), l.propose(l.events(1))
		l.commit()
		if first.Outcome != want || later.Outcome != want || l.e.IsStalled() {
			t.Errorf("%s: the verdicts are %+v and %+v; stalled in the end: %t", name, first, later, l.e.IsStalled())
		}
		if l.e.isDeleting() {
			t.Errorf("%s: the record is applied, and still counts", name)
		}
	}
	if e, _ := newEvaluator(false); e.isDeleting() {
		t.Error("an empty log waits for a record")
	}
}
