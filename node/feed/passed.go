package feed

import (
	"sierradb/core/actor"
	"sierradb/core/event"
)

// A consumer group subscribes to all partitions of a bucket, and most groups select few of their events. So once a
// group has got all events, the Feed applies its filter to each commit, whether or not a fetch waits. The group never
// reads the events that it does not select: its next answer only says how far the Feed has passed over them. That
// answer comes with the first selected event, with a later tick of the replica, or when the group asks for it.
//
// Applying the filter only to waiting fetches would not do, because under steady appends the fetches of a thousand
// groups would never get to wait. With that many idle groups, the place in a stored progress may be some seconds old,
// and a new leader skips the events behind it by the index. In a log with a corrupt range, each group still reads each
// event, because it must come upon the lost ones.

// Passed says that a subscriber's selection has none of the events between its last answer and a place.
type Passed struct {
	To      event.Place // behind a transaction
	Stored  int64       // the stored time of that transaction
	Sources []PassedSource
}

// PassedSource says where a source goes on whose events were passed over.
type PassedSource struct {
	Source int32 // index in the sources of the subscriber
	Next   uint64
}

// isGroup says whether the subscriber takes [Passed].
func (sub *Subscriber) isGroup() bool { return sub.selects != nil }

// pass moves the sources of a group behind the unwanted events, and notes that for its next answer. endOf returns
// the sequence before which those end in a partition.
func (f *Feed) pass(sub *Subscriber, endOf func(event.PartitionID) uint64) {
	var sources []PassedSource
	for i := range sub.sources {
		s := &sub.sources[i]
		if end := endOf(s.partition); end > s.next {
			s.next = end
			sources = append(sources, PassedSource{int32(i), end})
		}
	}
	if sources != nil {
		sub.wait.untold = &Passed{To: f.filtering.lastPlace, Stored: f.filtering.lastStored, Sources: sources}
	}
}

func (sub *Subscriber) hasUntold() bool { return sub.wait != nil && sub.wait.untold != nil }

// TellPassed answers the waiting fetch of a group, if the Feed has passed over events for it.
func (f *Feed) TellPassed(env *actor.Env, sub *Subscriber) {
	if sub.isIndexed() && len(sub.wait.passed) > 0 {
		f.serveFetch(env, sub)
	}
}
