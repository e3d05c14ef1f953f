package bucket

import (
	"sierradb/core/deletion"
	"sierradb/core/segment"
)

// Packing compresses the older segments that were never compacted. It rewrites a segment as compaction does, and so
// also removes the content that is deleted by then. No client waits for packing. Therefore packing may not use the
// reserve, only one bucket of a store packs at a time, and a failure does not count as a failed compaction.

// NextPacking returns the work of packing a segment, or nil if none is due or other work is under way. Call it only
// when NextWork has returned nil. The caller ends the work as it ends that of NextWork.
func (b *Bucket) NextPacking() deletion.Work {
	d := &b.deletions
	older := len(b.segs) - b.opts.PlainSegments
	if b.opts.PlainSegments == 0 || older <= 0 || b.Format() < segment.Format6 || !b.mayWork() || b.frozen != nil ||
		len(b.CorruptRanges()) > 0 {
		return nil
	}
	// The search begins after the segment that was tried last, so that a segment which keeps failing starves no other.
	mayPack := func(first int, t tally) bool {
		return t.plain > t.plainIndebted || t.plain > 0 && !b.awaitsArchive(first)
	}
	turn := b.packingTurn % older
	i := b.findSegment(turn, older, mayPack, b.isReplaceable)
	if i < 0 {
		i = b.findSegment(0, turn, mayPack, b.isReplaceable)
	}
	if i < 0 || !b.opts.Reserve.BeginPacking(b.segs[i].end) {
		return nil
	}
	b.packingTurn = i + 1
	w := b.newRewrite(b.segs[i])
	w.needed = true
	w.purpose = deletion.ForPacking
	d.work = w
	return w
}

// endPacking lets other buckets pack, if w was packing.
func (b *Bucket) endPacking(w deletion.Work) {
	if deletion.PurposeOf(w) == deletion.ForPacking {
		b.opts.Reserve.EndPacking()
	}
}

// raiseForFiles raises the store to the format that the packed segments need. store.state may be older than these
// segments, if that file has lost a write or was put back by hand.
func (b *Bucket) raiseForFiles() error {
	var format segment.StoreFormat
	for _, s := range b.segs {
		format = max(format, segment.FormatOfFile(s.fileInUse()))
	}
	if b.opts.ReadOnly || b.frozen != nil {
		return nil
	}
	return b.raiseFormat(format)
}
