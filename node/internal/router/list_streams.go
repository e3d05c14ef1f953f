package router

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/commands/session"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/node/replica"
)

// A listing merges the sorted lists of all buckets. Any bucket may have all streams of the page, but asking each for so
// many would take memory and time for a page from each. So the buckets share twice the length of the page, and a bucket
// whose answer ends too early is asked again for more. The new answer replaces the old one, so that the page shows one
// moment of each bucket.

// listStreams begins a listing. Most have few streams, however many they ask for, so the session has reserved memory
// only for a short list, unless it expects a long one.
func (r *Router) listStreams(env *actor.Env, q *activeQuery) {
	q.wanted = min(q.Limit, q.piece) + 1 // the last one shows that there are more
	if r.checksSearch(q) && !r.hasMissed(q.Query) {
		q.wanted = min(q.wanted, session.ShortListing+1)
	}
	r.askForStreams(env, q, q.Selection)
}

// askForStreams asks all buckets. Streams with one key in braces are neighbors in the list and share a bucket. So the
// bucket in which the last page has ended, or else that of the prefix, is asked for a whole page.
func (r *Router) askForStreams(env *actor.Env, q *activeQuery, s event.Selection) {
	near, key := cmp.Or(s.Stream.ID, s.Prefix), s.Stream.Key
	if s.Stream.ID == "" || key == uuid.Max {
		key = route.HomeOf(near)
	}
	for b := range r.o.Buckets {
		s.Limit = q.share(r.o.Buckets)
		if near != "" && int(r.Bucket(route.PartitionOf(key, r.o.Partitions))) == b {
			s.Limit = q.wanted
		}
		r.searchBucket(env, q, s, b)
	}
}

// share returns for how many streams each of so many buckets is asked.
func (q *activeQuery) share(buckets int) int {
	return min(q.wanted, 2*q.wanted/buckets+min(session.ListingSlack, q.piece/2))
}

func compareStreams(a, b event.StreamEnd) int {
	if order := strings.Compare(a.Stream.ID, b.Stream.ID); order != 0 {
		return order
	}
	return bytes.Compare(a.Stream.Key[:], b.Stream.Key[:])
}

// listed takes the answer of a bucket. Once all have answered, it merges them, and reports whether the query is done.
func (r *Router) listed(env *actor.Env, q *activeQuery) bool {
	q.unanswered--
	if q.unanswered > 0 {
		return false
	}
	answers := q.searches[:r.o.Buckets]
	s := answers[0].Selection
	named := 0
	for _, l := range answers {
		q.Err = cmp.Or(l.Err, q.Err) // a list without its streams would say that there are none
		named += len(l.Streams)
	}
	wanted := min(q.Limit, q.piece) + 1
	isTooShort := named >= q.wanted && q.wanted < wanted
	var all []event.StreamEnd
	if q.Err == nil && !isTooShort {
		all = make([]event.StreamEnd, 0, named)
		for _, l := range answers {
			all = append(all, l.Streams...)
		}
		slices.SortFunc(all, compareStreams)
		all = all[:min(named, q.wanted)]
		if r.askAgain(env, q, s, all) {
			return false
		}
	}
	for _, l := range answers {
		// The lookup is kept for reuse, and no loan covers its streams, the deletions of its moment or the client's input.
		*l = replica.Lookup{Positions: l.Positions}
	}
	if q.Err != nil {
		return true
	}
	if !isTooShort {
		if r.deliverStreams(q, all) {
			return true
		}
		// An empty page could not say where to go on. The next list is of a later moment, so it skips streams only if
		// it must.
		wanted = q.piece + 1
		if q.wanted == wanted {
			s.Stream = all[wanted-2].Stream
		}
	}
	if r.checksSearch(q) && !r.allowsSearch(q.Query, wanted-1) {
		return true
	}
	q.wanted = wanted
	r.askForStreams(env, q, s)
	return false
}

// askAgain asks the buckets that may have further streams within the merged list, and reports whether there are any.
// Each of them has filled its share of that list, so their number halves in each round.
func (r *Router) askAgain(env *actor.Env, q *activeQuery, s event.Selection, all []event.StreamEnd) bool {
	var open []int
	for b, l := range q.searches[:r.o.Buckets] {
		within := len(l.Streams)
		if len(all) == q.wanted {
			within, _ = slices.BinarySearchFunc(l.Streams, all[len(all)-1], compareStreams)
		}
		if within == l.Limit {
			open = append(open, b)
		} else if within+1 < len(l.Streams) { // the answer becomes that to a lower limit
			l.Streams, l.Limit = slices.Clone(l.Streams[:within+1]), within+1
		}
	}
	for _, b := range open {
		env.Hooks.Sometimes("router: a listing asks a bucket again")
		s.Limit = q.share(len(open))
		r.searchBucket(env, q, s, b)
	}
	return q.unanswered > 0
}

// deliverStreams hands a merged list to the sink. It returns false if the page is empty although more streams follow.
func (r *Router) deliverStreams(q *activeQuery, all []event.StreamEnd) bool {
	var ev event.Event // reused for all streams, because passing it to the sink makes it escape to the heap
	for i, s := range all {
		// The last stream of a full list only shows that there are more, even if streams without events leave room for it.
		if s.Last == event.NoVersion || i == q.wanted-1 && q.Limit > 0 {
			continue
		}
		ev = event.Event{Stream: s.Stream.ID, Key: s.Stream.Key, Partition: s.Partition, Version: s.Last}
		if q.delivered == min(q.Limit, q.piece) || !q.Sink.Event(&ev) {
			q.More = true
			return true
		}
		r.meter.Read(&ev)
		q.delivered++
	}
	q.More = len(all) == q.wanted
	return !q.More || q.delivered > 0
}
