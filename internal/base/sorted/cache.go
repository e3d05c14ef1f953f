package sorted

import (
	"sync"
	"sync/atomic"
)

// Cache keeps key blocks of files in memory, up to a number of bytes. A cached block hangs on the block above it, and a
// root on its open file. So a hit takes no lock, and a file never gets a block of another file with the same name.
// Blocks that were not used for a round of the clock are evicted first.
//
// A Cache is safe for concurrent use. Each store has its own, so that the reads of a simulated disk do not depend on
// other simulations. The zero value and nil keep nothing.
type Cache struct {
	mu     sync.Mutex
	limit  int64
	bytes  int64
	misses uint  // of leaves, while the cache was full
	hand   *node // the next node of the ring that the clock looks at; nil if the ring is empty
}

// cacheEntry is the place of a node in a cache. The cache's lock guards all but isUsed.
type cacheEntry struct {
	isUsed     atomic.Bool
	slot       *atomic.Pointer[node] // that points to the node; nil if the node is not in the cache
	prev, next *node
}

// NewCache returns a cache with a limit in bytes.
func NewCache(bytes int64) *Cache { return &Cache{limit: bytes} }

// Resize sets the limit, and evicts what exceeds it.
func (c *Cache) Resize(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = bytes
	c.makeRoom(0)
}

// Bytes returns the memory that the cached blocks take.
func (c *Cache) Bytes() int64 {
	if c == nil {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}

// touch notes a hit. Most hits write nothing, so that cores don't compete for the memory of a root.
func (n *node) touch() {
	if !n.isUsed.Load() {
		n.isUsed.Store(true)
	}
}

// admitEach says how many leaves that miss a full cache there are for one that it takes. Random keys in filters that
// don't fit would otherwise allocate and evict a block for each lookup, and have no more hits for it.
const admitEach = 16

// admitsLeaf says whether a leaf that was read should be kept.
func (c *Cache) admitsLeaf() bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes+2*BlockSize <= c.limit {
		return true
	}
	c.misses++
	return c.misses%admitEach == 0
}

// keep puts a node of a file into a slot of its parent, which is nil for the root.
func (c *Cache) keep(f *File, parent *node, slot *atomic.Pointer[node], n *node) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	size := n.bytes()
	if size > c.limit {
		return
	}
	c.makeRoom(size)
	// Another goroutine may have closed the file, evicted the parent or read the same block.
	if f.isClosed || parent != nil && parent.slot == nil || slot.Load() != nil {
		return
	}
	n.slot = slot
	n.prev = n
	n.next = n
	if c.hand == nil {
		c.hand = n
	} else {
		n.prev, n.next = c.hand.prev, c.hand
		n.prev.next, n.next.prev = n, n
	}
	c.bytes += size
	slot.Store(n)
}

func (c *Cache) makeRoom(size int64) {
	for c.hand != nil && c.bytes+size > c.limit {
		n := c.hand
		c.hand = n.next
		if !n.isUsed.Swap(false) {
			c.evict(n)
		}
	}
}

// evict removes a node and those below it, which nobody could reach any more.
func (c *Cache) evict(n *node) {
	for i := range n.children {
		if child := n.children[i].Load(); child != nil {
			c.evict(child)
		}
	}
	if n.next == n {
		c.hand = nil
	} else if c.hand == n {
		c.hand = n.next
	}
	n.prev.next, n.next.prev = n.next, n.prev
	n.slot.Store(nil)
	n.slot = nil
	n.prev = nil
	n.next = nil
	c.bytes -= n.bytes()
}

// drop removes the nodes of a file that is closed.
func (c *Cache) drop(f *File) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	f.isClosed = true
	if root := f.root.Load(); root != nil {
		c.evict(root)
	}
}
