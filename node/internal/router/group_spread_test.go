package router

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/coordinator"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

func TestFirstBucket_EachHasItsTurn(t *testing.T) {
	for buckets := 1; buckets <= 1024; buckets++ {
		wasFirst := make([]bool, buckets)
		for turn := range buckets {
			wasFirst[firstBucket(turn+5, buckets)] = true
		}
		if b := slices.Index(wasFirst, false); b >= 0 {
			t.Fatalf("bucket %d of %d is never the first", b, buckets)
		}
	}
}

func TestFirstBucket_ShortRoundsReachAllBuckets(t *testing.T) {
	for buckets := 100; buckets <= 1024; buckets++ {
		wasAsked := make([]bool, buckets)
		for turn := range 25 {
			for i := range buckets / 10 {
				wasAsked[(firstBucket(turn, buckets)+i)%buckets] = true
			}
		}
		if b := slices.Index(wasAsked, false); b >= 0 {
			t.Errorf("25 rounds over a tenth of %d buckets miss bucket %d", buckets, b)
		}
	}
}

// sent takes the bodies of one type from what the session has sent.
func sent[T any](s *watchStage) (bodies []T) {
	for _, tell := range s.env.Out.Tells {
		if body, ok := tell.Ev.Body.(T); ok {
			bodies = append(bodies, body)
		}
	}
	s.env.Out.Tells = nil
	return bodies
}

// dealOne answers an ask with one event.
func (s *watchStage) dealOne(e *coordinator.Request) {
	e.Answer.Dealt = make([]event.Dealt, 1)
	e.Answer.Dealt[0].Partition = event.PartitionID(e.Bucket)
	s.r.deliver(s.env, &actor.Event{Kind: coordinator.AskReply, Body: e})
}

// slowStage returns a stage on which a read for 100 events has spent roundMax on its first event.
func slowStage(timeout actor.Instant) *watchStage {
	s := newWatchStage(320)
	s.r.groups.known[0].Timeout = timeout
	s.readSlowly()
	return s
}

// readSlowly begins such a read, always at the same bucket.
func (s *watchStage) readSlowly() {
	clear(s.r.groups.turns)
	q := &event.Query{Group: &event.GroupRequest{Op: event.ReadGroup, Group: event.Group{Name: "g"}, Bytes: 1 << 30}}
	q.Kind, q.Limit = event.UseGroup, 100
	s.r.Query(s.env, q)
	s.env.Now += roundMax
	s.dealOne(sent[*coordinator.Request](s)[0])
}

func TestSlowRound_AsksInParallel(t *testing.T) {
	s := slowStage(30 * actor.Second)
	asks := sent[*coordinator.Request](s)
	count, bytes := 0, 0
	for _, e := range asks {
		count += e.Count
		bytes += e.Bytes
	}
	if len(asks) != parallelMax || count != 99 || bytes != dealBytesMax {
		t.Fatalf("%d buckets are asked for %d events of %d bytes", len(asks), count, bytes)
	}
	for _, e := range asks[1:] {
		s.dealOne(e)
	}
	s.env.Now += silenceMax
	s.r.deliver(s.env, &actor.Event{Kind: actor.Tick})
	if len(sent[*replica.Lookup](s)) == 0 {
		t.Fatal("the read still waits for a silent bucket")
	}
	s.dealOne(asks[0])
	if late := sent[*coordinator.Request](s); len(late) != 1 || late[0].Op != wire.OpReturn {
		t.Errorf("the late event is not given back: %v", late)
	}
}

func TestSlowRound_SparesShortLeases(t *testing.T) {
	if len(sent[*replica.Lookup](slowStage(2*roundMax))) != 1 {
		t.Error("the read does not go on with the event that it has")
	}
}

func TestSlowRound_LeavesOutASilentBucketUntilItAnswers(t *testing.T) {
	for _, hasAnswered := range []bool{false, true} {
		s := slowStage(30 * actor.Second)
		silent := sent[*coordinator.Request](s)[0]
		s.env.Now += silenceMax
		s.r.deliver(s.env, &actor.Event{Kind: actor.Tick})
		s.r.endRead(s.env, silent.Owner.(*groupCall))
		if hasAnswered {
			s.dealOne(silent)
		}
		s.env.Out.Tells = nil
		s.readSlowly()
		asks := sent[*coordinator.Request](s)
		isAsked := slices.ContainsFunc(asks, func(e *coordinator.Request) bool { return e.Bucket == silent.Bucket })
		if len(asks) != parallelMax || isAsked != hasAnswered {
			t.Errorf("%d asks; the bucket has answered: %t, is asked: %t", len(asks), hasAnswered, isAsked)
		}
	}
}

func TestTurn_LastsForOneFullReplyInEachGroup(t *testing.T) {
	s := newWatchStage(320)
	var firsts []int
	s.r.groups.known = append(s.r.groups.known, &event.Group{Name: "h", ID: 2})
	for _, name := range slices.Repeat([]string{"g", "h"}, 4) {
		q := &event.Query{Group: &event.GroupRequest{Op: event.ReadGroup, Group: event.Group{Name: name}}}
		q.Kind, q.Limit = event.UseGroup, 3
		s.r.Query(s.env, q)
		ask := sent[*coordinator.Request](s)[0]
		firsts = append(firsts, ask.Bucket)
		ask.Answer.Alone = name == "g"
		s.dealOne(ask)
		s.r.endRead(s.env, ask.Owner.(*groupCall))
		s.env.Out.Tells = nil
	}
	a, b, c := firstBucket(1, 320), firstBucket(2, 320), firstBucket(3, 320)
	if want := []int{a, a, a, b, a, c, b, firstBucket(4, 320)}; !slices.Equal(firsts, want) {
		t.Errorf("the reads begin at %v, want %v", firsts, want)
	}
}
