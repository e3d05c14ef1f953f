package coordinator

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/node/feed"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// reading is the part of a table that reads events for the group. There are three kinds of these events: the next
// events of the log, which the table gets as a subscriber to all partitions of the bucket; the events that a stream has
// left in the log; and parked events. The table never skips an event that can't be read, but tries again after a pause.
type reading struct {
	sources    []event.Source
	next       []uint64 // by source: the first sequence after the group's head; nil: not known yet
	subscriber *feed.Subscriber
	isAsking   bool                // a lookup or a fetch for the subscriber is under way
	fetching   *feed.Fetch         // that fetch
	fetched    []feed.FetchedEvent // the events that are fetched, but not offered to the group yet
	caughtUp   bool                // the last fetch has reached the end of the log
	byTime     bool                // the log lacks the place where the group begins, so the group begins at a time

	// The gateway answers in order, so the answer to a survey shows that no earlier answer to a fetch is under way.
	surveysSent, surveysAnswered uint64

	isRefilling bool  // the events that a stream has left in the log are being read
	isReviving  bool  // parked events are being read for a replay, or to release their streams
	readErr     error // why reading is paused
	pausedUntil actor.Instant
	positions   []segment.Position // reused by offer
}

const (
	// A fetch asks for as many events as the table has room for, within these limits.
	fetchMin = 2 * aheadMin
	fetchMax = 512
	// retryAfter is the pause after a failed read or append.
	retryAfter = 300 * actor.Millisecond
)

// hasReadAhead reports whether waiting would bring the group no more events that it can use.
func (t *table) hasReadAhead() bool {
	if t.readErr != nil || t.awaitsClockUntil != 0 {
		return true
	}
	if t.next == nil || t.isRefilling || t.isReviving || t.isCheckingHolds {
		return false
	}
	hasAllEvents := t.caughtUp && len(t.fetched) == 0
	return hasAllEvents || t.awaited != nil || !t.wantsMore()
}

// pauseOnError pauses all reading, unless err is nil.
func (t *table) pauseOnError(env *actor.Env, err error) {
	if err != nil {
		t.readErr = err
		t.pausedUntil = env.Now + retryAfter
	}
}

// read offers the group the events that have arrived, and asks the gateway for the next events that the group wants.
func (t *table) read(env *actor.Env) {
	if env.Now < t.pausedUntil {
		return
	}
	t.readErr = nil
	if want, ok := t.group.Hungry(); ok && !t.isRefilling {
		t.start(env, func(k *await.Task) { t.refill(k, want) })
	}
	t.checkHolds(env)
	t.releaseStreams(env)
	if from, n := t.group.Replaying(); n > 0 && !t.isReviving && t.room() > 0 {
		t.start(env, func(k *await.Task) { t.revive(k, from, n) })
	}
	if t.catchUpWithTime(env) && t.mayOfferLog(env) {
		t.offer(env)
	}
	t.scanIfDue(env)
	switch {
	case t.awaited != nil:
		t.unsubscribeUntilDue(env)
	case t.isAsking || len(t.fetched) > 0 || t.readErr != nil:
	case t.subscriber == nil:
		await.Go(env, t.subscribe)
	case !t.wantsMore():
		t.caughtUp = false
	default:
		t.fetch(env)
	}
}

// subscription returns the lookup that subscribes to the events after a place.
func (t *table) subscription(after event.Place) *replica.Lookup {
	if t.sources == nil {
		for p := range t.opts.Partitions {
			if id := event.PartitionID(p); route.BucketOf(id, t.opts.Buckets) == t.opts.Bucket {
				t.sources = append(t.sources, event.Source{Partition: id})
			}
		}
	}
	l := &replica.Lookup{Selection: event.Selection{Kind: event.Subscribe}}
	l.Sources = t.sources
	l.Next = make([]uint64, len(t.sources))
	l.Behind = &after
	l.Filter = feed.WithDeleted(&t.def.Filter) // the group counts trimmed events as missed
	l.CountsMissed = true
	return l
}

// subscribe subscribes to the events after the group's head.
func (t *table) subscribe(k *await.Task) {
	t.ignored = nil
	head := t.group.Head()
	l := t.subscription(head)
	atStart := head == t.def.Start[t.opts.Bucket]
	if t.byTime && atStart {
		l.Since = t.def.StartTime()
	}
	l.ToFork = !atStart
	l.Selects = &t.def.Filter
	t.isAsking = true
	revision := t.def.Revision
	k.IsObsolete = func() bool { return t.closed || revision != t.def.Revision }
	lookUp(k, t.opts.Bucket, l)
	t.isAsking = false
	t.subscriber = l.Subscriber
	lacksHead := errors.Is(l.Err, event.ErrWrongPosition)
	switch {
	case lacksHead && atStart && !t.byTime:
		t.byTime = true // bucket 0 was restored to a later state than this bucket
	case lacksHead && l.Lost != nil:
		t.subscriber = nil
		t.pausedUntil = k.Now + retryAfter
		t.rewind(k.Env, *l.Behind, l.Lost)
	case lacksHead: // the progress is in the same log as its head, so no restore can explain the loss
		t.subscriber = nil
		t.pauseOnError(k.Env, fmt.Errorf("bucket %d: %w: the checkpoint of group %q is not in the log; sierradb repair may "+
			"bring back the missing events", t.opts.Bucket, event.ErrCorrupt, t.def.Name))
	case l.Err != nil:
		t.subscriber = nil
		t.pauseOnError(k.Env, l.Err)
	default:
		t.next = slices.Clone(l.Next)
		t.group.Skip(l.Skipped)
		if t.byTime && atStart {
			t.group.NoteSkipped(*l.Behind)
		}
	}
}

