package router

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/node/feed"
)

func TestAllowance_FramesBeyondItAreGivenUp(t *testing.T) {
	for granted, want := range map[int64]int{1000: 1000, 999: 0} {
		r := &Router{o: new(Options), allowed: new(frameAllowance)}
		sub := &subscription{cursors: make([]bucketCursor, 1)}
		c := &sub.cursors[0]
		c.sub = sub
		c.fetch = &feed.Fetch{Events: make([]feed.FetchedEvent, 1), Bytes: 1000}
		c.ranked = true
		c.countHeld(r)
		r.allowed.request.Granted = granted
		r.allowanceGranted(&actor.Env{Hooks: actor.NoHooks{}})
		if r.fetched != want || c.dropped != (want == 0) {
			t.Errorf("with an allowance of %d bytes, the session keeps %d; it fetches again: %t", granted, r.fetched, c.dropped)
		}
	}
}
