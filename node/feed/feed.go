// Package feed serves the subscriptions to the streams and partitions of a bucket. A [Feed] is a part of the replica's
// state, and runs inside the replica's Step and Flush, as a rangefeed does in a range of CockroachDB.
//
// A replica tells its Feed of each entry that it applies ([Feed.Applied]), and wakes subscribers once all entries that
// are due are applied ([Feed.Wake]). Sessions ask for events with a [Fetch], which the Feed answers as soon as there
// are events. All that a Feed knows of events comes from the applied log, through [Log].
package feed

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/logpoint"
)

// Log is what a Feed asks the log of its bucket. It never changes the log.
type Log interface {
	// IsWhole says whether no entry is lost.
	IsWhole() bool
	// End is the place behind the last applied entry. CheckPlace returns an error if somebody who had read up to a
	// place has read another log.
	End() event.Place
	CheckPlace(p event.Place) error
	// Stored is the latest commit time in the log, 0 if there is none: then nothing is deleted.
	Stored() int64
	// RecordCount is a number that changes with each deletion.
	RecordCount() uint64
	// Before is the place behind the events that are older than a time in milliseconds.
	Before(millis int64) (event.Place, error)
	// Behind is the place behind the lost entries that an error is about: where a reader at a place can go on. It is
	// false if the error is about something else.
	Behind(lost error, reader event.Place) (event.Place, bool)

	// CorruptRange is the corruption that cost partition p events, or may have: it takes no
	// appends then, since a sequence, a version or the id of a retry may be lost.
	// atEnd says that events may be missing after the last known one.
	CorruptRange(p event.PartitionID) (corruption error, atEnd bool)
	// NextSequence is the sequence that the next event of p gets, of applied
	// entries.
	NextSequence(p event.PartitionID) event.Sequence
	// NextVersion is the version that the next event of the stream gets, of
	// applied entries. key.ID need not outlive the call. With an error the stream
	// may have more events, which are lost.
	NextVersion(p event.PartitionID, key event.StreamKey) (event.Version, error)

	// FirstVersion is the first version of the stream that is kept, or next if none below that is.
	FirstVersion(p event.PartitionID, key event.StreamKey, next event.Version) (event.Version, error)
	// FirstSequence is a sequence of p below which all events are trimmed that a filter may want; nil wants all.
	FirstSequence(p event.PartitionID, filter *event.Filter) (event.Sequence, error)
	// ReportedPrefixes returns prefixes that all trimmed events have of which a reader is told, or nil if there are none.
	ReportedPrefixes(filter *event.Filter, scope event.TrimmedScope) *event.Filter
	// StreamPositions appends to dst where events from to to of a stream are,
	// at most limit, ascending or (reverse) descending from to. They end before
	// the first lost event, and the error says what happened to it.
	StreamPositions(
		dst []segment.Position, p event.PartitionID, key event.StreamKey, from, to uint64, limit int, reverse bool,
	) ([]segment.Position, error)
	// PartitionPositions does the same for a partition, by sequence.
	PartitionPositions(
		dst []segment.Position, p event.PartitionID, from, to uint64, limit int, reverse bool,
	) ([]segment.Position, error)
	// Candidates appends to dst the sequences of p, from one on, whose events a filter may want: at most limit. All
	// events below next that it wants are among them. The search uses up lookups, and ends early without any.
	Candidates(
		dst []uint64, p event.PartitionID, f *event.Filter, from uint64, limit int, lookups *int,
	) (_ []uint64, next uint64, err error)
	// CandidatesBefore does the same downwards from before, which it excludes, to from. All events from lowest on that
	// the filter wants are among the sequences.
	CandidatesBefore(
		dst []uint64, p event.PartitionID, f *event.Filter, from, before uint64, limit int, lookups *int,
	) (_ []uint64, lowest uint64, err error)
	// PositionOf is where the first event of an applied transaction is.
	PositionOf(index uint64) segment.Position
}

// Feed has the subscribers of one bucket.
//
// Each source of a subscriber is in one of two places: in Subscriber.ready if it has events that the subscriber has not
// got, or in watches if it has none. Only between Applied and Wake may a watched source have events; its list is marked
// then. While a fetch with a filter waits, a source may also be in filterWait.passed.
type Feed struct {
	// LastApplied returns the last applied entry, or the zero Point if the replica can't vouch for it. It may be nil.
	LastApplied func() logpoint.Point
	// Partitions is how many partitions the store has for clients.
	Partitions int

	log     Log
	corrupt func(env *actor.Env, found error) // is told of lost events that a subscriber comes upon

	subscribers map[actor.ID]*Subscriber // the newest of each session; Subscriber.next leads to the others
	watches     watches
	filtering   filtering
	recent      recentEntries
	locatable   int // how many more events may be located for subscribers; below 0 each still gets locatedMin

	applied int64  // a tick of the node's clock by which all applied entries were committed
	changes uint32 // counts the applied transactions, and the ends of all subscriptions
	records uint64 // Log.RecordCount, as of the last Wake
	current currency

	lookups         int   // in the index, that are left for the request or the commit that is being served
	indexCorruption error // that a search has found, until corrupt is told

	woken  []*Subscriber // whose fetches the next Wake serves
	spares []*ahead      // for reuse
}

