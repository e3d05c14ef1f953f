package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/node/feed"
	"sierradb/node/group"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// reading is how a table gets events: the next ones of the log, as a subscriber to all partitions of the bucket; those
// that a stream has left in the log; and parked ones. It does not skip what can't be read, but tries again.
type reading struct {
	sources    []event.Source
	next       []uint64 // by source: the sequence behind the group's head; nil: not known yet
	subscriber *feed.Subscriber
	asking     bool                // the gateway has a lookup or a fetch for the subscriber
	fetching   *feed.Fetch         // that fetch
	fetched    []feed.FetchedEvent // that are not offered yet
	caughtUp   bool                // there were no others
	byTime     bool                // the log lacks the place where the group begins

	// The gateway answers in order, so the answer to a survey shows that no earlier answer to a fetch is under way.
	surveysSent, surveysAnswered uint64

	refilling, reviving bool
	readErr             error         // why reading has stopped
	pausedTo            actor.Instant // until when
	plan                []segment.Position
}

const (
	aheadMax   = 1024 // no more is read while so many events are ready
	aheadMin   = 16   // so many events a group may have ready, whatever the others have in memory
	eventBytes = 512  // what one takes there, with a stream of its own and its share of garbage
	fetchMax   = 512
	retryAfter = 300 * actor.Millisecond
)

func (t *table) wantsMore() bool {
	ready, _ := t.g.Ready()
	return ready < aheadMax && t.room() > 0
}

// countQueued notes how many events and reasons the tables have in memory. Stored progress counts as events.
func (c *Coordinator) countQueued() {
	c.queued, c.unstored, c.explained = 0, 0, 0
	if c.batches != nil {
		c.queued = c.batches.bytes / eventBytes
	}
	for _, t := range c.tables {
		if t.g == nil {
			continue
		}
		c.queued += t.g.Size()
		c.explained += t.g.ReasonBytes()
		for _, r := range t.g.Reasons() {
			c.unstored += len(r.Text)
		}
	}
}

// EventMemory returns the bytes of the events that the tables have in memory, and of stored progress.
func (c *Coordinator) EventMemory() (bytes int64) {
	if c.batches != nil {
		bytes = int64(c.batches.bytes)
	}
	for _, t := range c.tables {
		if t.g != nil {
			bytes += int64(t.g.Size()) * eventBytes
		}
	}
	return bytes
}

// room is how many more events of the log the table may take. Groups without consumers leave half of the coordinator's
// memory to the others.
func (t *table) room() int {
	room := t.g.Room()
	if t.o.Memory == 0 {
		return room
	}
	ahead, all := t.o.Memory, min(2*t.o.Memory, t.o.Part.Most())
	if t.o.Part != nil {
		ahead = min(ahead, all, t.o.ReadAhead)
	}
	most := int(ahead / eventBytes)
	if !t.consumed {
		most /= 2
	}
	// Only ready events count for the minimum: else one stream that is delayed, or with a consumer, would stop the
	// others. Once the tables have twice their memory, such streams give way, and what they keep counts.
	ready, _ := t.g.Ready()
	needed, spare := aheadMin-ready, int(all/eventBytes)-t.queued
	if needed > 0 && spare <= 0 {
		t.g.Shed()
	}
	return min(room, max(most-t.queued, min(needed, max(spare, aheadMin-t.g.Len())), 0))
}

// hasReadAhead says whether waiting would bring the group no events that it can use.
func (t *table) hasReadAhead() bool {
	if t.readErr != nil {
		return true
	}
	if t.next == nil || t.refilling || t.reviving {
		return false
	}
	return t.caughtUp && len(t.fetched) == 0 || t.awaited != nil || !t.wantsMore()
}

// awaitAppended lets an ask wait for the events that were appended before it came. A fetch that waits at the feed
// proves that there are none. Otherwise the reply to an append, and the next ask, may have overtaken the fetch.
func (t *table) awaitAppended(env *actor.Env, e *Request) {
	e.survey = 0
	if ready, _ := t.g.Ready(); t.fetching == nil || e.Op == wire.OpDeal && ready >= e.Count {
		return
	}
	if stage, _ := t.fetching.Progress(); stage == feed.Parked {
		return
	}
	t.surveysSent++
	number := t.surveysSent
	e.survey = number
	t.askGateway(env, nil, func(*actor.Env, *replica.Survey) { t.surveysAnswered = number })
}

