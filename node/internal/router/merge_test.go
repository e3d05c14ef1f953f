package router

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/feed"
)

// After a new subscription, another replica may send an event that the first one has skipped.
func TestMerge_PositionNeverMovesBack(t *testing.T) {
	sub := &subscription{
		Subscription: &event.Subscription{
			Next: []uint64{3}, Behind: &event.Position{Places: []event.Place{{Segment: 1, Offset: 800}}},
		},
		filter: &event.Filter{Names: []string{"Wanted"}}, passing: true,
	}
	file := segment.NewReader(nil, "a segment", 1, 0)
	c := &bucketCursor{sub: sub, fetch: &feed.Fetch{Events: []feed.FetchedEvent{
		{Position: segment.Position{Segment: file, Offset: 400}}, {Position: segment.Position{Segment: file, Offset: 900}},
	}}}
	m := merge{r: new(Router), env: &actor.Env{Hooks: actor.NoHooks{}}, sub: sub}
	for i, want := range []int64{800, 900} {
		taken := m.deliver(c, &reader{ev: &event.Event{Name: "Other"}})
		if at := sub.Behind.Places[0]; !taken || at.Offset != want || sub.Next[0] != uint64(4+i) {
			t.Errorf("after event %d the position is %+v, expected the offset %d; next is %d", i, at, want, sub.Next[0])
		}
	}
}

func TestMerge_EventBeforeThePositionDoesNotMoveAPage(t *testing.T) {
	p := &page{Query: &event.Query{Selection: event.Selection{Limit: 1}, Pull: new(event.Pull)}}
	sub := &subscription{
		Subscription: &event.Subscription{
			Next: []uint64{3}, Behind: &event.Position{Places: []event.Place{{Segment: 1, Offset: 800}}},
		},
		filter: &event.Filter{Names: []string{"Wanted"}}, page: p,
	}
	file := segment.NewReader(nil, "a segment", 1, 0)
	c := &bucketCursor{sub: sub, fetch: &feed.Fetch{Events: []feed.FetchedEvent{
		{Position: segment.Position{Segment: file, Offset: 400}}, {Position: segment.Position{Segment: file, Offset: 900}},
	}}}
	m := merge{r: new(Router), env: &actor.Env{Hooks: actor.NoHooks{}}, sub: sub}
	for i, want := range []bool{false, true} {
		if !m.deliver(c, &reader{ev: &event.Event{Name: "Other"}}) || p.hasMoved() != want {
			t.Errorf("after event %d the page has moved: %t", i, p.hasMoved())
		}
	}
}
