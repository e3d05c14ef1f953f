package inspect

import (
	"errors"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// ReadSegment reads a single segment file of any store. The file's header says how the checksums are seeded; if the
// header is corrupt, seed is tried. ReadSegment calls header once, with nil for a corrupt header, frame for each valid
// frame, and corrupt for each invalid range. The range after the last valid frame is reported only if it holds anything
// but zeros.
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
