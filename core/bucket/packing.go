package bucket

import "sierradb/internal/base/job"

// Packing compresses the older segments that were never compacted. It rewrites a segment as compaction does, and so
// also removes the content that is deleted by then. No client waits for packing. Therefore packing may not use the
// reserve, only one bucket of a store packs at a time, and a failure does not count as a failed compaction.

func (c *compactor) NextPacking() *job.Job {
	b := c.b
	older := len(b.segs) - b.opts.PlainSegments
	if b.opts.PlainSegments == 0 || older <= 0 || !c.mayWork() || b.frozen != nil || len(b.CorruptRanges()) > 0 {
		return nil
	}
	// The search begins after the segment that was tried last, so that a segment which keeps failing starves no other.
	mayPack := func(first int, t tally) bool {
		return t.plain > t.plainIndebted || t.plain > 0 && !c.awaitsArchive(first)
	}
	turn := c.packingTurn % older
	i := b.findSegment(turn, older, mayPack, c.isReplaceable)
	if i < 0 {
		i = b.findSegment(0, turn, mayPack, c.isReplaceable)
	}
	if i < 0 || !c.reserve.BeginPacking(b.segs[i].end) {
		return nil
	}
	c.packingTurn = i + 1
	c.running = c.newRewrite(b.segs[i], job.Packing)
	return c.running
}
