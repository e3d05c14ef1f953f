package bucket

import (
	"fmt"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// logFile is a segment of the log. An old store has tens of thousands, so each field counts.
type logFile struct {
	bucket          *Bucket
	handle          *handle // nil while nobody needs the file of a segment from the inventory
	number          uint64
	base            uint64        // index of its first entry
	before          uint64        // events in the segments before it; not exact in a log with corrupt ranges
	known           uint64        // the first entry whose offset is known; locate finds the ones before
	offsets         []uint32      // of the frame of entry known+i, divided by 8
	start           int64         // offset of the first frame, after header and table
	end             int64         // offset of the next frame
	length          int64         // of the file; the bytes from end to length are zero, unless stale is set
	allocated       int64         // disk space is known to be reserved up to here; a power cut may leave a longer file
	zeroed          int64         // up to here frames or zeros were written since the file was opened
	packedBytes     int64         // on the disk if the segment is packed, else 0
	compacted       deletion.Mark // the last record that the file reflects, durably
	seed            uint32
	lacksReasons    bool // it is known that no reason is about any of its events
	isAssumed       bool // the file has not been compared with the inventory yet
	stale           bool // bytes of replaced frames, or of a failed write, follow after end
	dirty           bool // changed since the last call of Unsynced
	headerIsCorrupt bool // so start is a guess, and the segment takes no more frames
	moved           bool // the disk has put some of its frames into wrong places, and they are used there
}

// misfiledSuffix is appended to the name of a segment file that belongs to another bucket, segment number or store.
// Recovery sets such a file aside and does not delete it.
const misfiledSuffix = ".misfiled"

func segmentName(number uint64) string { return fmt.Sprintf("%010d.seg", number) }

// segmentNumber returns the number of the segment with a file name, or false if it is not one
// of a segment.
func segmentNumber(name string) (uint64, bool) {
	digits, ok := strings.CutSuffix(name, ".seg")
	if !ok || len(digits) != 10 {
		return 0, false
	}
	var n uint64
	for _, c := range []byte(digits) {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + uint64(c-'0')
	}
	return n, n > 0
}

// openSegment opens the file of a segment.
func (b *Bucket) openSegment(number uint64, flag vfs.Flag) (*logFile, error) {
	f, err := b.opts.Blocks.Open(b.fs, b.name(segmentName(number)), flag)
	if err != nil {
		return nil, err
	}
	return b.newLogFile(f, number), nil
}

// newLogFile returns a segment with an open file, or with nil if the file is lost.
func (b *Bucket) newLogFile(f vfs.File, number uint64) *logFile {
	s := &logFile{bucket: b, number: number, seed: b.seedOf(number), packedBytes: packedSize(f)}
	s.handle = s.newHandle(f)
	s.keep()
	return s
}

func (b *Bucket) seedOf(number uint64) uint32 {
	return segment.Seed(b.opts.Salt, b.opts.Bucket, number)
}

// packedSize returns the bytes of a packed file on the disk, and 0 for a plain one.
func packedSize(f vfs.File) int64 {
	if f, ok := f.(*packed.File); ok {
		return f.Stored()
	}
	return 0
}

func (s *logFile) name() string {
	if s.handle != nil {
		return s.handle.reader.Name()
	}
	return s.bucket.name(segmentName(s.number))
}

// use switches the bucket and all readers to a new file, which has every frame at the same offset.
func (b *Bucket) use(s *logFile, file vfs.File) {
	s.keep()
	b.switchTo(s, file)
	b.inventory.changed++
}

func (b *Bucket) switchTo(s *logFile, file vfs.File) {
	s.handle.file = file
	s.handle.reader.Replace(file)
	s.packedBytes = packedSize(file)
	b.tallies.touch(int(s.number) - 1)
}

// begin sets the index of the first entry of an empty segment.
func (s *logFile) begin(base uint64) { s.base, s.known = base, base }

// offset returns the offset of the frame of entry i, which must be known.
func (s *logFile) offset(i uint64) int64 { return int64(s.offsets[i-s.known]) * segment.FrameAlign }

// nextIndex returns the index of the entry after the last one of s.
func (s *logFile) nextIndex() uint64 { return s.known + uint64(len(s.offsets)) }

// fits reports whether a frame of size bytes fits into a segment of limit bytes after the
// offset end. The table does not count towards the limit, so that the largest entry does not
// depend on how many partitions are in use.
func (s *logFile) fits(end, size, limit int64) bool {
	return !s.headerIsCorrupt && end-s.start+segment.HeaderSize+size <= limit
}

// resize truncates or extends the file.
func (s *logFile) resize(size int64) error {
	if err := s.file().Truncate(size); err != nil {
		return fmt.Errorf("cut %s at %d: %w", s.name(), size, err)
	}
	s.length = size
	s.allocated = min(s.allocated, size)
	s.zeroed = min(s.zeroed, size)
	s.dirty = true
	if size <= s.end {
		s.stale = false
	}
	return nil
}

// removeDoomed closes and deletes the segments that are not part of the log any more, in the order in which they were
// given up. Nothing may be written before they are gone: recovery would take them for what follows.
func (b *Bucket) removeDoomed() error {
	for len(b.doomed) > 0 {
		s := b.doomed[0]
		if err := b.prepareChange(s, wholeFile); err != nil {
			return err
		}
		s.close() // an error says that bytes could not be written which nobody wants any more
		s.keep().file = nil
		if err := b.fs.Remove(s.name()); err != nil {
			return fmt.Errorf("remove %s: %w", s.name(), err)
		}
		b.dirDirty = true
		b.doomed = b.doomed[1:]
	}
	return nil
}

// eventsBefore returns the number of events in all segments before the segment with header h.
func eventsBefore(h segment.Header) (n uint64) {
	for _, next := range h.NextSequences {
		n += uint64(next.Sequence)
	}
	return n
}
