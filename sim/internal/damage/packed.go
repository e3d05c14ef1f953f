package damage

import (
	"bytes"
	"encoding/binary"

	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// CompactedSuffix ends the name of the compacted copy of a segment, by docs/internals/format.md.
const CompactedSuffix = ".swept.tmp"

// Unpacked returns what a reader gets of a file with some bytes, and whether that is packed.
func Unpacked(data []byte) (plain []byte, isPacked bool) {
	f, err := packed.Open(oneFile{data: data}, "file", vfs.Read)
	if err != nil || !packed.Is(f) {
		return data, false
	}
	size, _ := f.Size()
	plain = make([]byte, size)
	if _, err := f.ReadAt(plain, 0); err != nil && size > 0 {
		panic("damage: a packed file in memory can't be read: " + err.Error())
	}
	return plain, true
}

// EntryIn returns the entry that a copy of a segment has in the place of a frame, or a zero entry if it has none.
func (d *Disk) EntryIn(plain []byte, f Frame) segment.Entry {
	seed, _ := d.seed(f.File)
	copied, err := segment.DecodeFrame(seed, plain[min(f.Offset, int64(len(plain))):])
	if err != nil {
		return segment.Entry{}
	}
	return copied.Entry
}

// oneFile is a file system in which each name is that of the same bytes. They can only be read.
type oneFile struct {
	vfs.FS
	data []byte
}

func (o oneFile) Open(string, vfs.Flag) (vfs.File, error) {
	return bytesFile{r: bytes.NewReader(o.data)}, nil
}

type bytesFile struct {
	vfs.File
	r *bytes.Reader
}

func (f bytesFile) ReadAt(p []byte, off int64) (int, error) { return f.r.ReadAt(p, off) }
func (f bytesFile) Size() (int64, error)                    { return f.r.Size(), nil }
func (f bytesFile) Close() error                            { return nil }

// A corruption of a packed segment may cost any entry of that file. Its offset means nothing once the file is made
// anew, as it has to be for any repair, so it lasts until these entries are whole again.

// isRepaired says whether a view of the disk has all frames that a corruption of a packed segment has hit.
func (d *Disk) isRepaired(c *corruption, view func(name string) ([]byte, error)) bool {
	data, err := view(c.name)
	if err != nil || c.isInPlace(data) {
		return false
	}
	data, _ = Unpacked(data)
	seed, _ := d.seed(c.name)
	number, _ := segmentNumber(c.name)
	_, off, err := segment.DecodeHeader(seed, number, data)
	for next := c.hitFirst; err == nil && next <= c.hitLast; next++ {
		var f segment.Frame
		f, err = segment.DecodeFrame(seed, data[off:])
		off += f.Size
	}
	return err == nil
}

// takeSameFrames gives data the bytes of the frames in other that are the same but for tombstones.
func takeSameFrames(seed uint32, data, other []byte) {
	for off := 0; off < min(len(data), len(other)); off += segment.FrameAlign {
		f, err := segment.DecodeFrame(seed, data[off:])
		if err != nil {
			continue
		}
		if o, err := segment.DecodeFrame(seed, other[off:]); err == nil && o.CRC == f.CRC && o.Size == f.Size {
			copy(data[off:], other[off:][:o.Size])
		}
	}
}

// BlockOf returns where in a packed file the bytes stand that become those at an offset of the plain one, by
// docs/internals/format.md.
func BlockOf(file []byte, plain int64) (off, size int64) {
	const summary, block = 40, 16 << 10
	plainSize := int64(binary.LittleEndian.Uint64(file[8:]) << 8 >> 8) // the top byte is the codec
	blocks := (plainSize + block - 1) / block
	off = summary + 2*blocks
	for i := range plain/block + 1 {
		off, size = off+size, int64(binary.LittleEndian.Uint16(file[summary+2*i:]))
	}
	return off, size
}
