package packed

import (
	"sync"
	"sync/atomic"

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
	blocks   [2]atomic.Pointer[block]
	isListed bool // in Cache.files; guarded by Cache.mu
}

// A block is decompressed, and does not change.
type block struct {
	number int64
	data   []byte
}

// find returns the block with a number, or nil.
func (r *recentBlocks) find(number int64) *block {
	for i := range r.blocks {
		if b := r.blocks[i].Load(); b != nil && b.number == number {
			return b
		}
	}
	return nil
}

func (r *recentBlocks) add(b *block) { r.blocks[1].Store(r.blocks[0].Swap(b)) }

func (r *recentBlocks) drop() {
	for i := range r.blocks {
		r.blocks[i].Store(nil)
	}
}
