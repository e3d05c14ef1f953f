package feed

import (
	"errors"
	"runtime"
	"sync/atomic"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// A replica answers a fetch and then publishes a later tick. The session, on another goroutine, must never see that
// tick together with a fetch that still waits. The simulator runs actors in turn, and cannot find this.
func TestProgress_NeverCountsTheEntryThatWokeTheFetch(t *testing.T) {
	var f Feed
	var shared atomic.Pointer[Fetch]
	var done atomic.Bool
	defer done.Store(true)
	go func() {
		for !done.Load() {
			if q := shared.Swap(nil); q != nil {
				q.at.Store(answered)
				f.SetCurrent(q.Seen + 1)
			} else {
				runtime.Gosched()
			}
		}
	}()
	for round := range int64(20_000) {
		q := &Fetch{Seen: round}
		if p, _ := q.Progress(); p != Sent {
			t.Fatalf("a new fetch is at stage %d", p)
		}
		q.at.Store(&f.current)
		shared.Store(q)
		for tries := 1; ; tries++ {
			p, current := q.Progress()
			if p == Answered {
				break
			}
			if current > round {
				t.Fatalf("a fetch that the entry of tick %d has woken counts as waiting up to %d", round+1, current)
			}
			if tries%1000 == 0 {
				runtime.Gosched()
			}
		}
	}
}

func TestAsOf_Since(t *testing.T) {
	const asked = 10
	env := &actor.Env{Hooks: actor.NoHooks{}}
	check := func(what string, want Change, unchangedUntil int64, happen func(*Feed, *partitionLog)) {
		t.Helper()
		log, q := &partitionLog{next: 3}, &Fetch{Limit: 1}
		f := New(log, 0, nil)
		_, err := f.Subscribe(env, actor.ID{}, &Subscription{Sources: make([]event.Source, 1), Next: []uint64{0}, Fetch: q})
		if err != nil {
			t.Fatal(err)
		}
		f.SetCurrent(asked)
		happen(f, log)
		f.Wake(env)
		if !q.Subscriber.gone && log.records+uint64(log.next) != 3 { // a later answer must not hide a deletion
			f.Fetch(env, q, nil)
		}
		if got, until := q.AsOf.Since(asked), q.AsOf.UnchangedUntil(); got != want || until != unchangedUntil {
			t.Errorf("%s: the change is %d and nothing changed until %d, want %d and %d", what, got, until, want,
				unchangedUntil)
		}
	}
	transaction := segment.Entry{Kind: segment.Transaction}
	check("nothing", Unchanged, asked, func(*Feed, *partitionLog) {})
	check("an old read index", NotCurrent, asked-1, func(f *Feed, _ *partitionLog) { f.current.tick.Store(asked - 1) })
	check("a turn after a later poll", Unchanged, asked+1, func(f *Feed, _ *partitionLog) {
		f.Confirm(asked + 1)
		f.SetCurrent(asked)
	})
	check("an append", Appended, 0, func(f *Feed, _ *partitionLog) { f.Applied(transaction) })
	check("a deletion", Unusable, asked, func(_ *Feed, log *partitionLog) { log.records++ })
	check("a move", Unusable, 0, func(f *Feed, _ *partitionLog) { f.End(env, event.ErrUnavailable) })
	check("the replica's end", Unusable, 0, func(f *Feed, _ *partitionLog) { f.Close() })
	check("corruption", Unusable, 0, func(_ *Feed, log *partitionLog) {
		log.next, log.corruptRange = 4, errors.New("corrupt")
	})
}
