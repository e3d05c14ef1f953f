package feed

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// The kinds of events between a replica, which has a Feed, and its subscribers.
const (
	FetchRequest  actor.Kind = iota + 48 // Body *Fetch, to the replica
	FetchReply                           // the same *Fetch, with events
	Unsubscribe                          // Body *Subscriber
	SessionClosed                        // From is gone, and all its subscribers with it
)

// PassedRequest goes to the replica. Its Body is the *Subscriber for [Feed.TellPassed].
const PassedRequest actor.Kind = 53

// Subscriber is the part of a subscription that one bucket serves. Its fields belong to the Feed; for the session the
// pointer is only a name.
//
// Events leave in answer to a Fetch, of which a subscriber has at most one. A source without new events is watched,
// which costs nothing until a commit brings an event. So history and new events take the same path, and there is no
// point at which a subscription would have to change from one to the other.
//
// Each source is in ready or is watched, never both. So all that a subscriber waits for is an event of a watched
// source.
type Subscriber struct {
	session     actor.ID
	prev, next  *Subscriber // of the same session
	sources     []subscribedSource
	filter      *event.Filter // see skip.go
	at          *event.Place  // in a log with corrupt ranges: where the subscriber is, or began; else nil
	ready       aheadHeap     // sources that have events
	fetch       *Fetch        // the one that waits for events, nil if there is none
	located     int32         // events of its last answer, which count in Feed.locatable
	resets      uint32        // of a page: those of the Feed when it was made, plus 1; else 0
	ofPage      bool          // it serves a page of a session on this node, or several in a row
	takesEnds   bool          // see End
	isPostponed bool          // fetch waits for the replica, and not for events
	woken       bool          // the subscriber is in Feed.woken
	gone        bool          // the subscriber was dropped; all other fields are zero

	withTrimmed *event.TrimmedScope // nil unless it is asked for
	selects     *event.Filter       // nil unless the subscriber is a group: see passed.go
	wait        *filterWait         // nil until a fetch waits with a filter
}

// subscribedSource is a stream or partition, and how far a subscriber is in it.
type subscribedSource struct {
	stream    *event.StreamKey // nil: all of the partition
	next      uint64           // version or sequence of the event that the subscriber gets next
	scanTo    uint64           // the events below it are not searched for candidates
	partition event.PartitionID
	watched   bool // the source waits for a commit; else it is in Subscriber.ready
	latest    bool // only new events were asked for, and corruption has taken none of those
}

func (s *subscribedSource) source() event.Source {
	return event.Source{Partition: s.partition, Stream: s.stream}
}

// Subscription is what a new subscriber asks for.
type Subscription struct {
	Sources []event.Source // what is subscribed to, never changed again
	Next    []uint64       // where to begin, by source; Latest is replaced by the answer
	Behind  *event.Place   // begin behind this place of the log instead, and fill in Next
	Known   bool           // with Behind: Next is right for that place
	AtEnd   bool           // with Behind: at the end, which is filled in
	Since   int64          // with Behind, if not 0: before the events from this time on, which is filled in
	Filter  *event.Filter  // events that it does not want may be skipped; never changed again
	Fetch   *Fetch         // if not nil: is filled with the events that are there already
	First   uint64         // the answer: the firstNumber of the last source
	Skipped uint64         // the answer: how many events were asked for that stand below the firstNumber of their sources

	TakesEnds    bool // the subscriber looks at Fetch.Ends
	CountsMissed bool // the subscriber counts the trimmed events that its filter wants

	// Selects, unless it is nil, lets the Feed pass over the new events that it does not want: see [Fetch.Passed]. The
	// Sources must be all partitions of clients in the bucket. It is never changed again.
	Selects *event.Filter

	WithTrimmed event.TrimmedScope // no event of a partition is skipped that may count for it
}

// Subscribe makes a subscriber, which belongs to a session.
func (f *Feed) Subscribe(env *actor.Env, session actor.ID, want *Subscription) (*Subscriber, error) {
	if want.Behind != nil {
		if err := f.beginBehind(want); err != nil {
			return nil, err
		}
	}
	sub := &Subscriber{
		sources: make([]subscribedSource, len(want.Sources)), filter: want.Filter, takesEnds: want.TakesEnds,
		selects: want.Selects,
	}
	if want.WithTrimmed.IsAsked {
		sub.withTrimmed = new(want.WithTrimmed)
	}
	// No session of this node accounts for what a read server keeps for the page of another node.
	sub.ofPage = want.Fetch != nil && session.Role != actor.ReadServer
	if want.Fetch != nil {
		sub.resets = f.current.resets.Load() + 1
	}
	for i := range want.Sources {
		var err error
		if sub.sources[i], err = f.beginSource(want, i); err != nil {
			return nil, err
		}
	}
	if !f.log.IsWhole() {
		sub.at = new(event.Place)
		if want.Behind != nil {
			*sub.at = *want.Behind
		}
	}
	f.register(session, sub)
	sub.fetch = want.Fetch // lookAhead looks up as many events as its Limit says
	f.lookups = lookupsMax
	for i := range sub.sources {
		f.enqueueSource(sub, int32(i))
	}
	sub.fetch = nil
	if want.Fetch != nil {
		want.Fetch.Subscriber = sub
		f.lookups = lookupsMax
		f.fill(env, sub, want.Fetch)
	}
	return sub, nil
}

