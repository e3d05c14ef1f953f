package feed

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// Fetch asks for the next events of a subscriber. The same value goes to the replica, and
// comes back as soon as there are some: at once, or with a later commit.
type Fetch struct {
	Owner        any // the session's own, untouched
	Subscriber   *Subscriber
	Limit        int           // at most so many events
	Came         actor.Instant // when the session got the answer
	BytesMax     int32         // about how many bytes another node may send; 0: it decides
	PreviewAbove int32         // another node sends only a Preview of a first frame with more bytes; 0: it sends the frame
	AtOnce       bool          // comes back at once, also without events

	Broken bool  // the Events end early, before one that is lost or for their cost: the next Fetch says more
	recent bool  // some of the Events may have Recent
	Bytes  int32 // that the Events hold in memory, if another node has sent them
	Seen   int64 // a tick of this node's clock by which the Events were committed
	AsOf   AsOf
	// Applied takes the place of AsOf for the session of another node; nil: nothing is proven.
	Applied *Applied
	// Events are those that come next, of each source in order. The memory is reused
	// when the Fetch is.
	Events []FetchedEvent
	Passed *Passed     // what comes before the Events, if the subscription has Selects; else nil
	Ends   []End       // of sources, in the order of the log; only for a subscriber that takes them
	Err    error       // there are no Events: the next one of a source is lost, or may be
	Behind event.Place // with Err: where to go on without it; the zero Place if nobody knows

	Preview        *segment.Preview // of the next event, in place of Events
	PreviewSource  int32
	PreviewSkipped uint64

	at whereabouts
}

// HasAll says whether there were no more events when the Fetch was answered.
func (q *Fetch) HasAll() bool { return len(q.Events) < q.Limit && q.Err == nil && !q.Broken }

// DropRecent lets go of the events that are in memory. They have to be read from the log then.
func (q *Fetch) DropRecent() {
	if !q.recent {
		return
	}
	q.recent = false
	for i := range q.Events {
		q.Events[i].Recent = nil
	}
}

// FetchedEvent says where an event for a subscriber is.
type FetchedEvent struct {
	Position segment.Position
	Source   int32  // index in the sources of the subscriber
	Lookups  uint16 // in the index, that it took to find the event
	// IsOnlyTrimmed is what another node has said of the event: see [segment.Cursor.IsOnlyTrimmed].
	IsOnlyTrimmed bool
	Skipped       uint64       // events of the source right before it, which the subscriber's filter does not want
	Recent        *RecentEvent // the event itself, if it is still in memory
}

// waitingFetchKeep is how much room for events a Fetch that waits keeps.
const waitingFetchKeep = 4

const (
	// locatedBytes is what an event takes from when it is located until it is delivered: in two fetches, and in ahead.
	locatedBytes = 128
	// locatedMin is how many events a Fetch may have whatever other subscribers hold.
	locatedMin = 8
)

// limitOf returns how many events a Fetch gets at most. A subscriber that stops reading keeps them, so each gets only a
// quarter of what the others have left. The session of a page accounts for the events itself.
func (f *Feed) limitOf(q *Fetch) int {
	if q.Subscriber == nil || q.AtOnce && q.Subscriber.ofPage {
		return q.Limit
	}
	return min(q.Limit, max(f.locatable/4, locatedMin))
}

// Fetch takes a Fetch of a subscriber. over is the reason why no new events will come, nil if they may.
func (f *Feed) Fetch(env *actor.Env, q *Fetch, over error) {
	sub := q.Subscriber
	if sub.gone {
		return
	}
	sub.fetch = q
	f.lookups = lookupsMax
	if sub.isGroup() && sub.isIndexed() && !q.AtOnce { // under steady appends, its fetches would otherwise never wait
		f.awaitTick(sub)
		q.at.Store(&f.current)
	} else {
		f.serveFetch(env, sub)
	}
	if over != nil {
		f.endFiltering(sub, nil)
		sub.end(env, over)
	}
}

