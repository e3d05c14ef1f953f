package bucket

import (
	"errors"
	"fmt"
	"io"

	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// walk reads frames of the log in order, from the medium, and finds out whether they are whole. Any goroutine can use
// it while the bucket is open. The frames must be applied: then nothing of them changes.
type walk struct {
	limit int64
	files []walked // those that are left
	// headless lets the walk pass a corrupt header. The rebuild of an index file sets it, because the repair of a header
	// needs the index.
	headless bool
	behind   *index.Checkpoint // a frame of the first file, behind which the walk begins if it can be read; may be nil
	disk     *vfs.DiskReader   // leaves the pages of a single segment in the cache; may be nil

	scan    *segment.Scanner // of the first of files, nil until it is open
	off     int64            // of the next frame
	last    segment.Tail     // what the next frame has to continue
	hasLast bool             // if false, the segment's header is to say what last is
}

// walked is the part of a segment that is applied.
type walked struct {
	number     int // counted from 0
	reader     *segment.Reader
	start, end int64
	base       uint64
	// isWritten lets a rebuild read the cache. Appends could wait for a direct read, and for a page that was evicted.
	isWritten bool
}

func (s *logFile) walkedBy(r *segment.Reader) walked {
	return walked{number: int(s.number) - 1, reader: r, start: s.start, end: s.end, base: s.base}
}

// walk returns a walk over some of the bucket's segments, from the start of the first to their present end.
func (b *Bucket) walk(segs []*logFile) walk {
	w := walk{limit: int64(segment.FrameHead + b.DataMax())}
	for _, s := range segs {
		w.files = append(w.files, s.walkedBy(s.reader()))
	}
	return w
}

// walkBehind returns a walk for a rebuild, from the entry behind a checkpoint to the end of segs[last]. It may begin
// with earlier entries of the same segment.
func (b *Bucket) walkBehind(before index.Checkpoint, last int) walk {
	w := b.walk(b.segs[b.segmentOf(before.Entry+1) : last+1])
	w.headless = true
	w.files[len(w.files)-1].isWritten = last == b.appliedSeg && b.segs[last].packedBytes == 0
	if w.files[0].base <= before.Entry {
		w.behind = &before
	}
	return w
}

// next returns the next frame and where it is, or io.EOF at the end. Its data is valid until the next call. After an
// error of corruption, it goes on with the next segment.
func (w *walk) next() (f segment.Frame, at index.Location, err error) {
	for ; len(w.files) > 0; w.files, w.scan = w.files[1:], nil {
		if w.scan == nil {
			err = w.open()
		}
		if err == nil && w.off >= w.files[0].end {
			continue
		}
		if err == nil {
			f, err = w.read()
		}
		if errors.Is(err, event.ErrCorrupt) { // read it again, from the medium
			w.disk = nil // the repair reads through the cache, and after a failed sync the journal keeps pages there
			w.files[0].isWritten = false
			if err = w.open(); err == nil {
				f, err = w.read()
			}
		}
		if errors.Is(err, event.ErrCorrupt) {
			w.files = w.files[1:]
			w.scan = nil
			w.hasLast = false
		}
		if err != nil {
			return f, at, err
		}
		at = index.Location{Segment: w.files[0].number, Offset: w.off}
		w.pass(&f)
		return f, at, nil
	}
	return f, at, io.EOF
}

// open reads the header of the first segment. Unless the walk has a DiskReader or the segment is being written, nothing
// of that segment stays in the page cache.
func (w *walk) open() error {
	s := &w.files[0]
	if w.disk == nil && !s.isWritten {
		if err := s.reader.Evict(); err != nil {
			return err
		}
	}
	scan, err := segment.NewScanner(s.reader, w.limit)
	if err != nil {
		return err
	}
	scan.Disk = w.disk
	h, size, flaw, err := scan.Header()
	if err != nil {
		return err
	}
	if w.headless && (flaw != nil || size != s.start) {
		first, _, err := scan.Frame(s.start) // read reports a flaw in it
		if err != nil {
			return err
		}
		h = segment.Header{Base: s.base, PrevCRC: first.PrevCRC}
	} else if flaw != nil || size != s.start {
		return corrupt(s.reader.Name(), 0, fmt.Sprintf("the segment's header is corrupt: %v", flaw))
	}
	if w.scan == nil {
		w.off = s.start
	}
	if !w.hasLast {
		w.moveTo(w.off, h.Before())
	}
	if c := w.behind; c != nil {
		if f, flaw, err := scan.Frame(c.Offset); err == nil && flaw == nil && f.CRC == c.CRC {
			w.moveTo(c.Offset+f.Size, segment.Tail{Index: c.Entry, CRC: c.CRC})
		}
	}
	w.scan, w.behind = scan, nil
	return nil
}

// moveTo makes the walk go on at an offset, with the frame that continues last.
func (w *walk) moveTo(off int64, last segment.Tail) {
	w.off = off
	w.last = last
	w.hasLast = true
}

// pass moves the walk behind the frame that read has returned.
func (w *walk) pass(f *segment.Frame) { w.moveTo(w.off+f.Size, f.Tail()) }

func (w *walk) read() (segment.Frame, error) {
	f, flaw, err := w.scan.Frame(w.off)
	if err == nil && flaw == nil && !w.last.IsContinuedBy(&f) {
		flaw = errors.New("another entry stands there than the log goes on with")
	}
	if err == nil && flaw != nil {
		err = corrupt(w.files[0].reader.Name(), w.off, flaw.Error())
	}
	return f, err
}
