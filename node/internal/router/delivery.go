package router

import (
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/feed"
)

// How a merge reads the events that its subscription has fetched.

// dropRecent drops the events in memory that could not be delivered at once. They are
// read from the log later, so that a slow subscriber holds no memory.
func (c *bucketCursor) dropRecent() {
	if c.fetch != nil {
		c.fetch.DropRecent()
	}
	if c.ahead != nil {
		c.ahead.DropRecent()
	}
	if c.spare != nil && !c.requested {
		c.spare.DropRecent()
	}
}

// reader reads the events of one cursor during a merge.
type reader struct {
	segment.Cursor
	of *bucketCursor // nil: the reader is unused

	plan    []segment.Position
	planned *feed.Fetch // the plan has its events up to the one before planEnd
	planEnd int32
	large   deletion.Mark // of the last frame that exceeded the span

	ev        *event.Event // the next event of the cursor, nil if it is not read
	encodings *event.EncodingCache
	crc       uint32      // of its frame
	event     event.Event // memory for ev
}

// plannedMin is how many events a reader may fetch with one read, however many buckets there are.
const plannedMin = 16

// read reads the next event of a cursor into h, and returns its rank. A frame that exceeds the span of h is read
// through the cursor of the session, and only if whole is set: a merge holds one such frame at a time.
func (m *merge) read(c *bucketCursor, h *reader, whole bool) (segment.Rank, error) {
	f := &c.fetch.Events[c.delivered]
	if f.Recent != nil {
		m.env.Hooks.Sometimes("subscription: events from memory")
		h.ev, h.encodings = &f.Recent.Event, &f.Recent.Encodings
		h.crc = f.Recent.CRC
		fate, err := f.Position.Segment.Fate(h.ev, f.Position.Offset)
		committed := f.Position.Segment.CommitTime(f.Position.Offset, h.ev.CommitTime)
		if fate > h.ev.Fate || committed != h.ev.CommitTime {
			h.event = *h.ev
			h.ev, h.encodings = &h.event, nil
			h.ev.CommitTime = committed
			h.ev.Meet(fate)
		}
		return f.Recent.Rank, err
	}
	from := &h.Cursor
	frame := deletion.MarkOf(f.Position.Place(0))
	err := segment.ErrLarge
	if frame != h.large {
		m.plan(c, h)
		err = from.Event(f.Position, &h.event)
	}
	if err == segment.ErrLarge {
		m.env.Hooks.Sometimes("subscription: large frame ranked")
		h.large, h.planned = frame, nil
		if !whole && c.beginsNext(&h.Cursor) {
			return h.Rank(), nil
		}
		from = &m.r.cursor
		err = m.readLarge(f.Position, &h.event)
	}
	if err != nil {
		return 0, err
	}
	h.ev, h.encodings = &h.event, nil
	h.crc = from.CRC()
	return from.Rank(), nil
}

// beginsNext reports whether the head that a cursor has read without a checksum is that of the next event's frame. A
// read that returns a later frame would let other buckets overtake the event.
func (c *bucketCursor) beginsNext(read *segment.Cursor) bool {
	f := &c.fetch.Events[c.delivered]
	p, first := read.Begins()
	return c.isNext(f.Source, f.Skipped, p, first+event.Sequence(f.Position.Item))
}

// isNext reports whether the event with a partition and a sequence can be the next one of a cursor's source,
// after some are skipped.
func (c *bucketCursor) isNext(source int32, skipped uint64, p event.PartitionID, sequence event.Sequence) bool {
	n := c.source(source)
	src := &c.sub.Sources[n]
	return p == src.Partition && (src.Stream != nil || uint64(sequence) == c.sub.Next[n]+skipped)
}

// plan tells a reader which events come next, so that it reads neighbours together.
func (m *merge) plan(c *bucketCursor, h *reader) {
	if h.planned == c.fetch && c.delivered < h.planEnd {
		return
	}
	m.env.Hooks.Sometimes("subscription: events from the log")
	events := c.fetch.Events[c.delivered:]
	most := max(pieceMax/len(m.sub.cursors), plannedMin)
	if p := m.sub.page; p != nil { // what is read beyond the page is read in vain
		most = min(most, max(p.Room()/len(m.sub.cursors)+2, 2*len(h.plan)))
	}
	events = events[:min(len(events), most)]
	clear(h.plan)
	h.plan = h.plan[:0]
	h.planned = c.fetch
	h.planEnd = c.delivered + int32(len(events))
	for i := range events {
		if events[i].Recent == nil {
			h.plan = append(h.plan, events[i].Position)
		}
	}
	h.Plan(h.plan)
}

// prefetch asks the disk for the next events of several buckets at once, after h has found those of its bucket cold.
func (m *merge) prefetch(h *reader, cursors []*bucketCursor) {
	var others []*segment.Cursor
	for _, c := range cursors {
		if !c.ranked && c.remaining() > 0 {
			other := m.readerOf(c)
			m.plan(c, other)
			others = append(others, &other.Cursor)
		}
	}
	h.PrefetchFor(others)
}

// readLarge reads an event through the cursor of the session, unless the sink has no room for it.
func (m *merge) readLarge(pos segment.Position, ev *event.Event) error {
	if m.sub.Sink.Room() == 0 {
		return segment.ErrNoRoom
	}
	cursor := &m.r.cursor
	if !m.readLargeFrame {
		m.r.beginReading()
		cursor.Plan(nil)
		m.readLargeFrame = true
	}
	if m.sub.filter == nil { // else nobody knows whether the sink gets the event
		cursor.Sink, _ = m.sub.Sink.(segment.Sink)
	}
	err := cursor.Event(pos, ev)
	cursor.Sink = nil
	return err
}

// readerOf returns the reader of a cursor.
func (m *merge) readerOf(c *bucketCursor) *reader {
	if m.readers == nil {
		m.readers = m.r.o.Readers.borrow()
	}
	h := m.readers.at(c.bucket)
	if h.of != c {
		h.reset()
		h.of = c
		h.BeforeLarge = m.env.BeforeLarge
		h.Turn, h.Siblings = m.env.Turn, len(m.sub.cursors)-1
		h.Span = spanOf(len(m.sub.cursors))
		if m.env.Hooks.Buggify("subscription/small-span") {
			h.Span = 256
		}
	}
	return h
}

// reset lets go of all that a reader refers to, except its buffers.
func (h *reader) reset() {
	if h.of == nil {
		return
	}
	h.Plan(nil)
	clear(h.plan)
	h.BeforeLarge, h.Turn = nil, nil
	*h = reader{Cursor: h.Cursor, plan: h.plan[:0]}
}

// giveBack ends a merge. No frame stays in the memory of its session.
func (m *merge) giveBack() {
	if m.readers != nil {
		m.r.o.Readers.giveBack(m.readers)
	}
	if m.readLargeFrame {
		m.r.endReading()
	}
}
