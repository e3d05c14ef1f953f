package feed

import (
	"sort"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// RecentEvent is an event that was committed a moment ago and is still in memory. It
// never changes, and is shared by all who subscribe to it.
type RecentEvent struct {
	Event     event.Event // its CommitTime is the stored time, which the timeline may correct
	CRC       uint32      // of the frame that holds it
	Rank      segment.Rank
	Encodings event.EncodingCache
}

// recentMax is the most memory that a bucket fills with entries for subscribers. A subscriber
// that is further behind reads the log.
const recentMax = 16 << 20

// recentEventBytes is what an event takes beyond its bytes once it is decoded and encoded.
const recentEventBytes = 800

// recentEntries holds the entries applied last, while anybody watches for events. They are
// a cache of the end of the log: events take the same path with the cache and without it.
type recentEntries struct {
	entries []recentEntry // in the order of the log, from first on; those before first are zero
	first   int
	bytes   int // of all entries, at most limit between two calls
	limit   int
}

type recentEntry struct {
	position segment.Position // of its first event
	index    uint64
	crc      uint32 // of its frame
	bytes    int    // that it takes once its events are encoded
	data     []byte
	events   []RecentEvent // once somebody wants them
}

// add takes an applied entry with some events, whose data must not be written any more.
func (q *recentEntries) add(e segment.Entry, events int, position segment.Position, crc uint32) {
	bytes := 2*len(e.Data) + events*recentEventBytes
	q.entries = append(q.entries, recentEntry{position: position, index: e.Index, crc: crc, bytes: bytes, data: e.Data})
	for q.bytes += bytes; q.bytes > q.limit; q.first++ {
		q.bytes -= q.entries[q.first].bytes
		q.entries[q.first] = recentEntry{}
	}
	if q.first > 1024 && 2*q.first > len(q.entries) {
		n := copy(q.entries, q.entries[q.first:])
		clear(q.entries[n:])
		q.entries, q.first = q.entries[:n], 0
	}
}

func (q *recentEntries) clear() { *q = recentEntries{limit: q.limit} }

// find returns the event at a position, nil if it is not in memory.
func (q *recentEntries) find(p segment.Position) *RecentEvent {
	entries := q.entries[q.first:]
	frame := p
	frame.Item = 0
	at := frame.Place(0)
	if len(entries) == 0 || at.Compare(entries[0].position.Place(0)) < 0 {
		return nil
	}
	n := sort.Search(len(entries), func(n int) bool { return entries[n].position.Place(0).Compare(at) >= 0 })
	if n == len(entries) || entries[n].position != frame {
		return nil
	}
	e := &entries[n]
	if e.events == nil {
		e.decode()
	}
	return &e.events[p.Item]
}

// decode makes the events of an entry. They alias its data.
func (e *recentEntry) decode() {
	body, err := segment.DecodeBody(e.index, e.data)
	if err != nil {
		panic("feed: an entry was applied and can't be decoded: " + err.Error())
	}
	e.events = make([]RecentEvent, body.Count)
	for i := range e.events {
		body.Next(&e.events[i].Event)
		e.events[i].Event.CommitTime = body.Stored
		e.events[i].CRC, e.events[i].Rank = e.crc, body.Rank()
	}
}
