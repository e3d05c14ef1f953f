package bucket

import (
	"fmt"

	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
)

// Entry reads any entry of the log from its file. The caller owns its data.
func (b *Bucket) Entry(i uint64) (segment.Entry, error) {
	e, _, err := b.entry(i)
	return e, err
}

// entry is Entry, and also returns the place of the entry's first event.
func (b *Bucket) entry(i uint64) (e segment.Entry, at event.Place, err error) {
	if i == 0 || i > b.lastIndex {
		return e, at, fmt.Errorf("entry %d: the log holds 1 to %d", i, b.lastIndex)
	}
	if cr := b.corruptRangeAt(i); cr != nil {
		return e, at, cr.Corruption()
	}
	s, off, err := b.locate(i)
	if err != nil {
		return e, at, err
	}
	e, frame, err := s.reader().With(b.attempt).ReadFrame(off, nil)
	if err != nil {
		return e, at, err
	}
	if e.Index != i {
		return e, at, &event.CorruptionError{
			File: s.name(), Offset: off, Reason: fmt.Sprintf("entry %d stands where %d is expected", e.Index, i),
		}
	}
	if i < s.known {
		b.behind = place{i + 1, s, off + segment.FrameSize(len(e.Data))}
	}
	return e, event.Place{Segment: s.number, Offset: off, CRC: segment.FrameCRC(frame)}, nil
}

// place says where the frame of an entry is.
type place struct {
	entry uint64
	file  *logFile
	off   int64
}

// nearMax is how many frames locate reads on from the last read, at most, before it asks the index for a closer place.
const nearMax = 64

// locate returns where the frame of entry i is. Only the offsets of the latest entries are in memory. For an older
// entry, locate reads frames forward from the nearest place that the index knows.
func (b *Bucket) locate(i uint64) (*logFile, int64, error) { return b.locateBy(b.index.Near, i) }

func (b *Bucket) locateBy(nearest func(uint64) (uint64, index.Location, error), i uint64) (*logFile, int64, error) {
	s := b.segs[b.segmentOf(i)]
	if i >= s.known {
		return s, s.offset(i), nil
	}
	at := b.behind
	if at.file != s || at.entry > i || i-at.entry > nearMax {
		entry, near, err := nearest(i)
		if err != nil {
			return nil, 0, err
		}
		at = place{s.base, s, s.start}
		if entry > s.base {
			at.entry, at.off = entry, near.Offset
		}
	}
	if at.entry == i {
		return s, at.off, nil
	}
	scan, err := segment.NewScanner(s.reader().With(b.attempt), int64(segment.FrameHead+b.DataMax()))
	if err != nil {
		return nil, 0, err
	}
	for ; at.entry < i; at.entry++ {
		f, flaw, err := scan.Frame(at.off)
		if err != nil {
			return nil, 0, err
		}
		if flaw != nil || f.Entry.Index != at.entry {
			return b.search(scan, at, i)
		}
		at.off += f.Size
	}
	return s, at.off, nil
}

// search finds the frame of entry i after a corrupt frame.
func (b *Bucket) search(scan *segment.Scanner, corrupt place, i uint64) (*logFile, int64, error) {
	s, off := corrupt.file, int64(0)
	_, err := scan.Search(corrupt.off, func(at int64, index uint64) bool {
		return index == i && at < s.end // a misdirected read or write may show the frame behind the log
	}, func(at int64, _ segment.Frame) bool {
		off = at
		return false
	})
	if err == nil && off == 0 {
		err = &event.CorruptionError{
			File: s.name(), Offset: corrupt.off, Reason: fmt.Sprintf("entry %d is not found behind it", i),
		}
	}
	return s, off, err
}

// readMax is the most bytes that Entries reads at once, unless a single frame is larger.
const readMax = 4 << 20

// Entries appends to dst the entries from lo up to, but not including, hi, as far as their frames have at most maxBytes
// together, but at least one entry. It reads many frames at once, for replicas that lag behind. The caller owns the
// data of the entries, which may share memory. If an entry can't be read, the result ends before that entry. If entry
// lo can't be read, the error says why, and a *event.CorruptionError names file and offset.
func (b *Bucket) Entries(dst []segment.Entry, lo, hi uint64, maxBytes int64) ([]segment.Entry, error) {
	if lo == 0 || lo >= hi || hi > b.lastIndex+1 {
		return dst, fmt.Errorf("%w: entries from %d up to %d: the log holds 1 to %d", event.ErrInvalid, lo, hi, b.lastIndex)
	}
	for i := range b.corruptRanges {
		if first := b.corruptRanges[i].First; first >= lo {
			hi = min(hi, first)
		}
	}
	atOnce := int64(readMax)
	if b.opts.Hooks.Buggify("bucket/small-reads") {
		atOnce = 512
	}
	had := len(dst)
	for i := lo; i < hi && b.corruptRangeAt(i) == nil; {
		s := b.segs[b.segmentOf(i)]
		if i < s.known {
			_, off, err := b.locate(i)
			if err != nil {
				break
			}
			from := len(dst)
			// The last frame may not fit.
			dst, _ = s.reader().ReadFrames(dst, off, min(maxBytes, atOnce, s.end-off), i, min(hi, s.known)-1)
			if len(dst) == from {
				break
			}
			at := place{i, s, off}
			for _, e := range dst[from:] {
				at.entry, at.off = at.entry+1, at.off+segment.FrameSize(len(e.Data))
			}
			b.behind = at
			i = at.entry
			maxBytes -= at.off - off
			continue
		}
		next, size := s.run(i, hi, min(maxBytes, atOnce))
		if next == i {
			break
		}
		var err error
		if dst, err = s.reader().ReadFrames(dst, s.offset(i), size, i, next-1); err != nil {
			break
		}
		i, maxBytes = next, maxBytes-size
	}
	if len(dst) > had {
		return dst, nil
	}
	e, err := b.Entry(lo) // it is large or corrupt
	if err != nil {
		return dst, err
	}
	return append(dst, e), nil
}

// run returns the size of the frames from entry i up to next, which is the first one that is not
// below hi, is in another segment, or does not fit into sizeMax bytes.
func (s *logFile) run(i, hi uint64, sizeMax int64) (next uint64, size int64) {
	start := s.offset(i)
	for next = i; next < min(hi, s.nextIndex()); next++ {
		end := s.end
		if next+1 < s.nextIndex() {
			end = s.offset(next + 1)
		}
		if end-start > sizeMax {
			break
		}
		size = end - start
	}
	return next, size
}

// corruptRangeAt returns the corrupt range that entry i is lost in, or nil.
func (b *Bucket) corruptRangeAt(i uint64) *event.CorruptRange {
	for n := range b.corruptRanges {
		if cr := &b.corruptRanges[n]; cr.First <= i && i <= cr.Last {
			return cr
		}
	}
	return nil
}
