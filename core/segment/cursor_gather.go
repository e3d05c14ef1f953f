package segment

import (
	"cmp"

	"sierradb/vfs"
)

// A Cursor copies up to 32 small frames from the page cache at once, under one lock, so that their misses in the
// processor's cache overlap. It discards the copies whenever it discards its plan, so no copy can become outdated. If
// the kernel has evicted the mapped pages, the Cursor notices that only after up to 32 page faults.
//
// A reader could also walk through the log from frame to frame, without the index. But such a walk verifies the frames
// that a filter leaves out, so it is faster only for a reader that wants more than about a third of all events. It
// would also be a second way to read, which repeats the rules of order, and can't serve a bucket on another node.

const (
	// gatherBytes is the size of the buffer for gathered frames, which a session may keep.
	gatherBytes = 16 << 10
	// smallFrame is the size of the largest frame that is gathered, or decoded in one pass.
	smallFrame = 4 << 10
)

// gathered is frames of one segment that are copied and not verified yet. They lie in the memory of Cursor.buf, which
// is empty meanwhile. So whatever reads into that memory drops them first.
type gathered struct {
	offsets []int64 // of the frames that were asked for
	taken   int     // how many of them the Cursor has used
	frames  []byte  // the others, as far as they were copied
}

func (g *gathered) drop() {
	g.offsets = g.offsets[:0]
	g.taken = 0
	g.frames = nil
}

// takeGathered returns the whole frame at pos if it is the next gathered one, and else nil.
func (c *Cursor) takeGathered(pos Position) []byte {
	g := &c.gathered
	if len(g.frames) == 0 || g.taken == len(g.offsets) || g.offsets[g.taken] != pos.Offset || c.reader != pos.Segment {
		return nil
	}
	size, err := frameSizeAt(g.frames, smallFrame)
	if err != nil || size > int64(len(g.frames)) { // an ordinary read finds out whether the file has that length, too
		g.drop()
		return nil
	}
	b := g.frames[:size]
	g.frames = g.frames[size:]
	g.taken++
	return b
}

// gather copies the frame at pos and the next planned ones, as far as they are small and cached.
func (c *Cursor) gather(pos Position) {
	g := &c.gathered
	g.drop()
	plan := c.plan[c.next:]
	if len(plan) < 2 || plan[0] != pos || c.frameSize > smallFrame || pos.Segment.wasCold() {
		return
	}
	room := min(cmp.Or(c.Span, gatherBytes), gatherBytes)
	most := min(int(room/max(c.frameSize, FrameMin))+1, vfs.GatherMax)
	for i := 0; i < len(plan) && len(g.offsets) < most && plan[i].Segment == pos.Segment; i++ {
		if i == 0 || plan[i].Offset != plan[i-1].Offset {
			g.offsets = append(g.offsets, plan[i].Offset)
		}
	}
	if int64(cap(c.buf)) < room {
		c.buf = make([]byte, room)
	}
	c.reader, c.buf = pos.Segment, c.buf[:0]
	if n := vfs.Gather(*pos.Segment.file.Load(), c.buf[:room], g.offsets, smallFrame); n > 0 {
		c.useTurn(n)
		g.frames = c.buf[:n]
	}
}
