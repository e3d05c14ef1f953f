package feed

import (
	"cmp"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// An event that a filter does not want only moves the position of its subscriber. If each commit woke thousands of
// sessions for that, appends would wait for them. So the Feed applies the filters of waiting fetches itself. A fetch
// that wants none of the new events goes on waiting, and a few of those are answered with each tick of the replica.

const (
	// filteredFew is up to how many waiting fetches with a filter are simply answered after each commit.
	filteredFew = 8
	// movedEachTick is how many subscribers hear in one tick that their position has moved.
	movedEachTick = 16
	// comparisonsMax is after how many comparisons with unwanted events a fetch is answered, which costs as much.
	comparisonsMax = 1024
)

// filtering is the part of a Feed for the waiting fetches with a filter.
type filtering struct {
	index      filterIndex
	moved      []*Subscriber // those with filterWait.isQueued, and some that are gone; the oldest first
	isEager    bool          // filteredFew does not count
	isApplied  bool          // the filters have seen all entries since the last Wake
	candidates []*Subscriber // scratch of applyFilters

	// The place and the stored time of the last transaction of a client that the filters have seen.
	lastPlace  event.Place
	lastStored int64
}

// filterWait is the state of a subscriber in that.
type filterWait struct {
	passed      []passedSource
	comparisons int
	isIndexed   bool // its fetch waits or it is a group, and it wants no event that was applied meanwhile
	isQueued    bool
	changes     uint32  // those of the Feed when it was indexed
	untold      *Passed // for the next answer to a group
}

// passedSource is a source that has only unwanted events. It is neither ready nor watched.
type passedSource struct {
	source int32
	to     uint64 // the sequence before which those events end; endFiltering sets it
}

func (sub *Subscriber) isIndexed() bool { return sub.wait != nil && sub.wait.isIndexed }

// awaited returns the filter for new events.
func (sub *Subscriber) awaited() *event.Filter { return cmp.Or(sub.selects, sub.filter) }

// mayFilter says whether the Feed may keep unwanted events from a subscriber for a while. An erasure would make an
// event wanted by a filter for erased ones, except in a group, which has passed the event for good.
func (sub *Subscriber) mayFilter() bool {
	if sub.filter == nil || sub.at != nil {
		return false
	}
	if sub.isGroup() {
		return true
	}
	for i := range sub.filter.ItemCount() {
		if _, has := slices.BinarySearch(sub.filter.ItemAt(i).Names, event.ErasedName); has {
			return false
		}
	}
	return true
}

// beginFiltering takes a subscriber whose fetch has begun to wait, or a group that has got all events.
func (f *Feed) beginFiltering(env *actor.Env, sub *Subscriber) {
	if !sub.isIndexed() && sub.mayFilter() {
		if sub.wait == nil {
			sub.wait = new(filterWait)
		}
		sub.wait.isIndexed, sub.wait.comparisons = true, 0
		sub.wait.changes = f.changes
		f.filtering.index.add(sub)
		f.filtering.isEager = f.filtering.isEager || env.Hooks.Buggify("subscription/filter-in-feed")
	}
}

// endFiltering notes up to where the passed sources of a subscriber have only unwanted events: up to a transaction that
// has just been applied, or with nil up to their ends.
func (f *Feed) endFiltering(sub *Subscriber, wanted *segment.Body) {
	if !sub.isIndexed() {
		return
	}
	sub.wait.isIndexed = false
	f.filtering.index.remove(sub)
	endOf := func(p event.PartitionID) uint64 {
		if wanted != nil && wanted.Partition == p {
			return uint64(wanted.First)
		}
		return uint64(f.log.NextSequence(p))
	}
	for i := range sub.wait.passed {
		passed := &sub.wait.passed[i]
		passed.to = endOf(sub.sources[passed.source].partition)
	}
	unwanted := f.changes - sub.wait.changes // transactions
	if wanted != nil {
		unwanted--
	}
	if sub.isGroup() && unwanted > 0 {
		f.pass(sub, endOf)
	}
}

// applyFilters lets the next Wake answer the waiting fetches that want an event of a transaction.
func (f *Feed) applyFilters(e segment.Entry) {
	w := &f.filtering
	w.isApplied = w.index.count > filteredFew || w.index.groups > 0 || len(w.moved) > 0 || w.isEager
	if !w.isApplied {
		return
	}
	body, err := segment.DecodeBody(e.Index, e.Data)
	if err != nil {
		panic("feed: an entry was applied and can't be decoded: " + err.Error())
	}
	var ev event.Event
	isOwn := event.IsOwn(body.Partition, f.Partitions)
	for body.Next(&ev) {
		w.candidates = w.index.candidates(w.candidates[:0], &ev)
		for _, sub := range w.candidates {
			if isOwn && sub.isGroup() {
				continue
			}
			sub.wait.comparisons++
			if sub.wait.comparisons > comparisonsMax || sub.awaited().Wants(&ev) {
				f.endFiltering(sub, &body)
				f.noteWoken(sub)
			}
		}
		clear(w.candidates)
	}
	if !isOwn {
		w.lastPlace, w.lastStored = f.log.End(), body.Stored
		w.lastPlace.Item = uint16(body.Count - 1)
	}
}

// passes takes a watch that has fired, if its subscriber wants none of the new events, and reports whether it has.
func (f *Feed) passes(w watch) bool {
	sub := w.subscriber
	if !sub.isIndexed() || !f.filtering.isApplied || sub.sources[w.source].stream != nil {
		return false
	}
	sub.wait.passed = append(sub.wait.passed, passedSource{source: w.source})
	f.awaitTick(sub)
	return true
}

// awaitTick lets a later tick answer the fetch of an indexed subscriber, if that has passed sources.
func (f *Feed) awaitTick(sub *Subscriber) {
	if len(sub.wait.passed) > 0 && !sub.wait.isQueued {
		sub.wait.isQueued = true
		f.filtering.moved = append(f.filtering.moved, sub)
	}
}

// enqueuePassed makes the passed sources of a subscriber ready, so that its next answer has the order of the log.
func (f *Feed) enqueuePassed(sub *Subscriber) {
	if sub.wait == nil {
		return
	}
	f.endFiltering(sub, nil)
	for _, passed := range sub.wait.passed {
		f.enqueueBehind(sub, passed.source, passed.to)
	}
	sub.wait.passed = sub.wait.passed[:0]
}

// locateUnwanted fills a with the last of the next events of a partition that are known to be unwanted. The partition
// has the events below end. It returns false if there is no such event.
func (f *Feed) locateUnwanted(s *subscribedSource, a *ahead, end uint64) bool {
	if s.next >= a.unwantedTo {
		return false
	}
	last := a.unwantedTo - 1
	a.places, _ = f.positionsOf(a.places, s.source(), last, last, 1) // after an error, the events are found as usual
	if len(a.places) == 0 {
		return false
	}
	a.sequences = append(a.sequences, last)
	a.lastUnwanted = a.unwantedTo == end
	return true
}

// NeedsTicks says whether subscribers wait for [Feed.Tick].
func (f *Feed) NeedsTicks() bool { return len(f.filtering.moved) > 0 }

// Tick answers some of the fetches whose sources have only unwanted events.
func (f *Feed) Tick(env *actor.Env) {
	w := &f.filtering
	f.lookups = lookupsMax
	for left := movedEachTick; left > 0 && len(w.moved) > 0; {
		sub := w.moved[0]
		w.moved[0], w.moved = nil, w.moved[1:]
		if sub.gone {
			continue
		}
		sub.wait.isQueued = false
		if len(sub.wait.passed) > 0 {
			env.Hooks.Sometimes("subscription: unwanted events wait for a tick")
			f.serveFetch(env, sub)
			left--
		}
	}
}
