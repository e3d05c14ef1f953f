package segment

import (
	"encoding/binary"
	"fmt"

	"sierradb/vfs"
)

// Lookahead is the most bytes that a Scanner or Cursor reads at once, unless a single frame is
// larger.
const Lookahead = 256 << 10

// Scanner reads a segment file from start to end in large pieces, for recovery and repair. It
// buffers Lookahead bytes, or one frame if that is larger. Not safe for concurrent use.
type Scanner struct {
	// Disk, if it is set, makes the reads.
	Disk *vfs.DiskReader

	reader   *Reader
	size     int64 // of the file in bytes
	limit    int64 // size of the largest valid frame, without padding
	bufStart int64 // offset of buf in the file
	buf      []byte
	termHint termHint
}

// NewScanner returns a scanner of r's file. Frames larger than limit bytes count as corrupt.
func NewScanner(r *Reader, limit int64) (*Scanner, error) {
	size, err := r.size()
	if err != nil {
		return nil, fmt.Errorf("size of %s: %w", r.name, err)
	}
	return &Scanner{reader: r, size: size, limit: min(limit, DataMax+FrameHead)}, nil
}

// Size returns the length of the file in bytes.
func (s *Scanner) Size() int64 { return s.size }

// Bytes returns n bytes from off, or fewer at the end of the file. They are valid until the
// next call of any method.
func (s *Scanner) Bytes(off int64, n int) ([]byte, error) { return s.bytes(off, n, Lookahead) }

func (s *Scanner) bytes(off int64, n, lookahead int) ([]byte, error) {
	if off >= s.size {
		return nil, nil
	}
	n = int(min(int64(n), s.size-off))
	if off < s.bufStart || off+int64(n) > s.bufStart+int64(len(s.buf)) {
		want := int(min(int64(max(n, lookahead)), s.size-off))
		if cap(s.buf) < want {
			s.buf = make([]byte, want)
		}
		s.buf, s.bufStart = s.buf[:want], off
		got, err := s.read(s.buf, off)
		s.buf = s.buf[:got]
		if err != nil {
			s.buf = s.buf[:0]
			return nil, err
		}
		n = min(n, got)
	}
	return s.buf[off-s.bufStart:][:n], nil
}

func (s *Scanner) read(p []byte, off int64) (int, error) {
	if s.Disk != nil {
		return s.reader.readBy(s.Disk.ReadAt, p, off)
	}
	return s.reader.read(p, off)
}

// headerLookahead is small, because a backup reads the header of every segment, and mostly nothing else.
const headerLookahead = 1 << 10

// Header reads the file's header and its table of sequences, and returns their size. flaw says why they are invalid;
// err is a failed read.
func (s *Scanner) Header() (h Header, size int64, flaw, err error) {
	b, err := s.bytes(0, HeaderSize+tableHead, headerLookahead)
	if err != nil {
		return h, 0, nil, err
	}
	if len(b) == HeaderSize+tableHead {
		n := HeaderSize + TableSize(0) + int64(min(binary.LittleEndian.Uint32(b[HeaderSize:]), tableMax))
		if b, err = s.bytes(0, int(n), headerLookahead); err != nil {
			return h, 0, nil, err
		}
	}
	h, size, flaw = DecodeHeader(s.reader.seed, s.reader.number, b)
	if flaw == ErrForeign {
		// The disk may have misdirected the header of another segment to this file. A valid frame shows that the file
		// itself is the right one.
		_, err = s.Search(HeaderSize, func(int64, uint64) bool { return true }, func(int64, Frame) bool {
			flaw = flawOther
			return false
		})
	}
	return h, size, flaw, err
}

// Frame reads the frame at off. flaw says why there is no valid frame; err is a failed read.
// The entry's Data is valid until the next call of any method.
func (s *Scanner) Frame(off int64) (f Frame, flaw, err error) {
	b, err := s.Bytes(off, FrameHead)
	if err != nil {
		return f, nil, err
	}
	size, flaw := frameSizeAt(b, s.limit)
	if flaw != nil {
		return f, flaw, nil
	}
	if size > s.size-off {
		return f, flawShort, nil
	}
	if b, err = s.Bytes(off, int(size)); err != nil {
		return f, nil, err
	}
	f, flaw = s.reader.decodeFrame(b, &s.termHint)
	return f, flaw, nil
}

// FrameOf is Frame for the entry with a known index and term. If the head names another entry, FrameOf reads no
// further: a length among corrupt bytes can be as large as the whole file.
func (s *Scanner) FrameOf(off int64, index, term uint64) (f Frame, flaw, err error) {
	head, err := s.Bytes(off, FrameHead)
	if err != nil {
		return f, nil, err
	}
	if len(head) < FrameHead || binary.LittleEndian.Uint64(head[frameIdx:]) != index || get48(head[frameTerm:]) != term {
		return f, flawEntry, nil
	}
	f, flaw, err = s.Frame(off)
	// The whole frame may come from a second read, for which the disk may return another one.
	if flaw == nil && err == nil && (f.Entry.Index != index || f.Entry.Term != term) {
		return Frame{}, flawEntry, nil
	}
	return f, flaw, err
}

// Search looks for valid frames at every multiple of 8 from off on, even after bytes that are not part of any frame,
// and passes them to found until found returns false. likely filters candidates by offset and index, before their
// checksums are computed. Search returns the end of the last bytes that are not zero, or off if all are zero; the
// result is exact only if found never returned false.
func (s *Scanner) Search(
	off int64, likely func(off int64, index uint64) bool, found func(off int64, f Frame) bool,
) (end int64, err error) {
	end = off
	off = (off + FrameAlign - 1) &^ (FrameAlign - 1)
	// No frame stands inside a valid one, but its payload may look like the heads of many long frames.
	var validUpTo int64
	// A frame that reaches beyond a piece is read with what follows it. That read then has the next piece, too.
	const piece = Lookahead - FrameAlign
	for off < s.size {
		b, err := s.Bytes(off, piece)
		if err != nil || len(b) == 0 {
			return end, err
		}
		next := off + int64(len(b))
		for i := 0; i < len(b); i += FrameAlign {
			word := b[i:min(i+FrameAlign, len(b))]
			if zeros(word) {
				continue
			}
			at := off + int64(i)
			end = at + int64(len(word))
			if len(b)-i < FrameHead && i > 0 && next < s.size {
				next = at // the next read starts here, so that it has the whole head
				break
			}
			if at < validUpTo || len(b)-i < FrameHead || !s.plausible(b[i:], at, likely) {
				continue
			}
			f, flaw, err := s.Frame(at)
			if err != nil || flaw == nil && !found(at, f) {
				return end, err
			}
			if flaw == nil {
				validUpTo = at + f.Size
			}
			if validUpTo > next { // the rest of b is not needed again
				next = at + FrameAlign
				break
			}
			// Frame may have replaced the buffer that b points into.
			if b, err = s.Bytes(off, piece); err != nil {
				return end, err
			}
		}
		off = next
	}
	return end, nil
}

func (s *Scanner) plausible(b []byte, off int64, likely func(off int64, index uint64) bool) bool {
	n := int64(binary.LittleEndian.Uint32(b))
	return n >= FrameHead && n <= s.limit && n <= s.size-off && EntryKind(b[frameKind]).Known() &&
		likely(off, binary.LittleEndian.Uint64(b[frameIdx:]))
}
