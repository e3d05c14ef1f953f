package router

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/coordinator"
	"sierradb/node/wire"
	"sierradb/sim/mutants"
)

// watchStage is a session whose coordinators deal no events, and keep each watch until a script answers it.
type watchStage struct {
	r        *Router
	env      *actor.Env
	watches  map[int]*coordinator.Request // by bucket
	asks     map[wire.GroupOp]int         // since the last report
	replies  int
	failure  error         // the answer to each OpDeal
	dealTime actor.Instant // how long that answer takes
	reports  []string
	isEmpty  func(bucket int) bool // the answer to each OpPeek; nil: no bucket is empty
	peeks    int
}

func newWatchStage(buckets int) *watchStage {
	s := &watchStage{
		r: New(&Options{Buckets: buckets, Partitions: buckets}), env: &actor.Env{Now: 1, Hooks: actor.NoHooks{}},
		watches: make(map[int]*coordinator.Request), asks: make(map[wire.GroupOp]int),
	}
	s.r.groups = &groupUse{known: []*event.Group{{Name: "g", ID: 1}}, silent: map[int]bool{}, turns: map[string]turns{}}
	return s
}

// waitedStage returns a stage on which a read has waited in vain.
func waitedStage(buckets int) *watchStage {
	s := newWatchStage(buckets).read("w", keepingBlock).pass(keepingBlock)
	s.reports = nil
	return s
}

// settle delivers all that the session has sent, and reports what that was.
func (s *watchStage) settle() *watchStage {
	for len(s.env.Out.Tells) > 0 {
		ev := s.env.Out.Tells[0].Ev
		s.env.Out.Tells = s.env.Out.Tells[1:]
		e, isAsk := ev.Body.(*coordinator.Request)
		if !isAsk {
			s.replies++
			continue
		}
		s.asks[e.Op]++
		switch e.Op {
		case wire.OpWatch:
			s.watches[e.Bucket] = e
		case wire.OpPeek:
			s.peeks++
			if s.isEmpty != nil && s.isEmpty(e.Bucket) {
				e.Answer.Count = 1
			}
			s.r.deliver(s.env, &actor.Event{Kind: coordinator.AskReply, Body: e})
		case wire.OpDeal:
			e.Answer.Err = s.failure
			s.env.Now += s.dealTime
			s.r.deliver(s.env, &actor.Event{Kind: coordinator.AskReply, Body: e})
		}
	}
	s.reports = append(s.reports, fmt.Sprintf("%d deals %d watches %d unwatches %d replies",
		s.asks[wire.OpDeal], s.asks[wire.OpWatch], s.asks[wire.OpUnwatch], s.replies))
	clear(s.asks)
	s.replies = 0
	return s
}

func (s *watchStage) read(consumer string, block actor.Instant) *watchStage {
	q := &event.Query{Group: &event.GroupRequest{Op: event.ReadGroup, Group: event.Group{Name: "g"}, Consumer: consumer}}
	q.Kind, q.Limit = event.UseGroup, 10
	q.Wait, q.Timeout = true, block
	s.r.Query(s.env, q)
	return s.settle()
}

// pass lets time go by, and fires the session's timer if that is due.
func (s *watchStage) pass(d actor.Instant) *watchStage {
	s.env.Now += d
	if s.r.timerAt != 0 {
		s.r.deliver(s.env, &actor.Event{Kind: actor.Tick})
	}
	return s.settle()
}

// answer ends the watch of a bucket that has so many events.
func (s *watchStage) answer(bucket int, events uint64) *watchStage {
	e := s.watches[bucket]
	e.Answer.Count = events
	s.r.deliver(s.env, &actor.Event{Kind: coordinator.AskReply, Body: e})
	return s.settle()
}