// beginSource returns where source i of a subscription begins, and notes that in want.
func (f *Feed) beginSource(want *Subscription, i int) (_ subscribedSource, err error) {
	src := want.Sources[i]
	latest := want.Next[i] == event.Latest
	if latest {
		next, lost := f.NextNumber(src)
		want.Next[i] = next
		if lost != nil && !f.mayHaveLost(src.Partition) { // what is lost is none of the latest events
			return subscribedSource{}, lost
		}
	}
	if want.First, err = f.firstNumber(src, want); err != nil {
		return subscribedSource{}, err
	}
	want.Skipped += want.First - min(want.First, want.Next[i])
	want.Next[i] = max(want.Next[i], want.First)
	if want.Behind != nil {
		latest = f.nothingLost(src, *want.Behind)
	}
	return subscribedSource{partition: src.Partition, stream: src.Stream, next: want.Next[i], latest: latest}, nil
}

// AddSource gives source i of want to a subscriber that has the earlier ones, and has not fetched yet. The latest
// events are those behind end, where the log ended when the subscriber was made, so that it sees no transaction in
// part. Nothing changes unless isWarm returns true after all reads.
func (f *Feed) AddSource(sub *Subscriber, want *Subscription, i int, end event.Place, isWarm func() bool) (err error) {
	one := *want
	one.Sources, one.Next = want.Sources[i:i+1], []uint64{want.Next[i]}
	latest := false
	if want.Behind != nil && !want.Known {
		one.Next[0], err = f.firstBehind(one.Sources[0], *want.Behind, false)
	} else if one.Next[0] == event.Latest {
		latest = true
		one.Next[0], err = f.firstBehind(one.Sources[0], end, false)
	}
	if err != nil {
		return err
	}
	s, err := f.beginSource(&one, 0)
	if err != nil {
		return err
	}
	s.latest = s.latest || latest
	n := len(sub.sources)
	sub.sources = append(slices.Grow(sub.sources, len(want.Sources)-n), s)
	f.lookups = lookupsMax
	a := f.newAhead(int32(n), 0)
	hasEvents := f.lookAhead(sub, a)
	if !isWarm() {
		sub.sources = sub.sources[:n]
		f.spare(a)
		return nil
	}
	f.enqueue(sub, a, hasEvents)
	want.Next[i], want.First, want.Skipped = one.Next[0], one.First, one.Skipped
	return nil
}

// register adds a subscriber to those of its session.
func (f *Feed) register(session actor.ID, sub *Subscriber) {
	sub.session, sub.next = session, f.subscribers[session]
	if sub.next != nil {
		sub.next.prev = sub
	}
	f.subscribers[session] = sub
}

// NextNumber is the version or sequence that the next event of a source gets. lost is the reason why the source may
// have later events that can't be found, nil if it has none: they are lost, or the index can't be read.
func (f *Feed) NextNumber(src event.Source) (next uint64, lost error) {
	if src.Stream != nil {
		version, err := f.log.NextVersion(src.Partition, *src.Stream)
		return uint64(version), err
	}
	if corrupt, atEnd := f.log.CorruptRange(src.Partition); atEnd {
		lost = corrupt
	}
	return uint64(f.log.NextSequence(src.Partition)), lost
}

// firstNumber is the number below which all events of a source that a subscription wants are known to be trimmed.
func (f *Feed) firstNumber(src event.Source, want *Subscription) (uint64, error) {
	if f.log.Stored() == 0 || src.Stream == nil && want.WithTrimmed.IsAsked {
		return 0, nil
	}
	if src.Stream == nil {
		filter := want.Filter
		if want.CountsMissed { // Skipped would include the events of other prefixes
			filter = nil
		}
		first, err := f.log.FirstSequence(src.Partition, filter)
		return uint64(first), err
	}
	next, _ := f.NextNumber(src) // with an error, the stream is at least so long
	first, err := f.log.FirstVersion(src.Partition, *src.Stream, event.Version(next))
	return uint64(first), err
}

// mayHaveLost says whether events of a partition are lost in corruption, or may be.
func (f *Feed) mayHaveLost(p event.PartitionID) bool {
	corrupt, _ := f.log.CorruptRange(p)
	return corrupt != nil
}

// Fed says whether a Feed has made the subscriber, and has not dropped it.
func (sub *Subscriber) Fed() bool { return sub.sources != nil }

// Unsubscribe drops a subscriber.
func (f *Feed) Unsubscribe(sub *Subscriber) {
	if sub.gone {
		return
	}
	if sub.prev != nil {
		sub.prev.next = sub.next
	} else if sub.next != nil {
		f.subscribers[sub.session] = sub.next
	} else {
		delete(f.subscribers, sub.session)
	}
	if sub.next != nil {
		sub.next.prev = sub.prev
	}
	f.endFiltering(sub, nil)
	sub.gone = true
	if sub.fetch != nil {
		sub.fetch.at.Store(answered) // it must not count as waiting at a Feed that no longer looks at it
	}
	f.locatable += int(sub.located)
	for i := range sub.sources {
		if s := &sub.sources[i]; s.watched {
			f.watches.remove(s)
		}
	}
	f.watches.dropEmpty()
	*sub = Subscriber{gone: true} // a watch that is not dropped yet may point to the subscriber
}
