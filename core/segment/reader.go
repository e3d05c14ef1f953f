package segment

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"sierradb/core/event"
	"sierradb/vfs"
)

// Reader reads frames of one segment file and checks them. Any number
// of goroutines may use it at once to read applied entries.
type Reader struct {
	// Judge, if it is set before the Reader is shared, lets each [Cursor] show events as a compaction would leave them.
	Judge Judge
	// Timeline, if it is set before the Reader is shared, lets each [Cursor] show the commit times of events.
	Timeline Timeline
	// Corrects, if it is set with Timeline, is false while that corrects no time. It saves a scan a call for each event.
	Corrects *atomic.Bool
	// Outlines, if it is set before the Reader is shared, lets each [Cursor] read large transactions in blocks.
	Outlines *Outlines
	// Terms, if it is set before the Reader is shared, makes the frames of replaced entries count as corrupt.
	Terms *Terms

	file   atomic.Pointer[vfs.File] // nil if there is none
	name   string
	number uint64
	seed   uint32
	frames []Excerpt // if there is no file

	attempt *vfs.Attempt // see With
	coldFor atomic.Int32 // so many further reads of cursors expect to be cold
}

// Timeline knows how later records have corrected the stored times of a log. Any goroutine may ask it.
type Timeline interface {
	// CommitTime returns the commit time of the frame at a place, which has a stored time: see [event.Event].
	CommitTime(at event.Place, stored int64) int64
}

// Excerpt is a frame of a segment that another node has.
type Excerpt struct {
	Offset int64
	Frame  []byte
}

// NewExcerpts returns a reader for a [Cursor] that has some frames of a segment, and no file. It checks them as it
// would those of a file. It takes frames over.
func NewExcerpts(frames []Excerpt, name string, number uint64, seed uint32) *Reader {
	slices.SortFunc(frames, func(a, b Excerpt) int { return cmp.Compare(a.Offset, b.Offset) })
	return &Reader{frames: frames, name: name, number: number, seed: seed}
}

// excerpt returns the frame at off, nil if there is none.
func (r *Reader) excerpt(off int64) []byte {
	i, ok := slices.BinarySearchFunc(r.frames, off, func(e Excerpt, off int64) int { return cmp.Compare(e.Offset, off) })
	if !ok {
		return nil
	}
	return r.frames[i].Frame
}

// NewReader returns a reader of file, which the caller must close.
func NewReader(file vfs.File, name string, number uint64, seed uint32) *Reader {
	r := &Reader{name: name, number: number, seed: seed}
	if file != nil {
		r.Replace(file)
	}
	return r
}

// With returns a reader of the present file that reads through an attempt, or r if that is nil.
func (r *Reader) With(a *vfs.Attempt) *Reader {
	if a == nil {
		return r
	}
	with := &Reader{
		Judge: r.Judge, Timeline: r.Timeline, Corrects: r.Corrects, Outlines: r.Outlines, Terms: r.Terms,
		name: r.name, number: r.number, seed: r.seed, attempt: a,
	}
	with.file.Store(r.file.Load())
	return with
}

// Replace makes r read another file, which has every frame in the same place. The old one may be closed at once.
func (r *Reader) Replace(file vfs.File) { r.file.Store(&file) }

// use calls op with the file, and again if that was replaced meanwhile.
func (r *Reader) use(op func(vfs.File) error) error {
	for {
		file := r.file.Load()
		if err := op(*file); err == nil || r.file.Load() == file {
			return err
		}
	}
}

// Evict drops the file's pages from the cache.
func (r *Reader) Evict() error { return r.use(vfs.File.Evict) }

func (r *Reader) size() (size int64, err error) {
	err = r.use(func(f vfs.File) (err error) {
		size, err = f.Size()
		return err
	})
	return size, err
}

// Fate returns what deletions have made of an event whose frame is at off, whether the file shows that or not.
func (r *Reader) Fate(ev *event.Event, off int64) (event.Fate, error) {
	if r.Judge == nil {
		return ev.Fate, nil
	}
	fate, err := r.Judge.Fate(ev, event.Place{Segment: r.number, Offset: off})
	return max(ev.Fate, fate), err
}

// CommitTime returns the commit time of the frame at off, which has a stored time. Without a timeline it returns 0,
// because the stored time may be wrong.
func (r *Reader) CommitTime(off, stored int64) int64 {
	if r.Timeline == nil {
		return 0
	}
	return r.Timeline.CommitTime(event.Place{Segment: r.number, Offset: off}, stored)
}

// Name returns the file's name.
func (r *Reader) Name() string { return r.name }

// Number returns the segment's number in its bucket.
func (r *Reader) Number() uint64 { return r.number }

// firstRead is the most bytes that are read of a frame whose size is not known yet.
const firstRead = 4 << 10

// ReadFrame reads the frame at off, into buf if it is large enough. The entry's Data aliases
// the returned slice, which is meant to be passed as buf to the next call. Corrupt bytes give
// a *event.CorruptionError.
func (r *Reader) ReadFrame(off int64, buf []byte) (Entry, []byte, error) {
	if cap(buf) < firstRead {
		buf = make([]byte, firstRead)
	}
	buf = buf[:r.firstReadAt(off)]
	n, err := r.read(buf, off)
	if err != nil {
		return Entry{}, buf, err
	}
	return r.completeFrame(off, buf, n)
}

