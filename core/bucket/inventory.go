package bucket

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/internal/base/job"
	"sierradb/internal/base/varint"
	"sierradb/vfs"
)

// InventoryName is the file that says what a start would learn from opening each older segment, so that it need not.
// Those segments are opened on first use, or else soon after the start: see unopened.go. The file describes this very
// directory, so backups and transfers don't copy it. A start that can't use it removes it.
const InventoryName = "segments"

// Behind its magic come uvarints: the mark and crc of a frame of the log, and then for each segment from the first on
//
//	base | start | end | events before it | bytes on disk if it is packed, else 0 | compacted
//
// A crc of 4 bytes over all of that ends the file. It is seeded like raft.state.
const inventoryMagic = "SIERRASG"

const (
	// inventoryMin is the least number of segments for which a bucket keeps the file. A start opens fewer in no time.
	inventoryMin = 64
	// A bucket writes the file anew when one segment in inventoryShare is new or has changed.
	inventoryShare = 256
	// inventoryBytesMax has room for a million segments. A larger file is not used, like one with a wrong checksum.
	inventoryBytesMax = 64 << 20
)

// inventory is what a bucket knows about that file.
type inventory struct {
	b       *Bucket
	listed  int  // segments
	changed int  // of these, since it was written
	isWrong bool // a segment was not as listed, so the next start has to look at all of them

	// segs[opened:unopened] have yet to be compared with it.
	opened, unopened int
	isOpening        bool       // a job is under way for those before them
	failed           []*logFile // could not be opened, and are tried again when there is no other work
	failure          error      // the last
}

// listing is the entry of a segment.
type listing struct {
	index.Segment
	end, stored int64
	before      uint64
	compacted   deletion.Mark
}

// readInventory returns the entries for the segments of a checkpoint but its last one, as far as the file has them.
func (r *recovery) readInventory(c *index.Checkpoint) (list []listing) {
	b := r.b
	if !r.hasInventory {
		return nil
	}
	data, err := vfs.ReadFile(b.fs, b.name(InventoryName), inventoryBytesMax)
	end := len(data) - 4
	if err != nil || end < len(inventoryMagic) || string(data[:len(inventoryMagic)]) != inventoryMagic ||
		binary.LittleEndian.Uint32(data[end:]) != crc32.Update(b.deletionsSeed(), castagnoli, data[:end]) {
		return nil
	}
	in := varint.Reader{Rest: data[len(inventoryMagic):end]}
	if !b.hasFrameOnDisk(deletion.Mark(in.Uint()).Place(uint32(in.Uint()))) {
		return nil
	}
	for len(in.Rest) > 0 && len(list) < len(c.Segments)-1 {
		l := listing{Segment: index.Segment{Base: in.Uint(), Start: int64(in.Uint())}, end: int64(in.Uint())}
		l.before = in.Uint()
		l.stored = int64(in.Uint())
		l.compacted = deletion.Mark(in.Uint())
		if in.Bad || l.Segment != c.Segments[len(list)] {
			return nil
		}
		list = append(list, l)
	}
	return list
}

// hasFrameOnDisk says whether a frame with a checksum stands at a place, before the log is open.
func (b *Bucket) hasFrameOnDisk(at event.Place) bool {
	s, err := b.openSegment(at.Segment, vfs.Read)
	if err != nil {
		return false
	}
	crc, err := s.reader().CRC(at.Offset)
	return errors.Join(err, s.close()) == nil && crc == at.CRC
}

// next returns the job of comparing segments with the file, or else of writing it, or nil.
func (v *inventory) next() *job.Job {
	if j := v.nextOpening(); j != nil {
		return j
	}
	return v.nextSaving(max(inventoryMin, len(v.b.segs)/inventoryShare))
}

// nextSaving returns the job of writing the file if at least so many segments are new or have changed, else nil.
func (v *inventory) nextSaving(least int) *job.Job {
	b, c := v.b, v.b.index.Sealed()
	n := len(c.Segments) - 1
	news := n - v.listed + v.changed
	if n < 1 || news < 1 || v.isWrong || v.whyUnopened() != "" ||
		!b.IsWhole() || b.opts.Reserve.IsShort() || b.lowOnSpace {
		return nil
	}
	if (n < inventoryMin || news < least) && !b.opts.Hooks.Buggify("bucket/save-inventory") {
		return nil
	}
	v.listed, v.changed = n, 0 // also if the work fails, since the file only saves time
	last := deletion.MarkOf(event.Place{Segment: uint64(len(c.Segments)), Offset: c.Offset})
	data := varint.Append([]byte(inventoryMagic), uint64(last), uint64(c.CRC))
	for _, s := range b.segs[:n] {
		if s.isLost() || s.headerIsCorrupt || s.moved || s.length != s.end {
			break
		}
		data = varint.Append(data, s.base, uint64(s.start), uint64(s.end), s.before, uint64(s.packedBytes),
			uint64(s.compacted))
	}
	data = binary.LittleEndian.AppendUint32(data, crc32.Update(b.deletionsSeed(), castagnoli, data))
	fs, name := b.fs, b.name(InventoryName)
	return &job.Job{Purpose: job.Inventory, Run: func(*job.Pace) error {
		_ = vfs.WriteFile(fs, name, data) // after an error, the next start only takes longer
		return nil
	}}
}
