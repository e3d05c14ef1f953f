package packed

import (
	"sync"

	"sierradb/vfs"
)

// cachedFiles is how many files of a Cache keep blocks at a time. Their blocks take 4 MiB at most.
const cachedFiles = 128

// A Cache bounds the decompressed blocks of the files that it opens: when one file too many has blocks, the file that
// has had them longest loses them. Each store has its own Cache, so that the reads of a simulated disk do not depend on
// what other simulations do.
//
// A Cache is safe for concurrent use. The zero value is ready, and a nil Cache sets no bound.
type Cache struct {
	mu    sync.Mutex
	files [cachedFiles]*recentBlocks
	next  int // the place in files that is given away next
}

// Open is [Open] for a file whose blocks count towards c.
func (c *Cache) Open(fs vfs.FS, name string, flag vfs.Flag) (vfs.File, error) {
	f, err := Open(fs, name, flag)
	if p, ok := f.(*File); ok {
		p.cache = c
	}
	return f, err
}

// keep adds a block to those of a file.
func (c *Cache) keep(r *recentBlocks, b *block) {
	if c == nil {
		r.add(b)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r.add(b)
	if r.isListed {
		return
	}
	if oldest := c.files[c.next]; oldest != nil {
		oldest.drop()
		oldest.isListed = false
	}
	r.isListed = true
	c.files[c.next] = r
	c.next = (c.next + 1) % cachedFiles
}

// recentBlocks are the last two blocks of a file of which a part was read. They are allocated apart from the File, so
// that a Cache does not keep the table of a closed file alive.
type recentBlocks struct {
	mu       sync.RWMutex // is also held while a block is copied, because a block that has left is reused
	blocks   [2]*block
	isListed bool // in Cache.files; guarded by Cache.mu
}

// A block is decompressed, and does not change while a file has it.
type block struct {
	number int64
	data   []byte
}

// freeBlocks are the blocks that no file has. Without them, each random read of a small event would leave a whole block
// of garbage.
var freeBlocks = sync.Pool{New: func() any { return &block{data: make([]byte, blockSize)} }}

// newBlock returns a block whose data is still to be filled.
func newBlock(number, size int64) *block {
	b := freeBlocks.Get().(*block)
	b.number = number
	b.data = b.data[:size]
	return b
}

// free lets a block be reused, unless it is nil.
func (b *block) free() {
	if b != nil {
		freeBlocks.Put(b)
	}
}

// read fills a beginning of p with the block that has a number, less its first skip bytes, if that block is there.
func (r *recentBlocks) read(p []byte, number, skip int64) (n int, found bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, b := range r.blocks {
		if b != nil && b.number == number {
			return copy(p, b.data[skip:]), true
		}
	}
	return 0, false
}

// add takes a block, which the caller must not use afterwards, in place of the older one.
func (r *recentBlocks) add(b *block) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blocks[1].free()
	r.blocks = [2]*block{b, r.blocks[0]}
}

func (r *recentBlocks) drop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, b := range r.blocks {
		b.free()
	}
	r.blocks = [2]*block{}
}
