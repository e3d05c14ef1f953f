package feed

import (
	"runtime"
	"sync/atomic"
	"testing"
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
