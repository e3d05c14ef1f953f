package router

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/session"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// listedIDs is the sink of a listing.
type listedIDs struct{ ids []string }

func (l *listedIDs) Event(ev *event.Event) bool {
	l.ids = append(l.ids, ev.Stream)
	return true
}

// A listing runs one query against buckets that have the sorted streams of buckets.
type listing struct {
	buckets  [][]event.StreamEnd
	after    string
	limit    int
	piece    int
	reserved int // for so many streams, as a session would
	emptied  int // so many of the first buckets have no streams after the first round

	rounds, named int // named counts the streams of all answers
}

func (c *listing) page(t *testing.T) (ids []string, more bool) {
	r, env := New(&Options{Buckets: len(c.buckets), Partitions: len(c.buckets)}), &actor.Env{Hooks: actor.NoHooks{}}
	c.reserved = min(c.limit, session.ShortListing)
	r.CheckSearches(func(_ *event.Query, streams int) bool {
		c.reserved = streams
		return true
	}, func(*event.Query) bool { return false })
	var sink listedIDs
	q := &activeQuery{Query: &event.Query{Sink: &sink}, piece: c.piece}
	q.Selection = event.Selection{Kind: event.ListStreams, Limit: c.limit}
	q.Stream = event.StreamKey{ID: c.after, Key: uuid.Max}
	r.listStreams(env, q)
	for c.rounds = 1; c.rounds < 20; c.rounds++ {
		asked := slices.Clone(env.Out.Tells)
		env.Out.Reset()
		for _, tell := range asked {
			l := tell.Ev.Body.(*replica.Lookup)
			for _, s := range c.buckets[slices.Index(q.searches, l)] {
				if s.Stream.ID > l.Stream.ID && len(l.Streams) < l.Limit {
					l.Streams = append(l.Streams, s)
				}
			}
			c.named += len(l.Streams)
			c.wantReserved(t, q)
			if r.listed(env, q) {
				return sink.ids, q.More
			}
		}
		clear(c.buckets[:c.emptied])
	}
	t.Fatal("the listing does not end")
	return nil, false
}

func (c *listing) wantReserved(t *testing.T, q *activeQuery) {
	held := 0
	for _, l := range q.searches {
		held += len(l.Streams)
	}
	if most := 3*(c.reserved+1) + (session.ListingSlack+1)*len(c.buckets); held > most {
		t.Fatalf("the answers have %d streams, and memory is reserved for %d", held, most)
	}
}

// listPage returns the first page of a bucket whose streams are the letters of ids. Those in absent had no event at the
// moment of the listing.
func listPage(t *testing.T, ids, absent string, limit, piece int) (page string, more bool) {
	var streams []event.StreamEnd
	for id := range strings.SplitSeq(ids, "") {
		s := event.StreamEnd{Stream: event.StreamKey{ID: id}}
		if strings.Contains(absent, id) {
			s.Last = event.NoVersion
		}
		streams = append(streams, s)
	}
	listed, more := (&listing{buckets: [][]event.StreamEnd{streams}, limit: limit, piece: piece}).page(t)
	return strings.Join(listed, ""), more
}

// Runs of neighboring streams share a bucket, as those of one key in braces do.
func TestListStreams_FillsThePageWithinItsMemory(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		pick := func(from ...int) int { return from[random.IntN(len(from))] }
		c := listing{
			buckets: make([][]event.StreamEnd, pick(1, 2, 4, 32, 256)), limit: pick(1, 5, 100, 129, 1000, 5000), piece: pieceMax,
		}
		streams, run, deleted := pick(0, 20, 128, 129, 1001, 6000), pick(1, 7, 100, 6000), pick(0, 0, 0, 1500)
		var want []string
		for n, b := 0, 0; n < streams; n++ {
			if n%run == 0 {
				b = random.IntN(len(c.buckets))
			}
			s := event.StreamEnd{Stream: event.StreamKey{ID: fmt.Sprintf("%05d", n)}}
			if n < deleted {
				s.Last = event.NoVersion
			} else {
				want = append(want, s.Stream.ID)
			}
			c.buckets[b] = append(c.buckets[b], s)
		}
		c.after = []string{"", "!"}[random.IntN(2)]
		got, more := c.page(t)
		what := fmt.Sprintf("%d of %d streams in runs of %d over %d buckets", c.limit, streams, run, len(c.buckets))
		full := min(len(want), c.limit, pieceMax)
		if len(got) > full || !slices.Equal(got, want[:len(got)]) || more != (len(got) < len(want)) ||
			len(got) < full && (deleted == 0 || len(got) == 0) {
			t.Fatalf("%s: the page has %d, and has_more is %t", what, len(got), more)
		}
		if deleted == 0 && streams <= session.ShortListing && c.reserved > session.ShortListing {
			t.Errorf("%s: memory is reserved for %d", what, c.reserved)
		}
		if deleted == 0 && run == 1 && c.named > 5*(full+session.ShortListing)+2*session.ListingSlack*len(c.buckets) {
			t.Errorf("%s: the buckets name %d streams in %d rounds", what, c.named, c.rounds)
		}
	}
}

// If the buckets that are asked again have lost their streams meanwhile, the page needs more from the others.
func TestListStreams_SkipsNoneAfterAnAnswerHasShrunk(t *testing.T) {
	c := listing{buckets: make([][]event.StreamEnd, 32), limit: 100, piece: pieceMax, emptied: 9}
	var want []string
	for n := range 1000 {
		id, b := fmt.Sprintf("%05d", n), n%c.emptied
		if n >= 200 {
			b = c.emptied + n%(len(c.buckets)-c.emptied)
			want = append(want, id)
		}
		c.buckets[b] = append(c.buckets[b], event.StreamEnd{Stream: event.StreamKey{ID: id}})
	}
	if got, more := c.page(t); !slices.Equal(got, want[:c.limit]) || !more {
		t.Errorf("the page is %q, and has_more is %t", got, more)
	}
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
