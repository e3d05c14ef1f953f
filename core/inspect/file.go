package inspect

import (
	"errors"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// ReadSegment reads a segment file by itself, whatever store it is from: the header says how its
// checksums are seeded. If that is corrupt, seed is tried. It passes the header, which is nil if
// it is corrupt, each valid frame, and each place between them that is not valid. The place
// after the last valid frame is passed only if it holds anything but zeros.
func ReadSegment(fs vfs.FS, name string, number uint64, seed uint32,
	header func(h *segment.Header) error, frame func(off int64, f *segment.Frame) error,
	corrupt func(d *event.CorruptionError) error) (err error) {
	f, err := packed.Open(fs, name, vfs.Read)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	head := make([]byte, segment.HeaderSize)
	if n, err := f.ReadAt(head, 0); n == len(head) {
		if h, _, flaw := segment.DecodeHeader(seed, number, head); segment.Foreign(flaw) {
			seed, number = h.Seed, h.Number
		}
	} else if err != nil && n == 0 {
		return &event.CorruptionError{File: name, Reason: "the file is empty"}
	}
	scan, err := segment.NewScanner(segment.NewReader(f, name, number, seed), segment.DataMax+segment.FrameHead)
	if err != nil {
		return err
	}
	h, off, flaw, err := scan.Header()
	if err != nil {
		return err
	}
	if flaw == nil {
		err = header(&h)
	} else {
		off = segment.HeaderSize
		err = errors.Join(header(nil), corrupt(&event.CorruptionError{File: name, Reason: flaw.Error()}))
	}
	for err == nil {
		fr, flaw, readErr := scan.Frame(off)
		if readErr != nil {
			return readErr
		}
		if flaw == nil {
			if err = frame(off, &fr); err == nil {
				off += fr.Size
			}
			continue
		}
		next := int64(0)
		end, searchErr := scan.Search(off, func(int64, uint64) bool { return true }, func(o int64, _ segment.Frame) bool {
			next = o
			return false
		})
		if searchErr != nil {
			return searchErr
		}
		if next > 0 || end > off {
			err = corrupt(&event.CorruptionError{File: name, Offset: off, Reason: flaw.Error()})
		}
		if next == 0 {
			return err
		}
		off = next
	}
	return err
}
