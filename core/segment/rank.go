package segment

import (
	"bytes"
	"errors"
	"math"

	"sierradb/core/event"
)

// A Rank says where a transaction belongs when the logs of several buckets are merged: the lowest comes first. It is
// the tick of the transaction. A transaction without a tick has a negative rank, which ascends with its time.
type Rank int64

// RankAt returns the rank of a transaction that has no tick, from its time in milliseconds.
func RankAt(millis int64) Rank { return Rank(min(millis, event.TimestampMax) - event.TimestampMax - 1) }

// HasTick reports whether the rank is a tick.
func (r Rank) HasTick() bool { return r > 0 }

// Rank returns the rank of the transaction. Its time is its commit time, or else the timestamp of its first event,
// which a tombstone does not have. So the first bytes of a body decide its rank, however large it is.
func (b *Body) Rank() Rank { return b.rank }

// findRank sets the rank of a body of which the head is decoded. The data may end anywhere behind the head.
func (b *Body) findRank() {
	if b.Tick > 0 {
		b.rank = Rank(b.Tick)
		return
	}
	b.rank = RankAt(b.Stored)
	start := b.eventsStart
	if !b.single {
		_, start = uvarint(b.data, start)
	}
	if b.Stored > 0 || start < 0 {
		return
	}
	const timestamp, version = 16, 22 // offsets in an event
	if _, lengths := uvarint(b.data, start+version); lengths > 0 && lengths+1 < len(b.data) && b.data[lengths+1] > 0 {
		b.rank = RankAt(int64(get48(b.data[start+timestamp:])))
	}
}

// rankBytes is how many bytes of a frame say its rank, at most.
const rankBytes = FrameHead + 128

// ErrLarge says that an event was not read, since its frame exceeds Cursor.Span.
var ErrLarge = errors.New("the frame is larger than the cursor's span")

// Rank returns the rank of the transaction that held the last event. After [ErrLarge] it returns the rank that the
// beginning of that frame shows, for which no checksum vouches.
func (c *Cursor) Rank() Rank { return c.body.rank }

// Begins returns the partition and the first sequence of that transaction.
func (c *Cursor) Begins() (event.PartitionID, event.Sequence) { return c.body.Partition, c.body.First }

// Preview is what the beginning of a large frame says about one of its events. No checksum has verified it.
type Preview struct {
	Place     event.Place
	Partition event.PartitionID
	Sequence  event.Sequence
	Rank      Rank
}

// Preview returns the preview of the event at pos. It returns nil unless the frame is larger than size bytes and its
// beginning can be read.
func (c *Cursor) Preview(pos Position, size int64) *Preview {
	defer func(span int64) { c.Span = span }(c.Span)
	var ev event.Event
	c.Span = size
	if c.Event(pos, &ev) != ErrLarge {
		return nil
	}
	return &Preview{pos.Place(0), c.body.Partition, c.body.First + event.Sequence(pos.Item), c.body.rank}
}

// rankOnly returns [ErrLarge] for the frame at pos, which begins with b, and notes its rank. If the beginning is
// malformed, or a second read returns another one, it returns nil: reading all of the frame finds out why.
func (c *Cursor) rankOnly(pos Position, b []byte) error {
	if pos.Segment.file.Load() != nil {
		again := make([]byte, rankBytes)
		n, err := pos.Segment.read(again, pos.Offset)
		if err != nil || !bytes.HasPrefix(again[:n], b[:min(len(b), n)]) {
			return err
		}
		b = again[:n]
	}
	var head Body
	if err := head.decodeHead(math.MaxUint64, b[min(FrameHead, len(b)):]); err == nil {
		head.findRank()
		c.body = Body{rank: head.rank, Partition: head.Partition, First: head.First}
		return ErrLarge
	}
	return nil
}