// serveFetch answers the Fetch of a subscriber, if it has one and there are events.
func (f *Feed) serveFetch(env *actor.Env, sub *Subscriber) {
	q := sub.fetch
	if q == nil || sub.isPostponed {
		return
	}
	f.enqueuePassed(sub)
	f.repeatCold(sub)
	switch hasAnswer := f.fill(env, sub, q); {
	case isCold(q.Err):
		env.Hooks.Sometimes("subscription: cold fetch postponed")
		q.Err, sub.isPostponed = nil, true
	case hasAnswer || q.AtOnce || sub.hasUntold():
		if sub.isGroup() && len(sub.ready) == 0 {
			f.beginFiltering(env, sub)
		}
		sub.answer(env)
	default:
		f.beginFiltering(env, sub)
		q.at.Store(&f.current)
	}
}

// answer sends the Fetch of a subscriber back to its session.
func (sub *Subscriber) answer(env *actor.Env) {
	if sub.wait != nil {
		sub.fetch.Passed, sub.wait.untold = sub.wait.untold, nil
	}
	sub.fetch.at.Store(answered)
	env.Tell(sub.session, actor.Event{Kind: FetchReply, Body: sub.fetch})
	sub.fetch, sub.isPostponed = nil, false
}

// end answers the Fetch of a subscriber, if it has one, with the reason why no events will come.
func (sub *Subscriber) end(env *actor.Env, why error) {
	if q := sub.fetch; q != nil {
		clear(q.Events)
		q.Events, q.Err = q.Events[:0], why
		sub.answer(env)
	}
}

// fill takes the next events of a subscriber, or the error that comes before them. They come in the order of the log,
// whatever their sources: so one place in it says all that a subscriber has got of the bucket. fill returns false if
// there are none.
func (f *Feed) fill(env *actor.Env, sub *Subscriber, q *Fetch) bool {
	f.locatable += int(sub.located)
	limit := f.limitOf(q)
	if cap(q.Events) > waitingFetchKeep && len(sub.ready) == 0 || limit < q.Limit && cap(q.Events) > 2*limit {
		q.Events = nil
	}
	clear(q.Events)
	q.Events = q.Events[:0]
	q.Err = nil
	q.Behind = event.Place{}
	q.Broken = false
	q.Seen = f.applied
	q.Ends, q.AsOf = nil, f.asOf(sub)
	q.Applied = f.appliedFor(sub)
	lastOnlyEnds := false
	for len(sub.ready) > 0 && len(q.Events) < q.Limit {
		q.Broken = len(q.Events) == limit || f.lookups <= 0 && len(q.Events) > 0
		if q.Broken {
			break
		}
		if first := sub.ready[0]; first.lost != nil {
			q.Broken = len(q.Events) > 0
			if q.Broken {
				break
			}
			// The lost event may have been repaired since: then it has its place among the others, or there was none.
			if !f.lookAhead(sub, first) {
				f.watchFirst(sub)
				continue
			}
			q.Err = first.lost
			if isCold(q.Err) {
				break
			}
			if q.Err != nil {
				q.Behind = first.at
				f.corrupt(env, q.Err)
				break
			}
			sub.ready.fixFirst()
			continue
		}
		ev, onlyEnds := f.goOn(sub)
		if lastOnlyEnds && sub.takesEnds {
			q.replaceLastByEnd()
		}
		q.Events = append(q.Events, ev)
		lastOnlyEnds = onlyEnds
	}
	if err := f.indexCorruption; err != nil {
		f.indexCorruption = nil
		f.corrupt(env, err)
	}
	if !sub.ofPage {
		sub.located = int32(len(q.Events))
		f.locatable -= len(q.Events)
	}
	for i := range q.Events {
		q.Events[i].Recent = f.recent.find(q.Events[i].Position)
		q.recent = q.recent || q.Events[i].Recent != nil
	}
	return len(q.Events) > 0 || q.Err != nil
}