// pause notes how a piece of reading has ended.
func (t *table) pause(env *actor.Env, err error) {
	if err != nil {
		t.readErr, t.pausedTo = err, env.Now+retryAfter
	}
}

// read asks for what the group wants.
func (t *table) read(env *actor.Env) {
	if env.Now < t.pausedTo {
		return
	}
	t.readErr = nil
	t.refill(env)
	t.revive(env)
	if t.catchUpWithTime(env) {
		t.offer(env)
	}
	switch {
	case t.awaited != nil:
		t.unsubscribeUntilDue(env)
	case t.asking || len(t.fetched) > 0 || t.readErr != nil:
	case t.subscriber == nil:
		t.subscribe(env)
	case !t.wantsMore():
		t.caughtUp = false
	default:
		t.fetch(env)
	}
}

// subscription returns the lookup that subscribes to the events behind a place.
func (t *table) subscription(behind event.Place) *replica.Lookup {
	if t.sources == nil {
		for p := range t.o.Partitions {
			if id := event.PartitionID(p); route.BucketOf(id, t.o.Buckets) == t.o.Bucket {
				t.sources = append(t.sources, event.Source{Partition: id})
			}
		}
	}
	l := &replica.Lookup{Selection: event.Selection{Kind: event.Subscribe}}
	l.Sources, l.Next, l.Behind = t.sources, make([]uint64, len(t.sources)), &behind
	l.Filter = feed.WithDeleted(&t.def.Filter) // the group counts trimmed events as missed
	l.CountsMissed = true
	return l
}

func (t *table) subscribe(env *actor.Env) {
	t.ignored = nil
	head := t.g.Head()
	l := t.subscription(head)
	atStart := head == t.def.Start[t.o.Bucket]
	if t.byTime && atStart {
		l.Since = max(t.def.Created, 1)
	}
	l.ToFork = !atStart
	t.asking = true
	revision := t.def.Revision
	lookUp(env, t.o.Bucket, l, func(env *actor.Env, l *replica.Lookup) {
		if revision != t.def.Revision {
			t.dropSubscriber(env, l.Subscriber)
			return
		}
		t.asking, t.subscriber = false, l.Subscriber
		switch {
		case t.closed:
			t.unsubscribe(env)
		case errors.Is(l.Err, event.ErrWrongPosition) && atStart && !t.byTime:
			t.byTime = true // bucket 0 was restored to a later state than this one
		case errors.Is(l.Err, event.ErrWrongPosition) && l.Lost != nil:
			t.subscriber = nil
			t.pausedTo = env.Now + retryAfter
			t.rewind(env, *l.Behind, l.Lost)
		case errors.Is(l.Err, event.ErrWrongPosition): // the progress is in the same log, so no restore explains that
			t.subscriber = nil
			t.pause(env, fmt.Errorf("bucket %d: %w: the checkpoint of group %q is not in the log; sierradb repair may "+
				"bring back the missing events", t.o.Bucket, event.ErrCorrupt, t.def.Name))
		case l.Err != nil:
			t.subscriber = nil
			t.pause(env, l.Err)
		default:
			t.next = slices.Clone(l.Next)
			t.g.Skip(l.Skipped)
		}
	})
}

func (t *table) unsubscribe(env *actor.Env) {
	t.dropSubscriber(env, t.subscriber)
	t.subscriber, t.fetched, t.caughtUp = nil, nil, false
}

func (t *table) dropSubscriber(env *actor.Env, s *feed.Subscriber) {
	if s != nil {
		env.Tell(replica.ID(t.o.Bucket), actor.Event{Kind: feed.Unsubscribe, Body: s})
	}
}

func (t *table) fetch(env *actor.Env) {
	f := &feed.Fetch{Subscriber: t.subscriber, Limit: min(max(t.room(), 2*aheadMin), fetchMax), AtOnce: !t.caughtUp}
	if env.Hooks.Buggify("dealer/small-fetch") {
		f.Limit = 1
	}
	revision := t.def.Revision
	f.Owner = afterFetch(func(env *actor.Env, f *feed.Fetch) {
		if revision != t.def.Revision {
			return
		}
		t.asking, t.fetching = false, nil
		if t.closed {
			return
		}
		for i := range f.Events {
			f.Events[i].Recent = nil // it would be kept in memory while the group is full
		}
		t.fetched, t.caughtUp = f.Events, f.HasAll()
		if t.def.After > 0 && len(f.Events) > 0 {
			t.askForTime(env)
		}
		if f.Err != nil {
			t.unsubscribe(env)
			if !errors.Is(f.Err, event.ErrUnavailable) { // else the next subscription says whether that lasts
				t.pause(env, f.Err)
			}
		}
	})
	t.asking, t.fetching = true, f
	env.Tell(replica.ID(t.o.Bucket), actor.Event{Kind: feed.FetchRequest, Body: f})
}