// completeFrame is ReadFrame once the first n bytes are in buf.
func (r *Reader) completeFrame(off int64, buf []byte, n int) (Entry, []byte, error) {
	size, err := frameSizeAt(buf[:n], DataMax+FrameHead)
	if err != nil {
		return Entry{}, buf, r.corruption(off, err)
	}
	if size > int64(n) {
		if buf, n, err = r.readMore(r.read, buf, off, size); err != nil {
			return Entry{}, buf, err
		}
	}
	f, err := r.decodeFrame(buf[:n], new(termHint))
	if err != nil {
		return Entry{}, buf, r.corruption(off, err)
	}
	return f.Entry, buf, nil
}

// ReadFrames reads the frames of entries first to last, which take size bytes from off on, at once,
// and appends the entries to dst. Their data shares one new block of memory. With an error, which
// may be a *event.CorruptionError, it returns the entries before that place.
func (r *Reader) ReadFrames(dst []Entry, off, size int64, first, last uint64) ([]Entry, error) {
	buf := make([]byte, size)
	n, err := r.read(buf, off)
	if err != nil {
		return dst, err
	}
	buf = buf[:n]
	var hint termHint
	for i := first; i <= last; i++ {
		f, err := r.decodeFrame(buf, &hint)
		if err == nil && f.Entry.Index != i {
			err = fmt.Errorf("entry %d stands where %d is expected", f.Entry.Index, i)
		}
		if err != nil {
			return dst, r.corruption(off, err)
		}
		dst = append(dst, f.Entry)
		off, buf = off+f.Size, buf[f.Size:]
	}
	return dst, nil
}

// CRC returns the checksum of the frame at off, once all of the frame has been checked against it: now, or when its
// outline was made.
func (r *Reader) CRC(off int64) (uint32, error) {
	buf := make([]byte, r.firstReadAt(off))
	n, err := r.read(buf, off)
	if err != nil {
		return 0, err
	}
	if id := r.frameID(off, buf[:n]); r.Outlines.isLarge(id.size) {
		if o := r.Outlines.find(id); o != nil {
			return o.crc, nil
		}
	}
	e, frame, err := r.completeFrame(off, buf, n)
	if err != nil {
		return 0, err
	}
	crc := FrameCRC(frame)
	if id := r.frameID(off, frame); e.Kind == Transaction && r.Outlines.isLarge(id.size) {
		if body, err := DecodeBody(e.Index, e.Data); err == nil {
			r.Outlines.add(id, crc, frame, &body)
		}
	}
	return crc, nil
}

// frameID returns that of the frame at off, which begins with b. It is zero if b is too short or no frame.
func (r *Reader) frameID(off int64, b []byte) frameID {
	size, err := frameSizeAt(b, DataMax+FrameHead)
	if err != nil || len(b) < FrameHead {
		return frameID{}
	}
	return frameID{seed: r.seed, crc: binary.LittleEndian.Uint32(b[frameCRC:]), offset: off, size: size}
}

// readMore reads a frame that is longer than the first read. It checks the frame's length against
// the size of the file first, so that a flipped bit can't make it allocate a gigabyte.
func (r *Reader) readMore(read func([]byte, int64) (int, error), buf []byte, off, size int64) ([]byte, int, error) {
	if int64(cap(buf)) < size {
		end, err := r.size()
		if err != nil {
			return buf, 0, fmt.Errorf("size of %s: %w", r.name, err)
		}
		if size > end-off {
			return buf, 0, r.corruption(off, flawShort)
		}
		buf = make([]byte, size)
	}
	buf = buf[:size]
	n, err := read(buf, off)
	return buf, n, err
}

// read fills p from off on, as far as the file goes.
func (r *Reader) read(p []byte, off int64) (int, error) { return r.readBy(r.attempt.ReadAt, p, off) }

func (r *Reader) readBy(read func(vfs.File, []byte, int64) (int, error), p []byte, off int64) (n int, err error) {
	err = r.use(func(f vfs.File) (err error) {
		n, err = read(f, p, off)
		return err
	})
	if err != nil && !errors.Is(err, io.EOF) {
		return n, fmt.Errorf("read %s at %d: %w", r.name, off, err)
	}
	return n, nil
}

// noteRead notes whether a cursor has found a read cold. That outlasts the cached reads which follow a prefetch.
func (r *Reader) noteRead(isCold bool) {
	if isCold {
		r.coldFor.Store(2 * vfs.PrefetchMax)
	} else if r.wasCold() {
		r.coldFor.Add(-1)
	}
}

func (r *Reader) wasCold() bool { return r.coldFor.Load() > 0 }

// readCached fills p from off on if that takes no system call, and reports whether it has.
func (r *Reader) readCached(p []byte, off int64) bool { return vfs.ReadCached(*r.file.Load(), p, off) }

func (r *Reader) corruption(off int64, err error) error {
	return &event.CorruptionError{File: r.name, Offset: off, Reason: err.Error()}
}
