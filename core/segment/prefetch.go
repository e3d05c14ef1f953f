package segment

import (
	"cmp"

	"sierradb/vfs"
)

// How a Cursor asks the disk for many planned frames at once. Nothing here reports an error, or trusts the bytes that
// it reads: the reads that follow do both.

// fileRange is the bytes of a segment that one read fetches.
type fileRange struct {
	segment  *Reader
	from, to int64

	cursor *Cursor // that plans to read the last frame which begins in the range; nil: none does
	last   int     // the index of that frame in the cursor's plan
}

// rangesAhead returns what the disk is asked for together: a cold read, and the next planned frames that the disk was
// not asked for yet. It returns nil if all of that is one run, which is left to the read-ahead of the system.
func (c *Cursor) rangesAhead(off int64, size int) []fileRange {
	if c.prefetched-c.next > vfs.PrefetchMax/2 {
		return nil
	}
	ranges := []fileRange{{segment: c.reader, from: off, to: off + int64(size)}}
	ranges = c.appendRanges(ranges, vfs.PrefetchMax-max(c.prefetched-c.next, 0))
	if len(ranges) == 1 {
		return nil
	}
	return ranges
}

// PrefetchFor asks the disk for the first planned frames of other cursors of the same reader, which would otherwise
// wait one after another.
func (c *Cursor) PrefetchFor(others []*Cursor) {
	var ranges []fileRange
	for _, other := range others {
		ranges = append(ranges, other.appendRanges(nil, max(2*vfs.PrefetchMax/len(others), 1))...)
	}
	if len(ranges) > 0 {
		c.wait(len(ranges), func() { prefetch(ranges) })
	}
}

// appendRanges adds the next planned frames that the disk was not asked for, until there are so many ranges.
func (c *Cursor) appendRanges(ranges []fileRange, most int) []fileRange {
	for c.prefetched = max(c.prefetched, c.next); c.prefetched < len(c.plan) && len(ranges) < most; c.prefetched++ {
		p := c.plan[c.prefetched]
		if p.Segment.file.Load() == nil {
			continue
		}
		p.Segment.noteRead(true)
		if len(ranges) == 0 || !ranges[len(ranges)-1].isNear(p) {
			ranges = append(ranges, fileRange{segment: p.Segment, from: p.Offset})
		}
		r := &ranges[len(ranges)-1]
		r.from, r.to = min(r.from, p.Offset), max(r.to, p.Offset+c.likelyAt(p.Segment, p.Offset))
		if r.cursor == nil || p.Offset > c.plan[r.last].Offset {
			r.cursor, r.last = c, c.prefetched
		}
		if r.to-r.from > Lookahead {
			break
		}
	}
	return ranges
}

func (r *fileRange) isNear(p Position) bool {
	return p.Segment == r.segment && p.Offset >= r.from-gapMax && p.Offset <= r.to+gapMax
}

// prefetch asks the disk for ranges in three rounds, each of which depends on the one before: for what their files need
// to find them, for the ranges, and for the rest of their last frames.
func prefetch(ranges []fileRange) {
	for _, r := range ranges {
		vfs.Prepare(*r.segment.file.Load(), r.from)
	}
	for _, r := range ranges {
		vfs.Prefetch(*r.segment.file.Load(), r.from, int(r.to-r.from))
	}
	head := make([]byte, FrameHead)
	longFrames := 0
	for i, r := range ranges {
		// The head of a packed frame costs the decompression of a block, which is in vain if frames are short.
		if r.cursor == nil || i > 0 && longFrames == 0 && isPacked(*r.segment.file.Load()) {
			continue
		}
		if from, to := r.rest(head); from < to {
			longFrames++
			vfs.Prefetch(*r.segment.file.Load(), from, int(min(to-from, Lookahead)))
		}
	}
}

// rest waits for the head of the range's last frame, and returns what its cursor will read beyond the range.
func (r *fileRange) rest(head []byte) (from, to int64) {
	pos := r.cursor.plan[r.last]
	n, _ := r.segment.read(head, pos.Offset)
	id := r.segment.frameID(pos.Offset, head[:n])
	if o, _ := r.cursor.outlineFor(pos, r.last, id); o != nil {
		this, next := o.blockOf(pos.Item)
		body := pos.Offset + FrameHead
		return max(r.to, body+int64(this.start)), body + int64(next.start)
	}
	return r.to, pos.Offset + id.size
}

// likelyAt returns how many bytes are read of a frame of unknown size: up to the end of the page in which it probably
// ends. Each further page may have to come from the disk, and then takes room in the cache. In a cached segment,
// the first byte of a further page saves its next reader a system call.
func (c *Cursor) likelyAt(r *Reader, off int64) int64 {
	end := (off + cmp.Or(c.frameSize, cachedGap) + cachedSlack + firstRead - 1) &^ (firstRead - 1)
	if !r.wasCold() {
		end++
	}
	return min(end-off, r.firstReadAt(off))
}
