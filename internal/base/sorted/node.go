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
	// firstProbes is how many bits are tested together at first. They rule out 19 of 20 keys that a file lacks.
	firstProbes = 4
	// filterBytesMin is the least that a leaf keeps for its filter.
	filterBytesMin = 64
)

// node is a key block that was read and checked. Only its place in the cache changes.
type node struct {
	filter []uint64 // the words of a leaf's bloom filter, else nil
	cacheEntry
	children []atomic.Pointer[node]
	firsts   keyList // of the blocks below it
	blocks   []int64 // their numbers
}

// decode sets n to the block with a number, and returns false if that is no valid key block. It reuses n's memory.
func (n *node) decode(block []byte, number int64, r *records) bool {
	head := headOf(block)
	r.begin(block)
	if head&keyFlag == 0 || r.left == 0 {
		return false
	}
	n.firsts.reset()
	n.firsts.ends, n.blocks = slices.Grow(n.firsts.ends, r.left), slices.Grow(n.blocks[:0], r.left)
	for r.left > 0 {
		if _, err := r.next(); err != nil {
			return false
		}
		below, size := binary.Uvarint(r.value)
		if size <= 0 || below >= uint64(number) { // so every descent ends
			return false
		}
		if n.firsts.keys == nil {
			n.firsts.keys = make([]byte, 0, (r.left+1)*len(r.key))
		}
		n.firsts.add(r.key)
		n.blocks = append(n.blocks, int64(below))
	}
	if head&leafFlag == 0 {
		n.children = make([]atomic.Pointer[node], len(n.blocks))
		return true
	}
	n.filter = decodeWords(n.filter, r.rest)
	return len(r.rest) >= filterBytesMin
}

// hasAll says whether a leaf's filter has the bits at some locations. In a large store each word is a miss of the
// processor's cache. So the words are loaded without a branch between them, and those misses overlap.
func (n *node) hasAll(locations []uint64) bool {
	all := uint64(1)
	for _, location := range locations {
		bit := location % uint64(64*len(n.filter))
		all &= n.filter[bit/64] >> (bit % 64)
	}
	return all == 1
}

// bytes returns the memory that the node takes.
func (n *node) bytes() int64 {
	size := int(unsafe.Sizeof(*n)) + cap(n.firsts.keys) + 4*cap(n.firsts.ends) + 8*(cap(n.blocks)+cap(n.children))
	if n.filter != nil {
		size += BlockSize // the allocator rounds its words up
	}
	return int64(size)
}

// decodeWords returns the whole words of b. It may reuse words.
func decodeWords(words []uint64, b []byte) []uint64 {
	words = slices.Grow(words[:0], len(b)/8)[:len(b)/8]
	for i := range words {
		words[i] = binary.LittleEndian.Uint64(b[8*i:])
	}
	return words
}

func appendFilter(dst []byte, filter *bloom.BloomFilter) []byte {
	words := filter.BitSet().Words()
	dst = slices.Grow(dst, 8*len(words))
	for _, word := range words {
		dst = binary.LittleEndian.AppendUint64(dst, word)
	}
	return dst
}
