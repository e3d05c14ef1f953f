package damage

import (
	"bytes"
	"maps"
	"slices"

	"sierradb/core/journal"
	"sierradb/core/segment"
)

// Frame is an entry of a log, and where its frame is.
type Frame struct {
	Entry  segment.Entry
	File   string
	Offset int64
	Size   int64
	Packed bool // Offset and Size are those of the plain file, and say nothing of the bytes on the disk
}

// Log reads the log of a bucket as it would be without corruptions. Entries are missing in
// it if the node has written over a corruption.
func (d *Disk) Log(bucket int) (log []Frame) {
	files, disk := make(map[string][]byte), d.Mem
	if _, err := d.Durable(journal.Name); err == nil {
		disk = d.settled(true)
	}
	for _, name := range d.Names() {
		if _, ok := segmentNumber(name); ok && BucketOf(name) == bucket {
			if data, err := disk.ReadFile(name); err == nil {
				files[name] = data
			}
		}
	}
	for c := range d.newestFirst() {
		data, end := files[c.name], c.off+int64(len(c.written))
		if !c.repaired && end <= int64(len(data)) && bytes.Equal(data[c.off:end], c.written) &&
			(!c.packed || c.isInPlace(data)) {
			copy(data[c.off:], c.original)
		}
	}
	last := uint64(0)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		seed, _ := d.seed(name)
		data, isPacked := d.unpacked(name, files[name])
		for off := int64(segment.HeaderSize); off < int64(len(data)); {
			f, err := segment.DecodeFrame(seed, data[off:])
			if err != nil || f.Entry.Index <= last {
				off += segment.FrameAlign
				continue
			}
			log = append(log, Frame{f.Entry, name, off, f.Size, isPacked})
			last, off = f.Entry.Index, off+f.Size
		}
	}
	return log
}

// noteHit notes which entries a new corruption hits.
func (d *Disk) noteHit(c *corruption, log []Frame) {
	for i := range log {
		f := &log[i]
		if f.File == c.name && (f.Packed || c.overlaps(f.Offset, f.Offset+f.Size)) {
			if c.hitFirst == 0 {
				c.hitFirst = f.Entry.Index
			}
			c.hitLast = f.Entry.Index
		}
	}
}

// unpacked is [Unpacked] for a segment, which is inflated only once as long as it stays the same.
func (d *Disk) unpacked(name string, data []byte) (plain []byte, isPacked bool) {
	if known, ok := d.inflated[name]; ok && bytes.Equal(known.packed, data) {
		return known.plain, true
	}
	plain, isPacked = Unpacked(data)
	if isPacked {
		d.inflated[name] = inflated{data, plain}
	}
	return plain, isPacked
}

type inflated struct{ packed, plain []byte }