// offer reads the events that were fetched, as far as they are due and the group has room.
func (t *table) offer(env *actor.Env) {
	if len(t.fetched) == 0 || t.room() == 0 {
		return
	}
	for i := range t.fetched {
		t.plan = append(t.plan, t.fetched[i].Position)
	}
	t.cursor.Plan(t.plan)
	var stored event.Event
	for len(t.fetched) > 0 && t.room() > 0 {
		f := &t.fetched[0]
		ev, err := read(&t.cursor, f.Position, &stored, func() bool {
			return t.sources[f.Source].Has(&stored, t.next[f.Source]+f.Skipped)
		})
		if err != nil {
			t.unsubscribe(env)
			if !errors.Is(err, vfs.ErrClosed) { // else the events are elsewhere now
				replica.ReportUnreadable(env, t.o.Bucket, err)
				t.pause(env, err)
			}
			break
		}
		before := t.g.Len()
		if !t.offerIfDue(env, ev) {
			break
		}
		t.queued += t.g.Len() - before
		t.next[f.Source] += f.Skipped + 1
		*f, t.fetched = feed.FetchedEvent{}, t.fetched[1:]
	}
	t.cursor.Plan(nil)
	clear(t.plan)
	t.plan = t.plan[:0]
}

// refill reads events that a stream has left in the log.
func (t *table) refill(env *actor.Env) {
	want, ok := t.g.Hungry()
	if t.refilling || !ok {
		return
	}
	env.Hooks.Sometimes("coordinator: stream read again after a delay")
	t.refilling = true
	s := event.Selection{
		Kind: event.ScanStream, Partition: want.Partition, Stream: want.Stream, From: uint64(want.From),
		To: event.NoVersion, Limit: min(want.Limit, max(t.room(), 1)),
	}
	next, refused := uint64(0), false
	t.scan(env, t.o.Bucket, s, func(ev group.Event) bool {
		next, refused = uint64(ev.Version)+1, !t.g.Refill(ev)
		return !refused
	}, func(env *actor.Env, l *replica.Lookup) {
		t.refilling = false
		t.pause(env, l.Err)
		if l.Err != nil || l.EndLost != nil { // corruption may hide later events of the stream
			return
		}
		if !refused && (len(l.Positions) == 0 || next > l.Last) {
			t.g.Refilled(want.Stream, event.Version(l.Last+1))
		}
	})
}

// RefsOf appends the names of some events to refs.
func RefsOf(refs []event.Ref, list []event.Dealt) []event.Ref {
	for i := range list {
		refs = append(refs, list[i].Ref)
	}
	return refs
}

// describe answers an OpState.
func (t *table) describe(env *actor.Env, e *Request) {
	if t.next == nil {
		t.answer(env, e, cmp.Or(t.readErr, fmt.Errorf("bucket %d: %w: the group is not read yet: try again", t.o.Bucket,
			event.ErrUnavailable)))
		return
	}
	awaited := t.awaited // the table may be between two fetches when the answer comes
	t.askGateway(env, slices.Concat(t.sources, t.g.Unmeasured()), func(env *actor.Env, s *replica.Survey) {
		unread := uint64(0)
		for i, end := range s.Next {
			if stream := s.Sources[i].Stream; stream != nil {
				t.g.Measured(*stream, event.Version(end))
			} else {
				unread += end - min(end, t.next[i])
			}
		}
		if s.Deletions != nil && s.Deletions.Any() {
			t.g.Prune(s.Deletions.Fate)
		}
		through := t.g.Through()
		state := t.g.State(env.Now, func(at event.Place, stored int64) int64 {
			return max(s.Time.Age(at, stored)-t.afterMillis(), 1)
		})
		state.Due = t.dueIn(s, awaited)
		if state.Due == 0 {
			state.Lag += unread
		}
		if t.isFull() {
			state.Full = 1
		}
		e.Answer.State = state
		e.Answer.Through = &through
		t.answer(env, e, nil)
	})
}
