package fullscan

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// compareCandidates asks for the candidates of filters that are made from some events. They must include each event
// that matches and is not deleted.
func (s *Scan) compareCandidates(x Index, rand *actor.Rand) string {
	for p, events := range s.events {
		for range min(len(events), 8) {
			f, from := filterOf(events, rand), rand.Uint64n(uint64(len(events)))*uint64(rand.Intn(2))
			found, what := allCandidates(x, event.PartitionID(p), f, from, rand)
			for n := from; n < uint64(len(events)) && what == ""; n++ {
				if _, named := slices.BinarySearch(found, n); !named && f.Wants(&events[n]) && !isDeleted(x, &events[n]) {
					what = fmt.Sprintf("the candidates %v lack sequence %d", found, n)
				}
			}
			if what != "" {
				return fmt.Sprintf("partition %d, filter %+v from %d: %s", p, *f, from, what)
			}
		}
	}
	return ""
}

// filterOf draws a filter from the stream ids, names and tags of some events.
func filterOf(events []event.Event, rand *actor.Rand) *event.Filter {
	draw := func() *event.Event { return &events[rand.Intn(len(events))] }
	item := func(ev *event.Event) (it event.FilterItem) {
		if tags := ev.Tags.List(); tags != nil {
			it.Tags = tags[:1+rand.Intn(len(tags))]
		}
		if it.Tags == nil || rand.Chance(1, 4) {
			it.Names = slices.Compact(slices.Sorted(slices.Values([]string{ev.Name, draw().Name})))
		}
		return it
	}
	ev, f := draw(), new(event.Filter)
	if rand.Chance(1, 2) {
		f.Prefix = ev.Stream
		if rand.Chance(1, 2) {
			f.OtherPrefixes = []string{draw().Stream}
		}
		if rand.Chance(1, 2) {
			return f
		}
	}
	first := item(ev)
	f.Names, f.Tags = first.Names, first.Tags
	for range rand.Intn(3) {
		f.OtherItems = append(f.OtherItems, item(draw()))
	}
	return f
}

// allCandidates collects them in searches with small limits. what says what is wrong with an answer.
func allCandidates(
	x Index, p event.PartitionID, f *event.Filter, from uint64, rand *actor.Rand,
) (found []uint64, what string) {
	for end := uint64(x.NextSequence(p)); from < end; {
		lookups := 1 << rand.Intn(10)
		more, next, err := x.Candidates(nil, p, f, from, 1+rand.Intn(40), &lookups)
		if err != nil || next < from || !slices.IsSorted(more) ||
			len(more) > 0 && (more[0] < from || more[len(more)-1] >= min(next, end)) {
			return nil, fmt.Sprintf("a search from %d has found %v and goes on at %d (%v)", from, more, next, err)
		}
		found, from = append(found, more...), next
	}
	return found, ""
}

// isDeleted says whether an event is deleted, although its frame may not show that yet.
func isDeleted(x Index, ev *event.Event) bool {
	n := uint64(ev.Sequence)
	at, _ := x.PartitionPositions(nil, ev.Partition, n, n, 1, false)
	if len(at) == 0 {
		return false
	}
	fate, _ := at[0].Segment.Fate(ev, at[0].Offset) // after an error, the caller reports the event as missing
	return fate > ev.Fate
}
