package bucket

import (
	"github.com/google/uuid"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// How a bucket finds applied events.

// UseAttempt lets lookups read through an attempt, until it is called with nil. Nothing may change the bucket
// meanwhile.
func (b *Bucket) UseAttempt(a *vfs.Attempt) {
	b.attempt = a
	b.index.UseAttempt(a)
}

// NextSequence returns the sequence of the next event of p, counting applied entries only.
func (b *Bucket) NextSequence(p event.PartitionID) event.Sequence { return b.index.NextSequence(p) }

// NextVersion returns the version of the next event of a stream, counting applied entries
// only. With an error it is the lowest that is possible: later events may be lost in a corrupt range.
// key.ID is not kept.
func (b *Bucket) NextVersion(p event.PartitionID, key event.StreamKey) (event.Version, error) {
	return b.index.NextVersion(p, key)
}

// Find returns the position of the event with an id. It looks in partition p or, if any is
// set, in all partitions of the bucket; if several have the id, the lowest partition wins. An
// error says that the event is not found and may be lost in a corrupt range.
func (b *Bucket) Find(id uuid.UUID, p event.PartitionID, any bool) (segment.Position, bool, error) {
	at, ok, err := b.index.Find(id, p, any)
	if !ok {
		return segment.Position{}, false, err
	}
	return b.position(at), true, nil
}

// StreamPositions appends to dst the positions of the events of a stream with versions from to
// to: at most limit, in ascending order or, if reverse is set, in descending order. They end
// before the first event that is lost in a corrupt range, and the error names that.
func (b *Bucket) StreamPositions(
	dst []segment.Position, p event.PartitionID, key event.StreamKey, from, to uint64, limit int, reverse bool,
) (_ []segment.Position, err error) {
	b.locations, err = b.index.Stream(b.locations[:0], p, key, from, to, limit, reverse)
	return b.positions(dst), err
}

// PartitionPositions is StreamPositions for the sequences of a partition.
func (b *Bucket) PartitionPositions(
	dst []segment.Position, p event.PartitionID, from, to uint64, limit int, reverse bool,
) (_ []segment.Position, err error) {
	b.locations, err = b.index.Partition(b.locations[:0], p, from, to, limit, reverse)
	return b.positions(dst), err
}

// DuePositions appends to dst the positions of the next events by due time: see [index.Index.Due].
func (b *Bucket) DuePositions(
	dst []segment.Position, s index.DueSearch,
) (_ []segment.Position, r index.DueResult, err error) {
	b.locations, r, err = b.index.Due(b.locations[:0], s)
	return b.positions(dst), r, err
}

// LookAhead keeps the lookups of the leader's appends within the budget of a turn: see [index.Index.LookAhead].
func (b *Bucket) LookAhead(t *event.Transaction, beginsTurn bool) bool {
	return b.index.LookAhead(t, beginsTurn)
}

// Candidates appends to dst the sequences of a partition whose events a filter may want: see [index.Index.Candidates].
func (b *Bucket) Candidates(
	dst []uint64, p event.PartitionID, f *event.Filter, from uint64, limit int, lookups *int,
) (_ []uint64, next uint64, err error) {
	return b.index.Candidates(dst, p, f, from, limit, lookups)
}

// CandidatesBefore is Candidates in descending order: see [index.Index.CandidatesBefore].
func (b *Bucket) CandidatesBefore(
	dst []uint64, p event.PartitionID, f *event.Filter, from, before uint64, limit int, lookups *int,
) (_ []uint64, lowest uint64, err error) {
	return b.index.CandidatesBefore(dst, p, f, from, before, limit, lookups)
}

// NeedTerms says whether a search was long because an index file lacks its terms: see [index.Index.NeedTerms].
func (b *Bucket) NeedTerms(p event.PartitionID, from, before uint64) bool {
	return b.index.NeedTerms(p, from, before)
}

// SortStreams makes the list of streams ready for Streams, in steps of n streams. It returns true once that is done.
func (b *Bucket) SortStreams(n int) bool { return b.index.SortStreams(n) }

// Streams appends to dst at most limit streams that come after the stream after and whose ids begin with prefix, in the
// order of ids and then keys, with their last versions. It leaves out most streams that have no event left. SortStreams
// must have returned true, with nothing applied since.
func (b *Bucket) Streams(
	dst []event.StreamEnd, prefix string, after event.StreamKey, limit int,
) ([]event.StreamEnd, error) {
	if b.moment.Deletions != nil && b.moment.End != deletion.MarkOf(b.End()) {
		return b.streamsAtMoment(dst, prefix, after, limit)
	}
	return b.index.KeptStreams(dst, prefix, after, limit, b.gone())
}

// PositionOf returns the position of the first event of entry i, an applied transaction.
func (b *Bucket) PositionOf(i uint64) segment.Position {
	s := b.segs[b.segmentOf(i)]
	return segment.Position{Segment: s.reader(), Offset: s.offset(i)}
}

func (b *Bucket) positions(dst []segment.Position) []segment.Position {
	for _, p := range b.locations {
		dst = append(dst, b.position(p))
	}
	return dst
}

func (b *Bucket) position(p index.Location) segment.Position {
	return segment.Position{Segment: b.segs[p.Segment].reader(), Offset: p.Offset, Item: p.Item}
}

// Transaction reads the entry that the event at pos belongs to, and decodes it, without what is
// deleted. The caller owns the body and its memory.
func (b *Bucket) Transaction(pos segment.Position) (segment.Stored, error) {
	e, frame, err := pos.Segment.ReadFrame(pos.Offset, nil)
	if err != nil {
		return segment.Stored{}, err
	}
	var unjudged error
	if state := b.deletions.state; state.Any() {
		e, _, unjudged = segment.Compact(&segment.Frame{Entry: e}, pos.Place(0), state, b.keys)
	}
	body, err := segment.DecodeBody(e.Index, e.Data)
	if err == nil && unjudged != nil {
		return segment.Stored{}, unjudged
	}
	if err != nil {
		return segment.Stored{}, &event.CorruptionError{File: pos.Segment.Name(), Offset: pos.Offset, Reason: err.Error()}
	}
	pos.Item = uint16(body.Count - 1)
	return segment.Stored{Body: body, Term: e.Term, Behind: pos.Place(segment.FrameCRC(frame))}, nil
}
