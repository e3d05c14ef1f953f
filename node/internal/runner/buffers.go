package runner

import (
	"math/bits"
	"sync"
)

// buffers lends memory for large replies to all sessions of a runner. Safe for concurrent
// use.
type buffers struct {
	classes [classMax - classMin + 1]sync.Pool // of *[]byte with room for 1<<(classMin+i) bytes and a little
}

const (
	classMin = 14 // 16 KiB; smaller replies are appended to the output that there is
	classMax = 23 // 8 MiB; larger ones are left to the garbage collector
	// A reply may begin some bytes after the start of its buffer, so that a slightly
	// shorter slice comes back. The slack keeps it in its class.
	slack = 4 << 10
)

// Get returns an empty slice with room for n bytes.
func (p *buffers) Get(n int) []byte {
	class := max(bits.Len(uint(max(n, 1)-1)), classMin)
	if class > classMax {
		return make([]byte, 0, n)
	}
	if b, ok := p.classes[class-classMin].Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return make([]byte, 0, 1<<class+slack)
}

// Put takes back memory that nobody uses any more.
func (p *buffers) Put(b []byte) {
	class := bits.Len(uint(cap(b))) - 1
	if class >= classMin && class <= classMax {
		b = b[:0]
		p.classes[class-classMin].Put(&b)
	}
}
