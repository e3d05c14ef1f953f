package packed

import (
	"encoding/binary"
	"hash/crc32"
	"sync"
)

// The table of a packed file has the stored length of each block. It would take 128 MiB of memory for each TiB of
// segments, so an open file keeps only where each group of blocks begins, and reads the lengths of a group when it
// needs them.
const (
	groupBlocks = 1024
	// keptBlocks is the most blocks of a file whose lengths stay in memory all the same.
	keptBlocks = 64
)

// A table says where the blocks are stored.
type table struct {
	groups  []groupStart
	lengths []byte // as on disk, of a small file; else nil
	end     int64  // of the last block
}

type groupStart struct {
	offset int64
	crc    uint32 // of its lengths
}

func newTable(s summary, lengths []byte) *table {
	t := &table{groups: make([]groupStart, 0, (s.blocks()+groupBlocks-1)/groupBlocks), end: s.blocksStart()}
	if s.blocks() <= keptBlocks {
		t.lengths = lengths
	}
	for len(lengths) > 0 {
		g := group{lengths: lengths[:min(len(lengths), entrySize*groupBlocks)]}
		t.groups = append(t.groups, groupStart{t.end, crc32.Checksum(g.lengths, castagnoli)})
		t.end += g.offset(g.last() + 1)
		lengths = lengths[len(g.lengths):]
	}
	return t
}

// A group says where some blocks are stored.
type group struct {
	first   int64 // the number of the first one
	start   int64 // its offset
	lengths []byte
}

// groupBuffers hold the lengths of a group while a read lasts.
var groupBuffers = sync.Pool{New: func() any { return new([entrySize * groupBlocks]byte) }}

// groupOf returns the group of a block, whose lengths may be in buf. It returns false if both tables have lost them.
func (p *File) groupOf(number int64, buf *[entrySize * groupBlocks]byte) (g group, ok bool, err error) {
	known := p.table.groups[number/groupBlocks]
	g = group{first: number - number%groupBlocks, start: known.offset, lengths: p.table.lengths}
	if g.lengths != nil {
		return g, true, nil
	}
	size := entrySize * min(groupBlocks, p.summary.blocks()-g.first)
	for range readings {
		for _, tableAt := range [...]int64{summarySize, p.summary.storedSize(p.table.end) - p.summary.blocksStart()} {
			if g.lengths, err = p.readStored(buf[:size], tableAt+entrySize*g.first); err != nil {
				return g, false, err
			}
			if int64(len(g.lengths)) == size && crc32.Checksum(g.lengths, castagnoli) == known.crc {
				return g, true, nil
			}
		}
	}
	return g, false, nil
}

// last returns the number of the group's last block.
func (g *group) last() int64 { return g.first + int64(len(g.lengths)/entrySize) - 1 }

func (g *group) length(number int64) int64 {
	return int64(binary.LittleEndian.Uint16(g.lengths[entrySize*(number-g.first):]))
}

// span returns where some blocks begin, and how many bytes they take.
func (g *group) span(first, last int64) (from, size int64) {
	for number := first; number <= last; number++ {
		size += g.length(number)
	}
	return g.offset(first), size
}

func (g *group) offset(number int64) int64 {
	off := g.start
	for before := g.first; before < number; before++ {
		off += g.length(before)
	}
	return off
}
