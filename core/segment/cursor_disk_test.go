package segment

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/vfs"
)

// costs are what a reader has asked of the disk, of its turn and of its memory.
type costs struct {
	reads, copies, gathers, prefetches, larges, asks tally // with their bytes
	waits                                            tally // with the reads that they announce
	uses                                             tally // with their bytes
	prepares, pages                                  int   // pages have come from the disk
	held                                             int   // at most
}

type tally struct{ calls, sum int }

func (t *tally) add(n int) { t.calls, t.sum = t.calls+1, t.sum+n }

// pagedDisk has a page cache. It is also the turn and the sink of its reader.
type pagedDisk struct {
	costs
	isCold   bool // a page is cached only once it was read
	isMapped bool // cached pages can be copied without a system call
	isPacked bool
	failing  int // the read with this number fails, counted from the next one
	garbling int // likewise, this read returns zeros
	room     int // of the sink; 0: any

	isWaiting bool
	stalls    int // reads that have waited for the disk without giving up the turn
}

func (d *pagedDisk) Use(size, held int) {
	d.uses.add(size)
	d.held = max(d.held, held)
}

func (d *pagedDisk) Wait(held, reads int, read func()) {
	d.waits.add(reads)
	d.held = max(d.held, held)
	d.isWaiting = true
	read()
	d.isWaiting = false
}

func (d *pagedDisk) Expects(bytes int) bool {
	d.asks.add(bytes)
	return d.room == 0 || bytes <= d.room
}

func (d *pagedDisk) cursor() *Cursor {
	return &Cursor{Turn: d, Sink: d, Siblings: 2, BeforeLarge: func(size int64) { d.larges.add(int(size)) }}
}

type pagedFile struct {
	vfs.File // nil: a reader needs no other method
	disk     *pagedDisk
	content  []byte
	cached   map[int64]bool
}

// lacks reports whether some pages of a range are not cached. With load, they are cached afterwards.
func (f *pagedFile) lacks(off int64, size int, load bool) (lacks bool) {
	end := min(off+int64(size), int64(len(f.content)))
	for page := off / firstRead; page*firstRead < end && f.disk.isCold; page++ {
		lacks = lacks || !f.cached[page]
		if load && !f.cached[page] {
			f.cached[page] = true
			f.disk.pages++
		}
	}
	return lacks
}

func (f *pagedFile) Size() (int64, error) { return int64(len(f.content)), nil }
func (f *pagedFile) IsPacked() bool       { return f.disk.isPacked }
func (f *pagedFile) Prepare(int64)        { f.disk.prepares++ }

func (f *pagedFile) Prefetch(off int64, size int) {
	f.disk.prefetches.add(size)
	f.lacks(off, size, true)
}

func (f *pagedFile) ReadAt(p []byte, off int64) (int, error) {
	d := f.disk
	d.reads.add(len(p))
	if f.lacks(off, len(p), true) && !d.isWaiting {
		d.stalls++
	}
	d.failing--
	d.garbling--
	if d.garbling == 0 {
		clear(p)
		return len(p), nil
	}
	if d.failing == 0 {
		clear(p)
		return len(p) / 2, vfs.ErrIO
	}
	return bytes.NewReader(f.content).ReadAt(p, off)
}

func (f *pagedFile) ReadNow(p []byte, off int64) (int, error) {
	if f.lacks(off, len(p), false) {
		return 0, vfs.ErrCold
	}
	return f.ReadAt(p, off)
}

func (f *pagedFile) copyCached(p []byte, off int64) bool {
	return f.disk.isMapped && !f.lacks(off, len(p), false) && copy(p, f.content[off:]) == len(p)
}

func (f *pagedFile) ReadCached(p []byte, off int64) bool {
	isCopied := f.copyCached(p, off)
	if isCopied {
		f.disk.copies.add(len(p))
	}
	return isCopied
}

func (f *pagedFile) Gather(p []byte, offsets []int64, most int) (n int) {
	for _, off := range offsets {
		size, err := frameSizeAt(f.content[off:], int64(most))
		if err != nil || size > int64(len(p)-n) || !f.copyCached(p[n:][:size], off) {
			break
		}
		n += int(size)
	}
	f.disk.gathers.add(n)
	return n
}

// A shape is a frame with so many events. A frame of one event has exactly the size, and others have about that size.
type shape struct{ events, size int }

// shapedLog returns frames of some shapes, and the positions of their events, which lack the segment. Logs with other
// fillers have their frames at the same offsets. Every second frame has tags, and every third one lacks a tick.
func shapedLog(filler byte, shapes []shape) (log []byte, positions []Position) {
	prev := uint32(0)
	for i, s := range shapes {
		index, stream := uint64(i)+1, fmt.Sprint("stream-", i%3)
		txn := event.Transaction{Key: route.KeyOf(stream), Partition: 3}
		time := CommitTime{Stored: int64(index), Tick: int64(i % 3 * i)}
		var placed []event.Assigned
		for item := range s.events {
			ev := event.NewEvent{Stream: stream, Name: "E", Tags: []event.Tags{"", "\x03tag"}[i%2]}
			if s.events > 1 {
				ev.Payload = bytes.Repeat([]byte{filler + byte(item)}, s.size/s.events-40)
			}
			txn.Events = append(txn.Events, ev)
			placed = append(placed, event.Assigned{ID: uuid.UUID{filler, byte(i), byte(item)}, Timestamp: 5})
			positions = append(positions, Position{Offset: int64(len(log)), Item: uint16(item)})
		}
		first := event.Sequence(len(positions) - s.events)
		data := time.AppendBody(nil, &txn, first, placed, index, index-1)
		if s.events == 1 {
			data = append(data, bytes.Repeat([]byte{filler}, s.size-FrameHead-len(data))...)
		}
		log, prev = AppendFrame(log, logSeed, prev, Entry{Kind: Transaction, Term: 1, Index: index, Data: data})
	}
	return log, positions
}

// open returns the reader of a new file of the disk.
func (d *pagedDisk) open(number uint64, content []byte) (*Reader, *pagedFile) {
	f := &pagedFile{disk: d, content: content, cached: make(map[int64]bool)}
	return NewReader(f, fmt.Sprint(number), number, logSeed), f
}

// readThrough reads an event as a session does. If the cursor has an attempt, it repeats the read after each miss.
func readThrough(t *testing.T, d *pagedDisk, c *Cursor, pos Position, ev *event.Event) error {
	for range 10 {
		err := c.Event(pos, ev)
		if c.Attempt == nil || c.Attempt.Misses() == 0 {
			return err
		}
		d.Wait(0, c.Attempt.Misses(), c.Attempt.Load)
	}
	t.Fatalf("the event at %d stays cold", pos.Offset)
	return nil
}
