package router

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/load"
)

// What becomes of the events that are trimmed, or that a reader's filter does not want although the index could not
// skip them. They are read like all others, and the reader's numbers and position move on behind them.

const (
	// PassedMax is how many bytes of events a page passes over. It ends then, so that its client keeps what is gained,
	// and is answered within its time-out however rare the wanted events are.
	PassedMax = 32 << 20
	// passedAfterClose takes the place of PassedMax once the client has closed its side of the connection.
	passedAfterClose = 256 << 10
	// passingMax is for how long a page with BLOCK does so. Trimmed events come without their content, whose size is
	// therefore unknown, but cost as much to read. Without BLOCK there is no such limit: Go clients of 0.11.0, which
	// never send it, take an empty page with has_more for an error.
	passingMax = 5 * actor.Second
	// passedEach is what an event counts in that, beyond its content.
	passedEach = 256
	// lookupBytes is what a lookup in the index counts: it takes as long as passing over so many bytes.
	lookupBytes = 2 << 10
	// passedDelay is how long a subscriber may not know that its position has moved. It bounds the pushes for that, too.
	passedDelay = 100 * actor.Millisecond
)

// InputClosed lets pages pass over few events from now on. Most such clients are gone, and any other one goes on with
// the next page.
func (r *Router) InputClosed() { r.inputClosed = true }

func (r *Router) passedMax() int {
	if r.inputClosed {
		return passedAfterClose
	}
	return PassedMax
}

// wants reports whether an event is for the sink of a subscription.
func (sub *subscription) wants(ev *event.Event) bool {
	return ev.Fate != event.Trimmed && sub.filter.Wants(ev)
}

// filterForBucket returns the filter by which a bucket may skip events. It need not skip any.
func (sub *subscription) filterForBucket(env *actor.Env) *event.Filter {
	if sub.filter != nil && env.Hooks.Buggify("subscription/skip-nothing") {
		return nil
	}
	return sub.filter
}

// offer hands an event to the sink of a subscription, or passes over it. It returns false if the subscription has to
// stop before the event.
func (r *Router) offer(env *actor.Env, sub *subscription, source int, ev *event.Event, c *event.EncodingCache) bool {
	sub.passes = sub.passes || ev.Fate == event.Trimmed
	switch {
	case sub.wants(ev):
		taken := sub.Sink.Event(source, ev, c)
		sub.untold = sub.untold && !taken
		return taken
	case sub.page != nil:
		return sub.page.pass(env, ev, r.passedMax())
	case sub.Behind != nil:
		sub.untold = true
		r.tellLater(env, sub)
	}
	return true
}

// passEnds moves the numbers of the sources that end before the event which a cursor delivers now.
func (c *bucketCursor) passEnds(r *Router, env *actor.Env) {
	f := c.fetch
	for len(f.Ends) > 0 && f.Ends[0].Before <= c.delivered {
		env.Hooks.Sometimes("subscription: last event of a partition not read")
		end := f.Ends[0]
		f.Ends = f.Ends[1:]
		c.sub.Next[c.source(end.Source)] += end.Skipped
		r.meter.Searched(int(end.Lookups))
		if p := c.sub.page; p != nil {
			p.passed += lookupBytes * int(end.Lookups)
		}
	}
}

// pass counts an event that is not for the page. It returns false if the page ends before it. One that has all its
// events does not search for another just to tell whether there is one.
func (p *page) pass(env *actor.Env, ev *event.Event, passedMax int) bool {
	if p.passesUntil == 0 {
		p.passesUntil = env.Now + passingMax
	}
	if p.taken == max(p.Limit, 0) || p.hasMoved() && p.hasPassedEnough(env, passedMax) {
		p.full = true
		return false
	}
	p.passed += passingCost(ev)
	return true
}

// passingCost is what an event that is passed over counts towards PassedMax.
func passingCost(ev *event.Event) int {
	return passedEach + len(ev.Tags) + len(ev.Metadata) + len(ev.Payload)
}

// hasPassedEnough reports whether the page has reached passedMax, passingMax or its part of a rate.
func (p *page) hasPassedEnough(env *actor.Env, passedMax int) bool {
	late := p.Wait && env.Now >= p.passesUntil
	if p.passed >= passedMax || late {
		return true
	}
	mayEnd := p.taken > 0 || p.Wait || p.Filter != nil // see passingMax
	if sink, ok := p.Sink.(load.RatedSink); ok && sink.HasUsedRate() && mayEnd {
		return true
	}
	return p.passed > 0 && env.Hooks.Buggify("page/pass-few")
}

// hasMoved says whether the client could go on further than before, if the page ended now. One without a position or a
// filter knows only the numbers of its events.
func (p *page) hasMoved() bool {
	tellsWhereItEnds := p.Pull != nil || p.Filter != nil
	return p.taken > 0 || p.passed > 0 && tellsWhereItEnds
}

// tellLater has a subscriber told of its position soon, unless an event tells it before.
func (r *Router) tellLater(env *actor.Env, sub *subscription) {
	if sub.passing {
		return
	}
	sub.passing = true
	r.passing = append(r.passing, sub)
	if r.tellAt == 0 {
		r.tellAt = env.Now + passedDelay
		r.setTimer(env)
	}
}

// tellPassed tells the subscribers whose positions have moved without an event.
func (r *Router) tellPassed(env *actor.Env) {
	passing := r.passing
	r.passing, r.tellAt = nil, 0
	for _, sub := range passing {
		sub.passing = false
		sink, listens := sub.Sink.(event.PassingSink)
		sub.untold = sub.untold && listens && !sub.ended && !sink.Passed()
		if sub.untold {
			r.tellLater(env, sub)
		}
	}
}
