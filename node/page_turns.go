package node

import (
	"context"
	"runtime"

	"golang.org/x/sync/semaphore"

	"sierradb/core/actor"
	"sierradb/node/feed"
	"sierradb/node/replica"
)

// pageTurns bounds how many sessions read pages of events at the same time. Go runs goroutines in the order in
// which they became ready, so a small request would wait at each of its steps until hundreds of pages are read.
type pageTurns chan struct{}

// pageMin is from how many events on reading them is work that takes turns.
const pageMin = 16

func newPageTurns() pageTurns { return make(pageTurns, max(1, runtime.GOMAXPROCS(0)-1)) }

// needed says whether events make a session read a page.
func (pageTurns) needed(events []actor.Event) bool {
	for i := range events {
		switch ev := &events[i]; ev.Kind {
		case replica.LookupReply:
			if l := ev.Body.(*replica.Lookup); len(l.Positions) >= pageMin || l.Fetch != nil && len(l.Fetch.Events) >= pageMin {
				return true
			}
		case feed.FetchReply:
			if len(ev.Body.(*feed.Fetch).Events) >= pageMin {
				return true
			}
		}
	}
	return false
}

// largeFramesMax is how many bytes of large frames all sessions read at the same time. A session knows only from the
// frame how much it has to borrow for its reply, so the memory budget can't bound that.
const largeFramesMax = 24 << 20

// frameTurn is a session's share of largeFramesMax, which it has until its batch ends.
type frameTurn struct {
	all  *semaphore.Weighted
	held int64
}

// take waits for room for the next frame, which replaces the one before it.
func (t *frameTurn) take(size int64) {
	if size = min(size, largeFramesMax); size > t.held {
		t.end()
		t.all.Acquire(context.Background(), size)
		t.held = size
	}
}

func (t *frameTurn) end() {
	if t.held > 0 {
		t.all.Release(t.held)
		t.held = 0
	}
}
