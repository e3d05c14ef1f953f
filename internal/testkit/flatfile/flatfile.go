// Package flatfile encodes sorted files of the formats 1 and 2, which the product reads but does not write. It shares
// no code with their reader, so a change of that reader can't change what the tests take for an old file.
package flatfile

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/bits-and-blooms/bloom/v3"
)

const (
	blockRoom      = 4<<10 - 4 // a checksum follows
	recordOverhead = 9
	sparseRecords  = 16
	falseRate      = 0.001 // of the filter
)

// Record is one of a file. So many bytes of its key as Prefix says go into the filter.
type Record struct {
	Key, Value []byte
	Prefix     int
}

// File is what a file is made from.
type File struct {
	Format   int
	Seed     uint32 // of the footer
	Sparse   bool   // a block has only a few records
	Prefixes uint64 // how many the filter is made for
	Facts    []byte
	Records  []Record // in the order of their keys
}

var le = binary.LittleEndian

func sum(seed uint32, block int, b []byte) uint32 {
	return crc32.Update(seed, crc32.MakeTable(crc32.Castagnoli), append(le.AppendUint64(nil, uint64(block)), b...))
}

// Encode returns the bytes of the file.
func (f File) Encode() (file []byte) {
	seed := f.Seed
	if f.Format > 1 && f.Sparse {
		seed = sum(seed, 1, f.Facts)
	} else if f.Format > 1 {
		seed = sum(seed, 0, f.Facts)
	}
	blocks := 0
	add := func(seed uint32, b []byte) {
		for ; len(b) > 0; b = b[min(len(b), blockRoom):] {
			block := make([]byte, blockRoom)
			copy(block, b)
			file = le.AppendUint32(append(file, block...), sum(seed, blocks, block))
			blocks++
		}
	}
	var firsts, ends, words []byte
	for rest := f.Records; len(rest) > 0; {
		firsts = append(firsts, rest[0].Key...)
		ends = le.AppendUint32(ends, uint32(len(firsts)))
		block, n := f.block(rest)
		add(seed, block)
		rest = rest[n:]
	}
	bits, probes := bloom.EstimateParameters(uint(max(1, f.Prefixes)), falseRate)
	filter := bloom.From(make([]uint64, bits/64+1), probes)
	for _, r := range f.Records {
		if r.Prefix > 0 {
			filter.Add(r.Key[:r.Prefix])
		}
	}
	for _, word := range filter.BitSet().Words() {
		words = le.AppendUint64(words, word)
	}
	footer := le.AppendUint32(le.AppendUint32([]byte("SIERRAIX"), uint32(f.Format)), uint32(probes))
	for _, section := range [][]byte{firsts, ends, words, f.Facts} {
		footer = le.AppendUint64(le.AppendUint64(footer, uint64(blocks)), uint64(len(section)))
		add(seed, section)
	}
	add(f.Seed, le.AppendUint32(footer, seed))
	return file
}

// block returns a block with the first n records.
func (f File) block(records []Record) (block []byte, n int) {
	block = make([]byte, 2)
	var last []byte
	for _, r := range records {
		if len(block)+recordOverhead+len(r.Key)+len(r.Value) > blockRoom || f.Sparse && n == sparseRecords {
			break
		}
		shared := 0
		for shared < min(len(last), len(r.Key)) && last[shared] == r.Key[shared] {
			shared++
		}
		for _, length := range []int{shared, len(r.Key) - shared, len(r.Value)} {
			block = binary.AppendUvarint(block, uint64(length))
		}
		block = append(append(block, r.Key[shared:]...), r.Value...)
		last = r.Key
		n++
	}
	le.PutUint16(block, uint16(n))
	return block, n
}
