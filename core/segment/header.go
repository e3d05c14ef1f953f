package segment

import (
	"encoding/binary"
	"hash/crc32"

	"sierradb/core/event"
)

// A segment file starts with a header of 64 bytes and the table of sequences.
//
//	 0  magic   8   "SIERRASG"
//	 8  format  u32 Format
//	12  seed    u32 Seed of this file
//	16  number  u64 of the segment, from 1
//	24  base    u64 index of the first frame
//	32  term    u64 of the entry before base
//	40  prev    u32 crc of the frame before base
//	44  zeros   16
//	60  crc     u32 over the 60 bytes before it, seeded
//	64  len     u32 bytes of the table without padding: 8 + 10 an entry
//	68  crc     u32 over len and the entries, seeded with the header's crc
//	72  {partition u16, next sequence u64} ascending, non-empty partitions only; with the
//	    highest bit of the sequence set, later events may have been lost before
//	    zeros up to a multiple of 8
const (
	// Format is the version of the whole format on disk.
	Format = 1
	// HeaderSize is the size in bytes of a header without the table.
	HeaderSize = 64
	// SizeMin and SizeMax bound the size of a segment in bytes. The smallest holds a header
	// and 4032 bytes of frames. The largest is what 32 bits can address, since frame offsets
	// are stored divided by 8.
	SizeMin = 4 << 10
	SizeMax = 32 << 30

	headerMagic = "SIERRASG"
	tableHead   = 8
	tableEntry  = 10
	tableMax    = tableHead + tableEntry<<16
)

// Header says which part of the log a segment holds.
type Header struct {
	Seed          uint32
	Number        uint64
	Base          uint64         // index of the first frame
	PrevTerm      uint64         // term of entry Base-1, 0 for none
	PrevCRC       uint32         // crc of the frame of entry Base-1, 0 for none
	NextSequences []NextSequence // after entry Base-1, of partitions that have events; ascending
}

// NextSequence is the sequence of the next event of a partition.
type NextSequence struct {
	Partition event.PartitionID
	Sequence  event.Sequence
	// Unsure says that the log was corrupt when the segment was begun, and that the partition
	// may have had more events. The table then proves nothing about it.
	Unsure bool
}

// unsureBit marks a sequence in the table as unsure.
const unsureBit = 1 << 63

// TableSize returns the size in bytes of a table of n partitions, including padding.
func TableSize(n int) int64 {
	return (int64(tableHead) + int64(tableEntry)*int64(n) + FrameAlign - 1) &^ (FrameAlign - 1)
}

// AppendHeader appends a header and its table to dst.
func AppendHeader(dst []byte, h Header) []byte {
	var b [HeaderSize]byte
	copy(b[:], headerMagic)
	le := binary.LittleEndian
	le.PutUint32(b[8:], Format)
	le.PutUint32(b[12:], h.Seed)
	le.PutUint64(b[16:], h.Number)
	le.PutUint64(b[24:], h.Base)
	le.PutUint64(b[32:], h.PrevTerm)
	le.PutUint32(b[40:], h.PrevCRC)
	crc := crc32.Update(h.Seed, castagnoli, b[:60])
	le.PutUint32(b[60:], crc)
	dst = append(dst, b[:]...)

	at, n := len(dst), tableHead+tableEntry*len(h.NextSequences)
	dst = le.AppendUint32(dst, uint32(n))
	dst = append(dst, 0, 0, 0, 0)
	for _, e := range h.NextSequences {
		dst = le.AppendUint16(dst, uint16(e.Partition))
		n := uint64(e.Sequence)
		if e.Unsure {
			n |= unsureBit
		}
		dst = le.AppendUint64(dst, n)
	}
	le.PutUint32(dst[at+4:], sum(crc, dst[at:at+n]))
	for len(dst)-at < int(TableSize(len(h.NextSequences))) {
		dst = append(dst, 0)
	}
	return dst
}

// What can be wrong with headers and tables.
const (
	flawMagic   flaw = "this is not a segment file"
	flawFormat  flaw = "the segment's format is not known to this version"
	flawHeader  flaw = "the segment header's checksum is wrong"
	flawForeign flaw = "the segment belongs to another store, bucket or number"
	flawOther   flaw = "the segment has the header of another one"
	flawTable   flaw = "the segment's table of sequences is corrupt"
)

// ErrForeign is that of an intact segment of another store, bucket or number.
const ErrForeign = flawForeign

// Foreign reports whether err, from DecodeHeader, means that the file is intact but belongs to
// another store, bucket or segment number, or has another format. A crash can't cause that.
func Foreign(err error) bool { return err == flawForeign || err == flawFormat }

// DecodeHeader decodes the header and table at the start of a file and returns their size.
func DecodeHeader(seed uint32, number uint64, b []byte) (h Header, size int64, err error) {
	if len(b) < HeaderSize {
		return h, 0, flawEnd
	}
	if zeros(b[:HeaderSize]) {
		return h, 0, flawZeros
	}
	if string(b[:8]) != headerMagic {
		return h, 0, flawMagic
	}
	le := binary.LittleEndian
	h = Header{
		Seed: le.Uint32(b[12:]), Number: le.Uint64(b[16:]), Base: le.Uint64(b[24:]),
		PrevTerm: le.Uint64(b[32:]), PrevCRC: le.Uint32(b[40:]),
	}
	crc := le.Uint32(b[60:])
	if crc32.Update(h.Seed, castagnoli, b[:60]) != crc {
		return h, 0, flawHeader
	}
	if le.Uint32(b[8:]) != Format {
		return h, 0, flawFormat
	}
	if h.Seed != seed || h.Number != number {
		return h, 0, flawForeign
	}
	h.NextSequences, size, err = decodeTable(crc, b[HeaderSize:])
	return h, HeaderSize + size, err
}

func decodeTable(seed uint32, b []byte) ([]NextSequence, int64, error) {
	if len(b) < tableHead {
		return nil, 0, flawTable
	}
	n := int64(binary.LittleEndian.Uint32(b))
	if n < tableHead || n > tableMax || (n-tableHead)%tableEntry != 0 {
		return nil, 0, flawTable
	}
	count := int(n-tableHead) / tableEntry
	size := TableSize(count)
	if int64(len(b)) < size || sum(seed, b[:n]) != binary.LittleEndian.Uint32(b[4:]) || !zeros(b[n:size]) {
		return nil, 0, flawTable
	}
	var next []NextSequence
	for e := b[tableHead:n]; len(e) > 0; e = e[tableEntry:] {
		n := binary.LittleEndian.Uint64(e[2:])
		next = append(next, NextSequence{
			Partition: event.PartitionID(binary.LittleEndian.Uint16(e)),
			Sequence:  event.Sequence(n &^ unsureBit),
			Unsure:    n&unsureBit != 0,
		})
	}
	return next, size, nil
}

func zeros(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}
