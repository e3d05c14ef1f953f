package vfs

import "encoding/binary"

// GatherMax is how many records [Gather] reads at once.
const GatherMax = 32

// Gather is [ReadCached] for scattered records, each of which begins with its length as a little-endian uint32, and is
// padded to a multiple of 8 bytes. It copies them into p one behind the other, and returns the number of bytes. It
// stops before a record that is not cached, is longer than most bytes, or does not fit. The processor fetches their
// memory side by side, where single reads would wait for one record after another.
func Gather(f File, p []byte, offsets []int64, most int) int {
	if g, ok := f.(interface {
		Gather([]byte, []int64, int) int
	}); ok {
		return g.Gather(p, offsets[:min(len(offsets), GatherMax)], most)
	}
	return 0
}

// recordSize returns the size of the record that begins with b, with its padding.
func recordSize(b []byte) int64 { return (int64(binary.LittleEndian.Uint32(b)) + 7) &^ 7 }

// Gather is for [Gather].
func (f *osFile) Gather(p []byte, offsets []int64, most int) int {
	return f.view.gather(p, offsets, most)
}

// Gather does not open the file, which has no pages mapped while it is closed.
func (f *poolFile) Gather(p []byte, offsets []int64, most int) int {
	defer f.release()
	if f.state.Add(1) < isOpen {
		return 0
	}
	f.markUsed()
	return Gather(f.file, p, offsets, most)
}

// Gather is for [Gather], if the disk has [MemOptions.Shortcuts].
func (f *memFile) Gather(p []byte, offsets []int64, most int) (bytes int) {
	if !f.m.opts.Shortcuts {
		return 0
	}
	for _, off := range offsets {
		var length [4]byte
		if _, err := f.ReadAt(length[:], off); err != nil {
			break
		}
		size := recordSize(length[:])
		if size == 0 || size > int64(min(most, len(p)-bytes)) {
			break
		}
		if _, err := f.ReadAt(p[bytes:][:size], off); err != nil {
			break
		}
		bytes += int(size)
	}
	return bytes
}

// Gather shows each record to the injector, as a read that must not wait.
func (f *faultFile) Gather(p []byte, offsets []int64, most int) (bytes int) {
	for end := Gather(f.file, p, offsets, most); bytes < end; offsets = offsets[1:] {
		record := p[bytes:][:recordSize(p[bytes:])]
		if _, err := f.ReadNow(record, offsets[0]); err != nil {
			break
		}
		bytes += len(record)
	}
	return bytes
}
