package backup

import (
	"bufio"
	"cmp"
	"errors"
	"io"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

var (
	errFlawed = errors.New("a segment does not have the entries that the archive lists")
	// errTombstones ends the plain copy of a sealed segment. Unpacked, a tombstone is as large as its event was.
	errTombstones = errors.New("the segment has to be packed")
)

// An archivedSegment restores one segment of an archive.
type archivedSegment struct {
	archivefs.Segment
	log      *archivedLog
	isSealed bool  // appends go on in the last segment, so that one stays plain
	passed   int64 // the bytes that were reported as progress
}

func (s *archivedSegment) name() string { return inspect.SegmentPath(s.Bucket, s.Number) }

func (s *archivedSegment) seed() uint32 {
	return segment.Seed(s.log.copy.Identity.Salt, s.Bucket, s.Number)
}

// restore keeps the file of an earlier run if that is intact and the segment has not grown, and otherwise writes it.
func (s *archivedSegment) restore() error {
	l, c := s.log, s.log.copy
	if l.finished[s.Number] {
		err := s.survey(packed.FS(c.to))
		if !errors.Is(err, errFlawed) {
			l.made.Kept++
			s.pass(s.Bytes)
			return err
		}
		if err := c.to.Remove(s.name()); err != nil {
			return err
		}
	}
	if c.plan.compacts { // its own records delete from it, too
		if err := s.survey(c.plan.archive); err != nil {
			return err
		}
	}
	l.made.Copied++
	return vfs.ReplaceFile(c.to, s.name(), func(to vfs.File) error {
		err := s.write(to, s.isSealed && c.plan.PacksAll)
		if errors.Is(err, errTombstones) {
			err = s.write(to, true)
		}
		size, sizeErr := to.Size()
		c.Bytes += size
		return cmp.Or(err, sizeErr)
	})
}

// survey verifies the segment in fs, and shows its entries to the log.
func (s *archivedSegment) survey(fs vfs.FS) error {
	return s.open(fs, func(scan *segment.Scanner, start int64) error {
		return s.walk(scan, start, func(int64, *segment.Frame) error { return nil })
	})
}

// write replaces the content of a file by the segment.
func (s *archivedSegment) write(to vfs.File, packs bool) error {
	c := s.log.copy
	if err := to.Truncate(0); err != nil {
		return err
	}
	return s.open(c.plan.archive, func(scan *segment.Scanner, start int64) error {
		if packs {
			// Without a label, the server looks for itself whether anything is left to compact.
			w := packed.NewWriter(to, scan.Size(), packed.Label{})
			if err := s.copyFrames(scan, start, true, w.Write); err != nil {
				return err
			}
			return w.Finish()
		}
		w := bufio.NewWriterSize(io.NewOffsetWriter(to, 0), int(min(scan.Size(), writeMax)))
		err := s.copyFrames(scan, start, !s.isSealed, func(b []byte) error {
			_, err := w.Write(b)
			return err
		})
		if err != nil {
			return err
		}
		return w.Flush()
	})
}

// copyFrames passes the header and the frames to write, without the content that the log knows as deleted.
func (s *archivedSegment) copyFrames(
	scan *segment.Scanner, start int64, takesTombstones bool, write func([]byte) error,
) error {
	header, err := scan.Bytes(0, int(start))
	if err == nil {
		err = write(header)
	}
	if err != nil {
		return err
	}
	var frame []byte
	seed := s.seed()
	return s.walk(scan, start, func(off int64, f *segment.Frame) (err error) {
		entry := f.Entry
		if s.log.Any() {
			if entry, _, err = segment.Compact(f, event.Place{Segment: s.Number, Offset: off}, s.log, s.log.keys); err != nil {
				return err
			}
		}
		if entry.HasTombstones() && !takesTombstones {
			return errTombstones
		}
		s.pass(off + f.Size - start)
		frame, _ = segment.AppendFrame(frame[:0], seed, f.PrevCRC, entry)
		return write(frame)
	})
}

// pass reports the progress up to an offset from the first frame, in steps.
func (s *archivedSegment) pass(end int64) {
	if end == s.Bytes || end >= s.passed+writeMax {
		s.log.copy.passed(end - s.passed)
		s.passed = end
	}
}

// open verifies the header of the segment in fs, and calls use with the offset of the first frame.
func (s *archivedSegment) open(fs vfs.FS, use func(scan *segment.Scanner, start int64) error) error {
	f, err := fs.Open(s.name(), vfs.Read)
	if err != nil {
		return err
	}
	defer f.Close()
	scan, err := segment.NewScanner(segment.NewReader(f, s.name(), s.Number, s.seed()), s.Bytes)
	if err != nil {
		return err
	}
	h, start, flaw, err := scan.Header()
	if err != nil || flaw != nil || !tailAt(s.Before).IsNamedBy(&h) || scan.Size() != start+s.Bytes {
		return cmp.Or(err, errFlawed)
	}
	return use(scan, start)
}

// walk verifies the frames, and shows them to the log and to each.
func (s *archivedSegment) walk(scan *segment.Scanner, off int64, each func(int64, *segment.Frame) error) error {
	tail := tailAt(s.Before)
	var f segment.Frame
	for ; off < scan.Size(); off += f.Size {
		var flaw, err error
		f, flaw, err = scan.Frame(off)
		if err != nil || flaw != nil || !tail.IsContinuedBy(&f) {
			return cmp.Or(err, errFlawed)
		}
		tail = f.Tail()
		if err := s.log.note(&f.Entry); err != nil {
			return err
		}
		if err := each(off, &f); err != nil {
			return err
		}
	}
	if tail.Index != s.End.Index || tail.CRC != s.End.CRC {
		return errFlawed
	}
	return nil
}

func tailAt(end archive.End) segment.Tail { return segment.Tail{Index: end.Index, CRC: end.CRC} }