// New returns a Feed without subscribers. Of memory, in bytes, half is for the latest events and half for those that
// are located for subscribers; 0 is no limit.
func New(log Log, memory int64, corrupt func(env *actor.Env, found error)) *Feed {
	half := int(min(cmp.Or(memory/2, math.MaxInt32), math.MaxInt32))
	f := &Feed{log: log, corrupt: corrupt, subscribers: make(map[actor.ID]*Subscriber), locatable: half / locatedBytes}
	f.recent.limit = min(half, recentMax)
	f.watches.init()
	return f
}

// Watches is how many sources are watched: those whose subscribers have got all events.
func (f *Feed) Watches() int { return f.watches.live }

// HasSubscriber reports whether a session has one.
func (f *Feed) HasSubscriber(session actor.ID) bool { return f.subscribers[session] != nil }

// Applied takes an entry that was applied. It marks the watches that the entry may fire, and keeps the entry in memory
// for their subscribers.
func (f *Feed) Applied(e segment.Entry) {
	if e.Kind == segment.Transaction {
		f.changes++
		f.applyFilters(e)
	}
	if f.watches.live == 0 && !f.NeedsTicks() {
		f.recent.clear()
		return
	}
	if e.Kind != segment.Transaction {
		return
	}
	head, err := segment.DecodeHead(e.Index, e.Data)
	if err != nil {
		panic("feed: an entry was applied and can't be decoded: " + err.Error())
	}
	f.recent.add(e, head.Count, f.log.PositionOf(e.Index), f.log.End().CRC)
	f.watches.mark(f.watches.partitions[head.Partition])
	if len(f.watches.streams) == 0 {
		return
	}
	body, err := segment.DecodeBody(e.Index, e.Data)
	if err != nil {
		panic("feed: an entry was applied and can't be decoded: " + err.Error())
	}
	var ev event.Event
	for body.Next(&ev) {
		f.watches.mark(f.watches.streams[event.StreamKey{Key: ev.Key, ID: ev.Stream}])
	}
}

// Wake fires the watches for what was applied, and answers the fetches of their subscribers.
func (f *Feed) Wake(env *actor.Env) {
	f.applied = env.NextTick()
	f.publishApplied()
	if len(f.watches.marked)+len(f.woken) == 0 {
		return
	}
	f.lookups = lookupsMax
	for _, l := range f.watches.marked {
		next, _ := f.NextNumber(l.source)
		for {
			w, ok := f.watches.fire(l, next)
			if !ok {
				break
			}
			if f.passes(w) {
				continue
			}
			sub := w.subscriber
			f.enqueueSource(sub, w.source)
			f.noteWoken(sub)
		}
	}
	for _, sub := range f.woken {
		sub.woken = false
		f.serveFetch(env, sub)
	}
	clear(f.woken)
	f.woken = f.woken[:0]
	f.watches.dropEmpty()
}

func (f *Feed) noteWoken(sub *Subscriber) {
	if !sub.woken {
		sub.woken = true
		f.woken = append(f.woken, sub)
	}
}

// End answers all fetches with the reason why no events will come. Subscribers stay until they are dropped.
func (f *Feed) End(env *actor.Env, why error) {
	f.publishEnd()
	sessions := slices.SortedFunc(maps.Keys(f.subscribers), func(a, b actor.ID) int {
		return cmp.Or(cmp.Compare(a.N, b.N), cmp.Compare(a.Role, b.Role))
	})
	for _, id := range sessions {
		for sub := f.subscribers[id]; sub != nil; sub = sub.next {
			f.enqueuePassed(sub)
			sub.end(env, why)
		}
	}
}

// Close drops all subscribers, so that no later Feed of the bucket takes them for its own.
func (f *Feed) Close() {
	f.publishEnd()
	for session := range f.subscribers { //det:ok all go, in any order
		f.CloseSession(session)
	}
}

// CloseSession drops all subscribers of a session.
func (f *Feed) CloseSession(session actor.ID) {
	for sub := f.subscribers[session]; sub != nil; sub = f.subscribers[session] {
		f.Unsubscribe(sub)
	}
}
