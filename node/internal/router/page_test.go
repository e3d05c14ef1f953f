package router

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// sink takes all events.
type sink struct{}

func (sink) Event(*event.Event) bool { return true }

// TestPage_TimeUp: a read has waited long enough when events come, more than a bucket sends at once. It does not end
// before it knows whether there are more.
func TestPage_TimeUp(t *testing.T) {
	r, env := new(Router), new(actor.Env)
	p := &page{
		Query:   &event.Query{Selection: event.Selection{Limit: 2 * pieceMax, To: event.NoVersion}, Sink: sink{}},
		waiting: true,
	}
	sub := &subscription{page: p, Subscription: &event.Subscription{Sink: p}}
	r.pages = []*subscription{sub}
	r.endWaitingPages(env, func(*page) bool { return true })
	if len(env.Out.Tells) != 1 {
		t.Fatalf("%d events end the page", len(env.Out.Tells))
	}
	p.Event(0, new(event.Event), nil)
	if done := r.deliver(env, &env.Out.Tells[0].Ev); done != nil || len(env.Out.Tells) > 1 {
		t.Errorf("the page ended with has_more %v, and %d events followed", done != nil && done.More, len(env.Out.Tells)-1)
	}
}

// Trimmed events come without their content, so only the time shows how much a page has read.
func TestPage_EndsAfterPassingForLong(t *testing.T) {
	for _, blocks := range []bool{true, false} {
		p := &page{Query: &event.Query{Pull: new(event.Pull), Wait: blocks}}
		p.Limit = 1
		passes := func(at actor.Instant) bool {
			return p.pass(&actor.Env{Now: at, Hooks: actor.NoHooks{}}, &event.Event{Fate: event.Trimmed}, PassedMax)
		}
		if first := 100 * actor.Second; !passes(first) || !passes(first+passingMax-1) || passes(first+passingMax) == blocks {
			t.Errorf("BLOCK is %t: only a page with BLOCK must end by the time, and not before it is up", blocks)
		}
	}
}

// Released Go clients take an empty page with has_more for an error.
func TestPage_EndsEarlyWithoutEventsOnlyWithBlock(t *testing.T) {
	for _, c := range []struct {
		taken        int
		blocks, want bool
	}{{0, false, false}, {0, true, true}, {1, false, true}} {
		p := &page{Query: &event.Query{Pull: new(event.Pull), Wait: c.blocks}, taken: c.taken, passed: passedEach}
		if p.endsEarly(heldMax-1) || p.endsEarly(heldMax) != c.want || p.full != c.want {
			t.Errorf("%+v: the page ends: %t", c, p.full)
		}
	}
}

// A session calls Idle only once, and may do so while cursors are kept.
func TestPage_IdleConnectionDropsItsPlaceWithItsCursors(t *testing.T) {
	for _, isIdle := range []bool{false, true} {
		r := &Router{reached: reached{next: []uint64{7}}, kept: keptCursors{sub: new(subscription)}}
		if isIdle {
			r.Idle()
		}
		if r.reached.next == nil {
			t.Fatal("the place of the kept cursors is dropped")
		}
		r.dropKept(&actor.Env{Hooks: actor.NoHooks{}})
		if isDropped := r.reached.next == nil; isDropped != isIdle {
			t.Errorf("the connection is idle: %t, and its place is dropped: %t", isIdle, isDropped)
		}
	}
}
