package segment

import (
	"cmp"
	"errors"

	"sierradb/core/event"
	"sierradb/vfs"
)

// How a Cursor reads frames that are not in the page cache.

// read fills p from the present segment, as far as the file goes.
func (c *Cursor) read(p []byte, off int64) (int, error) {
	if c.Attempt != nil {
		return c.tryRead(p, off)
	}
	c.useTurn(len(p))
	n, err := c.reader.readBy(vfs.ReadNow, p, off)
	isCold := err != nil && errors.Is(err, vfs.ErrCold)
	c.reader.noteRead(isCold)
	if isCold {
		return c.readCold(p, off)
	}
	return n, err
}

// tryRead is read through the attempt, which is also told of the frames that follow a cold one.
func (c *Cursor) tryRead(p []byte, off int64) (int, error) {
	n, err := c.reader.readBy(c.Attempt.ReadAt, p, off)
	c.reader.noteRead(c.Attempt.Misses() > 0)
	if c.Attempt.Misses() > 0 {
		for _, r := range c.rangesAhead(off, len(p)) {
			c.Attempt.Want(*r.segment.file.Load(), r.from, int(r.to-r.from))
		}
	}
	return n, err
}

// readCached is read if that takes no system call. It reports whether it has filled p.
func (c *Cursor) readCached(p []byte, off int64) bool {
	if !c.reader.readCached(p, off) {
		return false
	}
	c.useTurn(len(p))
	return true
}

func (c *Cursor) useTurn(size int) {
	if c.Turn != nil {
		c.Turn.Use(size, c.held())
	}
}

// held estimates the bytes that the buffers of the Cursor and its siblings take.
func (c *Cursor) held() int { return cap(c.buf) * (1 + c.Siblings) }

// readCold waits for the disk, without the turn.
func (c *Cursor) readCold(p []byte, off int64) (n int, err error) {
	reader, ahead := c.reader, c.rangesAhead(off, len(p))
	c.wait(func() {
		for _, r := range ahead {
			vfs.Prefetch(*r.segment.file.Load(), r.from, int(r.to-r.from))
		}
		n, err = reader.read(p, off)
	})
	return n, err
}

// fate is [Reader.Fate], but gives up the turn if a table of deletions is cold.
func (c *Cursor) fate(pos Position, ev *event.Event) (event.Fate, error) {
	judge, canTry := pos.Segment.Judge.(interface {
		TryFate(*vfs.Attempt, *event.Event, event.Place) (event.Fate, error)
	})
	if !canTry {
		return pos.Segment.Fate(ev, pos.Offset)
	}
	fate, err := judge.TryFate(&c.judging, ev, event.Place{Segment: pos.Segment.number, Offset: pos.Offset})
	if c.judging.Misses() > 0 {
		c.judging = vfs.Attempt{}
		return c.coldFate(pos, ev)
	}
	return max(ev.Fate, fate), err
}

func (c *Cursor) coldFate(pos Position, ev *event.Event) (fate event.Fate, err error) {
	c.wait(func() { fate, err = pos.Segment.Fate(ev, pos.Offset) })
	return fate, err
}

func (c *Cursor) wait(read func()) {
	if c.Turn == nil {
		read()
		return
	}
	c.Turn.Wait(c.held(), read)
}

// fileRange is the bytes of a segment that one read fetches.
type fileRange struct {
	segment  *Reader
	from, to int64
}

// rangesAhead returns what the disk is asked for together: a cold read, and the next planned frames that the disk was
// not asked for yet. It returns nil if all of that is one run, which is left to the read-ahead of the system.
func (c *Cursor) rangesAhead(off int64, size int) []fileRange {
	if c.prefetched-c.next > vfs.PrefetchMax/2 {
		return nil
	}
	c.prefetched = max(c.prefetched, c.next)
	room := vfs.PrefetchMax - (c.prefetched - c.next)
	ranges := []fileRange{{c.reader, off, off + int64(size)}}
	for ; c.prefetched < len(c.plan) && len(ranges) < room; c.prefetched++ {
		p, last := c.plan[c.prefetched], &ranges[len(ranges)-1]
		if p.Segment.file.Load() == nil {
			continue
		}
		p.Segment.noteRead(true)
		end := p.Offset + c.likelyAt(p.Segment, p.Offset)
		if p.Segment != last.segment || p.Offset < last.from-gapMax || p.Offset > last.to+gapMax {
			ranges = append(ranges, fileRange{p.Segment, p.Offset, end})
			continue
		}
		last.from, last.to = min(last.from, p.Offset), max(last.to, end)
		if last.to-last.from > Lookahead {
			break
		}
	}
	if len(ranges) == 1 {
		return nil
	}
	return ranges
}

// likelyAt returns how many bytes are read of a frame of unknown size: up to the end of the page in which it probably
// ends. Each further page may have to come from the disk, and then takes room in the cache. In a cached segment,
// a further page saves its next reader a system call.
func (c *Cursor) likelyAt(r *Reader, off int64) int64 {
	if !r.wasCold() {
		return r.firstReadAt(off)
	}
	end := (off + cmp.Or(c.frameSize, cachedGap) + cachedSlack + firstRead - 1) &^ (firstRead - 1)
	return min(end-off, r.firstReadAt(off))
}
