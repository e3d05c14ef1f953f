package segment

import (
	"errors"

	"sierradb/core/event"
	"sierradb/vfs"
)

// A frame is cold if it is not in the page cache. A Cursor that meets one gives up its turn to read, so that it holds
// up no other session, and asks the disk for its next frames at once (prefetch.go). It keeps its buffers meanwhile. So
// once such buffers take too much memory, further readers keep their turns while they wait.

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
	c.hasWaited = true
	c.wait(max(len(ahead), 1), func() {
		prefetch(ahead)
		n, err = reader.read(p, off)
	})
	return n, err
}

// HasWaited reports whether a read of the present plan has waited for the disk.
func (c *Cursor) HasWaited() bool { return c.hasWaited }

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
	c.wait(1, func() { fate, err = pos.Segment.Fate(ev, pos.Offset) })
	return fate, err
}

// IsOnlyTrimmed says whether an event that was read at pos is trimmed, and was never erased. Of the frames of another
// node it can't know that, and returns false.
func (c *Cursor) IsOnlyTrimmed(pos Position, ev *event.Event) (bool, error) {
	judge, knowsErasures := pos.Segment.Judge.(interface {
		TryIsErased(*vfs.Attempt, *event.Event, event.Place) (bool, error)
	})
	if ev.Fate != event.Trimmed || !knowsErasures {
		return false, nil
	}
	isErased, err := judge.TryIsErased(&c.judging, ev, pos.Place(0))
	if c.judging.Misses() > 0 {
		c.judging = vfs.Attempt{}
		c.wait(1, func() { isErased, err = judge.TryIsErased(nil, ev, pos.Place(0)) })
	}
	return !isErased && err == nil, err
}

// wait calls read, which asks the disk for so many reads at once.
func (c *Cursor) wait(reads int, read func()) {
	if c.Turn == nil {
		read()
		return
	}
	c.Turn.Wait(c.held(), reads, read)
}
