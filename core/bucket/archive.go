package bucket

import (
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// What the archive needs of a bucket.

// PlaceOf returns where the frame of an applied entry is, with its crc.
func (b *Bucket) PlaceOf(index uint64) (event.Place, error) {
	if index == b.applied && b.corruptRangeAt(index) == nil {
		return b.End(), nil
	}
	_, at, err := b.entry(index)
	return at, err
}

// Extent returns where the applied frames from an entry on are, as far as they stand in the same segment.
func (b *Bucket) Extent(first uint64) (segment.Extent, error) {
	if cr := b.corruptRangeAt(first); cr != nil {
		return segment.Extent{}, cr.Corruption()
	}
	s, off, err := b.locate(first)
	if err != nil {
		return segment.Extent{}, err
	}
	if s.isAssumed { // Debt must describe the file that the frames come from
		s.keep()
		if err := b.takeOpened(s); err != nil {
			return segment.Extent{}, err
		}
	}
	last := b.applied
	if next := int(s.number); next < len(b.segs) {
		last = min(last, b.segs[next].base-1)
	}
	return segment.Extent{Reader: s.reader(), Offset: off, Bytes: s.end - off, Last: last}, nil
}

// Debt returns the last record that concerns a segment, and up to where the segment's file shows all deletions. start
// is the offset of its first frame.
func (b *Bucket) Debt(number uint64) (last, shown deletion.Mark, start int64) {
	if number > uint64(len(b.segs)) {
		return 0, 0, 0
	}
	var o debt
	if number <= uint64(len(b.deletions.debts)) {
		o = b.deletions.debts[number-1]
	}
	switch {
	case !b.IsWhole(): // records may be lost
	case o.first > 0:
		shown = o.first - 1
	default:
		shown = deletion.MarkOf(b.End())
	}
	return o.last, shown, b.segs[number-1].start
}

// LastErasure returns the last erasure that concerns a segment. It may come behind the last record of [Bucket.Debt], if
// its events were trimmed before.
func (b *Bucket) LastErasure(number uint64) deletion.Mark {
	if number > uint64(len(b.deletions.debts)) {
		return 0
	}
	return b.deletions.debts[number-1].erased
}

// Archival returns what the records say about the archive.
func (b *Bucket) Archival() deletion.Archival { return b.deletions.state.Archival() }

// Records returns the positions of the first records behind a mark, at most limit.
func (b *Bucket) Records(behind deletion.Mark, limit int) ([]segment.Position, error) {
	own, count := event.PartitionID(b.opts.Partitions), event.Version(b.deletions.records)
	first, err := b.firstBehind(own, deletion.Stream, 0, count, behind)
	if err != nil || first == count {
		return nil, err
	}
	return b.StreamPositions(nil, own, deletion.Stream, uint64(first), uint64(count)-1, limit, false)
}
