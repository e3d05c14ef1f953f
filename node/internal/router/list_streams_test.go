package router

import (
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// listedIDs is the sink of a listing.
type listedIDs struct{ ids string }

func (l *listedIDs) Event(ev *event.Event) bool {
	l.ids += ev.Stream
	return true
}

// listPage returns the first page of a bucket whose streams are the letters of ids. Those in absent had no event at the
// moment of the listing.
func listPage(t *testing.T, ids, absent string, limit, piece int) (page string, more bool) {
	r, env := New(&Options{Buckets: 1, Partitions: 1}), &actor.Env{Hooks: actor.NoHooks{}}
	var sink listedIDs
	q := &activeQuery{Query: &event.Query{Sink: &sink}, piece: piece}
	q.Selection = event.Selection{Kind: event.ListStreams, Limit: limit}
	r.listStreams(env, q)
	for range len(ids) + 2 {
		l := env.Out.Tells[len(env.Out.Tells)-1].Ev.Body.(*replica.Lookup)
		l.Streams = nil
		for id := range strings.SplitSeq(ids, "") {
			s := event.StreamEnd{Stream: event.StreamKey{ID: id}}
			if strings.Contains(absent, id) {
				s.Last = event.NoVersion
			}
			if id > l.Stream.ID && len(l.Streams) < l.Limit {
				l.Streams = append(l.Streams, s)
			}
		}
		if r.listed(env, q) {
			return sink.ids, q.More
		}
	}
	t.Fatalf("the listing of %q without %q does not end", ids, absent)
	return "", false
}

func TestListStreams_HasMoreOnlyBeforeAStream(t *testing.T) {
	const ids = "abcdef"
	for set := range 1 << len(ids) {
		var present, absent string
		for i := range len(ids) {
			if set>>i&1 == 0 {
				present += ids[i : i+1]
			} else {
				absent += ids[i : i+1]
			}
		}
		for limit := range len(ids) + 1 {
			for _, piece := range []int{2, pieceMax} {
				page, more := listPage(t, ids, absent, limit, piece)
				isPrefix := strings.HasPrefix(present, page) && len(page) <= limit
				isEnd := page == present && (page == "" || strings.HasSuffix(page, "f"))
				if !isPrefix || more && (isEnd || page == "" && limit > 0) || !more && page != present {
					t.Errorf("%d of %q in pieces of %d: got %q, and has_more is %t", limit, present, piece, page, more)
				}
			}
		}
	}
}

// A pipeline's searches in all buckets would otherwise allocate a lookup for each bucket.
func TestAskBuckets_ReusesLookupsUntilIdle(t *testing.T) {
	const pipeline = 16
	for buckets, want := range map[int]int{4: 0, 32: 0, 256: pipeline*256 - lookupsKept} {
		r, seen := New(&Options{Buckets: buckets, Partitions: buckets}), map[*replica.Lookup]bool{}
		search := func() (allocated int) {
			env := &actor.Env{Hooks: actor.NoHooks{}}
			var queries []*activeQuery
			for range pipeline {
				q := r.newQuery(&event.Query{})
				r.searchBuckets(env, q)
				queries = append(queries, q)
			}
			before := len(seen)
			for _, q := range queries {
				for _, l := range q.searches {
					seen[l] = true
				}
				r.recycle(q)
			}
			return len(seen) - before
		}
		search()
		if got := search(); got != want {
			t.Errorf("%d buckets: the second pipeline has allocated %d lookups, want %d", buckets, got, want)
		}
		r.Idle()
		if got := search(); got != pipeline*buckets {
			t.Errorf("%d buckets: an idle router has kept %d lookups", buckets, pipeline*buckets-got)
		}
	}
}
