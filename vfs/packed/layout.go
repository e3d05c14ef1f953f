// Package packed keeps a file that never changes in compressed form, and reads it as if it were the plain one. So
// zeros take next to no space, while every byte keeps its offset. docs/internals/format.md has the bytes.
//
// Corruption does not make a read fail: what is lost reads as 0xff, which the checksums of the content then reject like
// any other corruption. Zeros would not do, since they can pass for the end of a log.
package packed

import (
	"encoding/binary"
	"hash/crc32"
)

// A Label is what the writer of a packed file has to say about it. It means nothing to this package.
type Label [16]byte

const (
	magic       = "PACKEDSG"
	summarySize = 40
	blockSize   = 16 << 10
	crcSize     = 4
	entrySize   = 2       // of the table, which has the stored length of each block
	sizeMax     = 1 << 36 // of a plain file
	codecShift  = 56      // the codec is the top byte of the field that has the size
	lostByte    = 0xff
)

const polynomial = crc32.Castagnoli

var castagnoli = crc32.MakeTable(polynomial)

// A summary stands at both ends of a packed file, each time next to a copy of the table.
type summary struct {
	size     int64 // of the plain file
	codec    Codec
	label    Label
	tableCRC uint32
}

func (s summary) sizeField() uint64 { return uint64(s.codec)<<codecShift | uint64(s.size) }

func (s summary) append(b []byte) []byte {
	start := len(b)
	b = binary.LittleEndian.AppendUint64(append(b, magic...), s.sizeField())
	b = binary.LittleEndian.AppendUint32(append(b, s.label[:]...), s.tableCRC)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

func hasMagic(b []byte) bool { return len(b) >= len(magic) && string(b[:len(magic)]) == magic }

func parseSummary(b []byte) (s summary, ok bool) {
	const checked = summarySize - crcSize
	if len(b) < summarySize || !hasMagic(b) ||
		crc32.Checksum(b[:checked], castagnoli) != binary.LittleEndian.Uint32(b[checked:]) {
		return s, false
	}
	field := binary.LittleEndian.Uint64(b[8:])
	size, codec := field&(1<<codecShift-1), Codec(field>>codecShift)
	if size > sizeMax || codec >= codecs {
		return s, false
	}
	return summary{int64(size), codec, Label(b[16:32]), binary.LittleEndian.Uint32(b[32:])}, true
}

// LeftInBlock returns how many bytes of a plain file, from an offset on, are compressed together with the byte there.
func LeftInBlock(off int64) int64 { return blockSize - off%blockSize }

func (s summary) blocks() int64    { return (s.size + blockSize - 1) / blockSize }
func (s summary) tableSize() int64 { return entrySize * s.blocks() }

// blocksStart returns where the first block is stored.
func (s summary) blocksStart() int64 { return summarySize + s.tableSize() }

// storedSize returns the length of a packed file whose last block ends at an offset. It is always odd, and that of a
// log of frames is not. So a file that does not begin with the magic needs no second read, and no event at the end of
// a log can pass for a summary.
func (s summary) storedSize(blocksEnd int64) int64 {
	return (blocksEnd + s.tableSize() + summarySize) | 1
}

// blockCRC is the checksum of a compressed block. It fails for a block of another place or another file.
func (s summary) blockCRC(number int64, compressed []byte) uint32 {
	place := binary.LittleEndian.AppendUint64(make([]byte, 0, 32), s.sizeField())
	place = binary.LittleEndian.AppendUint64(append(place, s.label[:]...), uint64(number))
	return crc32.Update(crc32.Checksum(place, castagnoli), castagnoli, compressed)
}
