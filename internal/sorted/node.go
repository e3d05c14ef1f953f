package sorted

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/bits-and-blooms/bloom/v3"
)

const (
	// filterProbes and filterBytesEach give a filter that is wrong about once in 2,000 times. That costs a read.
	filterProbes    = 10
	filterBytesEach = 2
	// filterBytesMin is the least that a leaf keeps for its filter.
	filterBytesMin = 64
)

// node is a key block that was read and checked. Only its place in the cache changes.
type node struct {
	firsts   keyList            // of the blocks below it
	blocks   []int64            // their numbers
	filter   *bloom.BloomFilter // of a leaf, else nil
	children []atomic.Pointer[node]
	cacheEntry
}

// decodeNode returns the node of the block with a number, or nil if that is no valid key block.
func decodeNode(block []byte, number int64, r *records) *node {
	head := headOf(block)
	r.begin(block)
	if head&keyFlag == 0 || r.left == 0 {
		return nil
	}
	n := &node{firsts: keyList{ends: make([]uint32, 0, r.left)}, blocks: make([]int64, 0, r.left)}
	for r.left > 0 {
		if _, err := r.next(); err != nil {
			return nil
		}
		below, size := binary.Uvarint(r.value)
		if size <= 0 || below >= uint64(number) { // so every descent ends
			return nil
		}
		if n.firsts.keys == nil {
			n.firsts.keys = make([]byte, 0, (r.left+1)*len(r.key))
		}
		n.firsts.add(r.key)
		n.blocks = append(n.blocks, int64(below))
	}
	switch {
	case head&leafFlag == 0:
		n.children = make([]atomic.Pointer[node], len(n.blocks))
	case len(r.rest) < filterBytesMin:
		return nil
	default:
		n.filter = decodeFilter(r.rest, filterProbes)
	}
	return n
}

// bytes returns the memory that the node takes.
func (n *node) bytes() int64 {
	size := int(unsafe.Sizeof(*n)) + cap(n.firsts.keys) + 4*cap(n.firsts.ends) + 8*(cap(n.blocks)+cap(n.children))
	if n.filter != nil {
		size += BlockSize + 64 // the allocator rounds its words up, and it has two headers
	}
	return int64(size)
}

// decodeFilter returns the filter that has the whole words of b.
func decodeFilter(b []byte, probes uint32) *bloom.BloomFilter {
	words := make([]uint64, len(b)/8)
	for i := range words {
		words[i] = binary.LittleEndian.Uint64(b[8*i:])
	}
	return bloom.From(words, uint(probes))
}

func appendFilter(dst []byte, filter *bloom.BloomFilter) []byte {
	words := filter.BitSet().Words()
	dst = slices.Grow(dst, 8*len(words))
	for _, word := range words {
		dst = binary.LittleEndian.AppendUint64(dst, word)
	}
	return dst
}
