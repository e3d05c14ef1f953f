package event

import "math"

// Latest as a start position means after the last event that exists when the subscription is
// opened.
const Latest = math.MaxUint64

// Source is what a subscription reads: a partition, or one stream of it.
type Source struct {
	Partition PartitionID
	Home      bool       // Stream has its default partition key (route.HomeOf): the client gave none
	Stream    *StreamKey // nil: the whole partition; never changes
}

// Has says whether ev is the event of the source with a number: its sequence, or in a stream its version.
func (s *Source) Has(ev *Event, number uint64) bool {
	if ev.Partition != s.Partition {
		return false
	}
	if s.Stream == nil {
		return uint64(ev.Sequence) == number
	}
	return uint64(ev.Version) == number && ev.Key == s.Stream.Key && ev.Stream == s.Stream.ID
}

// Subscription delivers the committed events of its sources to a sink, those of a bucket in the order of its log,
// without gaps or repeats, until it is closed or ends with an error. A Query of kind Subscribe opens it. It belongs to
// whoever opened it; the store changes only Next and Owner.
type Subscription struct {
	Sources []Source // never changes
	// Next holds, for each source, the version (of a stream) or sequence (of a partition) of
	// the event to deliver next. Latest is replaced by a number when the subscription is
	// opened.
	Next []uint64
	// Behind, if it is set, says where the subscription begins instead of Next. Then it is always the position behind the
	// last event that the sink has taken, or is given.
	Behind *Position
	Sink   SubscriptionSink
	Owner  any // for the store
	// Waits says that an open subscription does not end while one of its buckets is unavailable, but goes on afterwards.
	Waits bool
}

// SubscriptionSink receives the events of a subscription.
type SubscriptionSink interface {
	// Room returns the most events that the sink would accept now. The store reads no further
	// ahead.
	Room() int
	// Event receives the next event of a source. It returns false if it has no room; the event
	// then counts as not delivered, and no other follows until the store is told to continue.
	// ev and what it points to are valid only during the call. encodings is shared by all
	// subscriptions that receive this event; it may be nil.
	Event(source int, ev *Event, encodings *EncodingCache) bool
	// Ended reports that no more events will come, and why. The sink must still call the
	// store's Unsubscribe, which frees what the store holds for the subscription.
	Ended(err error)
}

// PassingSink is a [SubscriptionSink] that wants to hear when Behind has moved over events that the Filter of its Query
// does not want.
type PassingSink interface {
	// Passed is called a moment after that. If it returns false, it is called again later.
	Passed() bool
}
