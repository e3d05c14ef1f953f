package router

import (
	"bytes"
	"cmp"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// listStreams asks all buckets for their next streams. Each may have all of those that are wanted, and one more.
func (r *Router) listStreams(env *actor.Env, q *activeQuery) {
	s := q.Selection
	s.Limit = min(s.Limit, q.piece) + 1
	r.askBuckets(env, q, s)
}

// listed takes the answer of a bucket. Once all have answered, it merges them, and reports that the query is done.
func (r *Router) listed(env *actor.Env, q *activeQuery) bool {
	q.unanswered--
	if q.unanswered > 0 {
		return false
	}
	answers := q.searches[:r.o.Buckets]
	var all []event.StreamEnd
	asked := answers[0].Limit
	for _, l := range answers {
		if l.Err != nil {
			q.Err = l.Err // a list without its streams would say that there are none
		}
		all = append(all, l.Streams...)
		// The lookup is kept for reuse, and no loan covers its streams, the deletions of its moment or the client's input.
		*l = replica.Lookup{Positions: l.Positions}
	}
	if q.Err != nil {
		return true
	}
	slices.SortFunc(all, func(a, b event.StreamEnd) int {
		return cmp.Or(cmp.Compare(a.Stream.ID, b.Stream.ID), bytes.Compare(a.Stream.Key[:], b.Stream.Key[:]))
	})
	all = all[:min(len(all), asked)] // behind these, a bucket may have streams that it has not named
	for i, s := range all {
		// The last stream of a full list only shows that there are more, even if streams without events leave room for it.
		if s.Last == event.NoVersion || i == asked-1 && q.Limit > 0 {
			continue
		}
		ev := event.Event{Stream: s.Stream.ID, Key: s.Stream.Key, Partition: s.Partition, Version: s.Last}
		if q.delivered == min(q.Limit, q.piece) || !q.Sink.Event(&ev) {
			q.More = true
			return true
		}
		r.meter.Read(&ev)
		q.delivered++
	}
	if more := len(all) == asked; !more || q.delivered > 0 {
		q.More = more
		return true
	}
	// An empty page could not say where to go on. The next list is of a later moment, so it skips streams only if it must.
	s := q.Selection
	s.Limit = q.piece + 1
	if asked == s.Limit {
		s.Stream = all[asked-2].Stream
	}
	r.askBuckets(env, q, s)
	return false
}
