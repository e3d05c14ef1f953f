package evaluation

import (
	"slices"

	"github.com/google/uuid"

	"sierradb/core/event"
)

// proposedEvents are the events that a leader has proposed and not applied: conditions ask about them, and they tell
// what to remove from [uncommitted] when an entry is applied. The waiters can't stand in for them, since a waiter that
// has timed out has lost its append.
type proposedEvents struct {
	list []proposedEvent // from head on, in the order of the log
	head int

	// How many of the events have each name and each tag, so that most conditions need not look at any. They are nil
	// before the first condition, so that other appends cost nothing more.
	names, tags map[string]int
}

type proposedEvent struct {
	streamRef
	index    uint64 // of its entry
	sequence event.Sequence
	id       uuid.UUID
	name     string
	tags     event.Tags
}

// proposedKeep is the most events whose memory an empty list keeps.
const proposedKeep = 1024

// add adds the events of an append that has become the entry at index.
func (q *proposedEvents) add(a *event.Append, index uint64) {
	t := &a.Transaction
	for i := range t.Events {
		ev := &t.Events[i]
		stream := streamRef{t.Partition, event.StreamKey{Key: t.Key, ID: ev.Stream}}
		q.list = append(q.list, proposedEvent{stream, index, a.First + event.Sequence(i), ev.ID, ev.Name, ev.Tags})
		q.count(&q.list[len(q.list)-1], 1)
	}
}

func (q *proposedEvents) count(ev *proposedEvent, by int) {
	if q.names == nil {
		return
	}
	addCount(q.names, ev.name, by)
	for tag := range ev.tags.All() {
		addCount(q.tags, tag, by)
	}
}

func addCount(counts map[string]int, key string, by int) {
	if n := counts[key] + by; n == 0 {
		delete(counts, key)
	} else {
		counts[key] = n
	}
}

// dropUpTo drops the events of the entries up to index, which are applied.
func (q *proposedEvents) dropUpTo(index uint64) {
	for ; q.head < len(q.list) && q.list[q.head].index <= index; q.head++ {
		q.count(&q.list[q.head], -1)
		q.list[q.head] = proposedEvent{} // it refers to a client's input
	}
	switch {
	case q.head == len(q.list) && cap(q.list) > proposedKeep:
		*q = proposedEvents{}
	case 2*q.head > len(q.list):
		q.list, q.head = slices.Delete(q.list, 0, q.head), 0
	}
}

// dropBehind drops the events of the entries behind index, which Raft has not taken.
func (q *proposedEvents) dropBehind(index uint64) {
	for n := len(q.list) - 1; n >= q.head && q.list[n].index > index; n-- {
		q.count(&q.list[n], -1)
		q.list = slices.Delete(q.list, n, n+1)
	}
}

// all returns the events in the order of the log.
func (q *proposedEvents) all() []proposedEvent { return q.list[q.head:] }

// lastIndex returns the entry of the last event, 0 if there is none.
func (q *proposedEvents) lastIndex() uint64 {
	if q.head == len(q.list) {
		return 0
	}
	return q.list[len(q.list)-1].index
}

// candidates returns all events, or none if the counts prove that none matches a filter.
func (q *proposedEvents) candidates(f *event.Filter) []proposedEvent {
	events := q.all()
	if q.names == nil {
		q.names, q.tags = make(map[string]int), make(map[string]int)
		for i := range events {
			q.count(&events[i], 1)
		}
	}
	for i := range f.ItemCount() {
		item := f.ItemAt(i)
		if !slices.ContainsFunc(item.Tags, func(tag string) bool { return q.tags[tag] == 0 }) &&
			(item.Names == nil || slices.ContainsFunc(item.Names, func(name string) bool { return q.names[name] > 0 })) {
			return events
		}
	}
	return nil
}
