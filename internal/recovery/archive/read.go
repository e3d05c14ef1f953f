package archive

import (
	"encoding/binary"
	"fmt"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// read adds the frames of an extent of the log, as long as the piece stays within bytesMax. If a frame does not fit, it
// returns that frame's size. Corruption behind the first frame only ends the piece.
func (b *builder) read(from segment.Extent, bytesMax int64) (nextBytes int64, err error) {
	scan, err := segment.NewScanner(from.Reader, from.Bytes)
	if err == nil && b.Offset == 0 {
		err = b.readHeader(scan, from.Reader.Name())
	}
	if err != nil {
		return 0, err
	}
	b.plain = slices.Grow(b.plain, int(min(from.Bytes, bytesMax)))
	for b.Last < from.Last && err == nil {
		off := from.Offset + b.Bytes
		if size := sizeAt(scan, off); size <= from.Bytes && b.Bytes+size > bytesMax {
			return size, nil
		}
		f, flaw, readErr := scan.Frame(off)
		// Only the first frame can be of another history than the piece before it.
		if flaw == nil && (f.Entry.Index != b.Last+1 || b.Bytes > 0 && !b.End().IsContinuedBy(&f)) {
			flaw = fmt.Errorf("the frame there is not that of entry %d", b.Last+1)
		}
		switch {
		case readErr != nil:
			err = readErr
		case flaw != nil && b.Bytes > 0:
			return 0, nil
		case flaw != nil:
			err = &event.CorruptionError{File: from.Reader.Name(), Offset: off, Reason: flaw.Error()}
		case off != b.start+b.Offset+b.Bytes && b.End().IsContinuedBy(&f):
			// Pieces have no gaps. An expiry names an offset, so it would delete other events in a restored store.
			err = fmt.Errorf("%s: a misdirected write has put entry %d at offset %d instead of %d, and the archive takes "+
				"no such log: export its events, and import them into a new store",
				from.Reader.Name(), f.Entry.Index, off, b.start+b.Offset+b.Bytes)
		default:
			err = b.add(&f)
		}
	}
	return 0, err
}

func (b *builder) readHeader(scan *segment.Scanner, file string) error {
	h, _, flaw, err := scan.Header()
	switch {
	case err != nil:
		return err
	case flaw != nil:
		return &event.CorruptionError{File: file, Reason: flaw.Error()}
	case h.Base != b.First:
		return errOtherHistory
	}
	b.plain = segment.AppendHeader(nil, h)
	return nil
}

// sizeAt returns the size that the frame at an offset claims, without reading the frame; 0 if it can't be read.
func sizeAt(scan *segment.Scanner, off int64) int64 {
	length, err := scan.Bytes(off, 4)
	if err != nil || len(length) < 4 {
		return 0
	}
	return segment.FrameSize(int(binary.LittleEndian.Uint32(length)) - segment.FrameHead)
}