var watchScripts = []struct {
	name, bug string
	play      func() *watchStage
	want      []string
}{
	{"watches outlast a read", "kept-watches-ignore-block", func() *watchStage {
		return newWatchStage(32).read("w", keepingBlock).pass(keepingBlock).read("w", keepingBlock).pass(keepingBlock)
	}, []string{
		"32 deals 32 watches 0 unwatches 0 replies", "0 deals 0 watches 0 unwatches 1 replies",
		"0 deals 0 watches 0 unwatches 0 replies", "0 deals 0 watches 0 unwatches 1 replies",
	}},
	{"a bucket announces events to a later read", "", func() *watchStage {
		return waitedStage(32).read("w", 0).answer(7, 1).answer(8, 0)
	}, []string{
		"0 deals 0 watches 0 unwatches 0 replies", "1 deals 1 watches 0 unwatches 0 replies",
		"0 deals 1 watches 0 unwatches 0 replies",
	}},
	{"a bucket announces events to a busy consumer", "busy-consumer-keeps-wakeup", func() *watchStage {
		return waitedStage(32).answer(7, 1).read("w", 0)
	}, []string{"0 deals 0 watches 1 unwatches 0 replies", "1 deals 1 watches 0 unwatches 0 replies"}},
	{"a watch ends between two reads", "ended-watch-counts", func() *watchStage {
		return waitedStage(32).answer(7, 0).read("w", 0)
	}, []string{"0 deals 0 watches 0 unwatches 0 replies", "0 deals 1 watches 0 unwatches 0 replies"}},
	{"all watches end between two reads", "", func() *watchStage {
		s := waitedStage(32)
		for bucket := range 32 {
			s.answer(bucket, 0)
		}
		s.reports = nil
		return s.read("w", 0)
	}, []string{"1 deals 32 watches 0 unwatches 0 replies"}},
	{"a read has ended before it could wait", "", func() *watchStage {
		s := newWatchStage(32)
		s.dealTime = keepingBlock / 32
		return s.read("w", keepingBlock).read("w", 0)
	}, []string{"32 deals 0 watches 0 unwatches 1 replies", "1 deals 32 watches 0 unwatches 0 replies"}},
	{"a short read asks all buckets", "", func() *watchStage {
		return waitedStage(32).read("w", 1).pass(1).answer(7, 0)
	}, []string{
		"32 deals 32 watches 0 unwatches 0 replies", "0 deals 0 watches 0 unwatches 0 replies",
		"0 deals 0 watches 31 unwatches 1 replies",
	}},
	{"a read that has little of its time left asks all buckets", "", func() *watchStage {
		s := waitedStage(32)
		s.r.groups.queue = []*groupCall{{begun: true}}
		s.read("w", keepingBlock).pass(keepingBlock - 1)
		s.r.groups.dequeue(s.r.groups.queue[0])
		s.r.beginGroupCall(s.env)
		return s.settle()
	}, []string{
		"0 deals 0 watches 0 unwatches 0 replies", "0 deals 0 watches 0 unwatches 0 replies",
		"32 deals 32 watches 0 unwatches 0 replies",
	}},
	{"another consumer replaces the watches", "", func() *watchStage {
		return waitedStage(32).read("other", keepingBlock).pass(keepingBlock)
	}, []string{"32 deals 32 watches 0 unwatches 0 replies", "0 deals 0 watches 32 unwatches 1 replies"}},
	{"a consumer that has not waited keeps the watches of another", "", func() *watchStage {
		s := waitedStage(32)
		s.dealTime = keepingBlock / 32
		return s.read("other", keepingBlock).read("w", 0)
	}, []string{"32 deals 0 watches 0 unwatches 1 replies", "0 deals 0 watches 0 unwatches 0 replies"}},
	{"an error ends the watches", "", func() *watchStage {
		s := waitedStage(32).answer(7, 1)
		s.failure = event.ErrUnavailable
		return s.read("w", 0).read("w", 0)
	}, []string{
		"0 deals 0 watches 1 unwatches 0 replies", "1 deals 0 watches 31 unwatches 1 replies",
		"32 deals 0 watches 0 unwatches 1 replies",
	}},
	{"a read does not return the error of an older watch", "", func() *watchStage {
		s := waitedStage(32).read("w", 0)
		for range 2 {
			s.watches[7].Answer.Err = event.ErrUnavailable
			s.answer(7, 0)
		}
		return s
	}, []string{
		"0 deals 0 watches 0 unwatches 0 replies", "1 deals 1 watches 0 unwatches 0 replies",
		"0 deals 0 watches 31 unwatches 1 replies",
	}},
	{"a read is canceled", "", func() *watchStage {
		s := waitedStage(32).read("w", 0)
		s.r.CancelWaits(s.env, false)
		return s.settle()
	}, []string{"0 deals 0 watches 0 unwatches 0 replies", "0 deals 0 watches 0 unwatches 1 replies"}},
	{"few buckets keep no watches", "", func() *watchStage {
		return newWatchStage(4).read("w", 0).answer(1, 1)
	}, []string{"4 deals 4 watches 0 unwatches 0 replies", "1 deals 4 watches 3 unwatches 0 replies"}},
}

func TestGroupWatches(t *testing.T) {
	for _, script := range watchScripts {
		play := func() string { return strings.Join(script.play().reports, "; ") }
		want := strings.Join(script.want, "; ")
		if got := play(); got != want {
			t.Errorf("%s: got %q, want %q", script.name, got, want)
		}
		if script.bug == "" {
			continue
		}
		t.Run(script.bug, func(t *testing.T) {
			mutants.Plant(t, script.bug)
			if play() == want {
				t.Errorf("%s: the script does not find the bug", script.name)
			}
		})
	}
}

func TestGroupPeeks_SaveRoundTrips(t *testing.T) {
	s := newWatchStage(320)
	s.isEmpty = func(bucket int) bool { return bucket != 0 } // the last one of the round
	s.read("w", 1)
	if got, want := s.reports[0], "8 deals 320 watches 0 unwatches 0 replies"; got != want || s.peeks != 313 {
		t.Errorf("got %q and %d peeks, want %q and a peek for each bucket but seven", got, s.peeks, want)
	}
}