func (t *table) unsubscribe(env *actor.Env) {
	t.dropSubscriber(env, t.subscriber)
	t.subscriber = nil
	t.fetched = nil
	t.caughtUp = false
}

func (c *Coordinator) dropSubscriber(env *actor.Env, s *feed.Subscriber) {
	if s != nil {
		env.Tell(replica.ID(c.opts.Bucket), actor.Event{Kind: feed.Unsubscribe, Body: s})
	}
}

// fetch asks the feed for the positions of the subscriber's next events.
func (t *table) fetch(env *actor.Env) {
	f := &feed.Fetch{Subscriber: t.subscriber, Limit: min(max(t.room(), fetchMin), fetchMax), AtOnce: !t.caughtUp}
	if env.Hooks.Buggify("dealer/small-fetch") {
		f.Limit = 1
	}
	f.Owner = t
	t.isAsking = true
	t.fetching = f
	env.Tell(replica.ID(t.opts.Bucket), actor.Event{Kind: feed.FetchRequest, Body: f})
}

// takeFetch takes the answer to a fetch.
func (t *table) takeFetch(env *actor.Env, f *feed.Fetch) {
	if t.closed || f != t.fetching { // an earlier fetch has skipped events by the previous filter
		return
	}
	t.activate()
	t.isAsking = false
	t.fetching = nil
	if f.Passed != nil && f.Err == nil {
		t.takePassed(env, f.Passed)
	}
	for i := range f.Events {
		f.Events[i].Recent = nil // the content would stay in memory while the group is full
	}
	t.fetched = f.Events
	t.caughtUp = f.HasAll()
	t.fetchedAt = t.trustedTime(env)
	if t.def.After > 0 && (len(f.Events) > 0 || f.Passed != nil) {
		t.askForTime(env)
	}
	if f.Err != nil {
		t.unsubscribe(env)
		if !errors.Is(f.Err, event.ErrUnavailable) { // the next subscription shows whether the bucket stays unavailable
			t.pauseOnError(env, f.Err)
		}
	}
}

// takePassed moves the table behind the events that the feed has passed over, because the group does not select them.
func (t *table) takePassed(env *actor.Env, p *feed.Passed) {
	env.Hooks.Sometimes("coordinator: feed has passed over events")
	for _, s := range p.Sources {
		t.next[s.Source] = s.Next
	}
	if t.def.After > 0 {
		t.ignore(commit{p.To, p.Stored})
	} else {
		t.group.Advance(p.To)
	}
}

// askForPassed lets the feed say how far it has passed over events. If it has, the table learns that before the answer
// to any later survey.
func (t *table) askForPassed(env *actor.Env) {
	if t.fetching != nil && t.subscriber != nil {
		env.Tell(replica.ID(t.opts.Bucket), actor.Event{Kind: feed.PassedRequest, Body: t.subscriber})
	}
}

// offer reads the fetched events and offers them to the group, as far as they are due and the table has room.
func (t *table) offer(env *actor.Env) {
	if len(t.fetched) == 0 || t.isReviving || t.room() == 0 { // the parked events that are being read need the room
		return
	}
	for i := range t.fetched {
		t.positions = append(t.positions, t.fetched[i].Position)
	}
	t.cursor.Plan(t.positions)
	var stored event.Event
	for len(t.fetched) > 0 && t.room() > 0 {
		f := &t.fetched[0]
		ev, err := readEvent(&t.cursor, f.Position, &stored, func() bool {
			return t.sources[f.Source].Has(&stored, t.next[f.Source]+f.Skipped)
		})
		if err != nil {
			t.unsubscribe(env)
			if !errors.Is(err, vfs.ErrClosed) { // a closed file was replaced, and the next subscription finds the new file
				replica.ReportUnreadable(env, t.opts.Bucket, err)
				t.pauseOnError(env, err)
			}
			break
		}
		before := t.group.Len()
		if !t.offerIfDue(env, ev) {
			break
		}
		t.eventsInMemory += t.group.Len() - before
		t.next[f.Source] += f.Skipped + 1
		*f = feed.FetchedEvent{}
		t.fetched = t.fetched[1:]
	}
	t.cursor.Plan(nil)
	clear(t.positions)
	t.positions = t.positions[:0]
}

// refill reads events that a stream has left in the log.
func (t *table) refill(k *await.Task, want group.Refill) {
	k.Hooks.Sometimes("coordinator: stream read again after a delay")
	t.isRefilling = true
	s := event.Selection{
		Kind: event.ScanStream, Partition: want.Partition, Stream: want.Stream, From: uint64(want.From),
		To: event.NoVersion, Limit: min(want.Limit, max(t.room(), 1)),
	}
	var next uint64
	takesMore := true
	l := t.scan(k, t.opts.Bucket, s, func(ev group.Event) bool {
		next = uint64(ev.Version) + 1
		takesMore = t.group.Refill(ev)
		return takesMore
	})
	t.isRefilling = false
	t.pauseOnError(k.Env, l.Err)
	if l.Err != nil || l.EndLost != nil { // corruption may hide later events of the stream
		return
	}
	reachedEnd := len(l.Positions) == 0 || next > l.Last
	if takesMore && reachedEnd {
		t.group.Refilled(want.Stream, event.Version(l.Last+1))
	}
}
