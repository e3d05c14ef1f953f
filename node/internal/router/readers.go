package router

import (
	"sync"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// Readers lends sessions the buffers through which a merge reads its buckets side by side, and large ones for their
// own cursors. A session has the buffers for one step only, so their memory does not grow with the number of sessions.
// The zero value is ready to use, and is safe for concurrent use.
type Readers struct {
	mu      sync.Mutex
	free    []*readerSet
	buffers [][]byte // for the cursors of sessions
}

const (
	// setReaders is how many readers a set has. More buckets than that share them.
	setReaders = 512
	// setBytes is how many bytes the readers of one merge read ahead together.
	setBytes = 1 << 20
	// spanMin is how many bytes each of them may read at once, however many they are.
	spanMin = 4 << 10
	// setKeptMax is how many bytes of buffers a set may have to be kept for reuse. Merges of few buckets leave large
	// buffers with the readers of those buckets.
	setKeptMax = 32 << 20
	// setsMax is how many sets are kept for reuse.
	setsMax = 4
	// ownBufferMax is the largest buffer that the cursor of a session keeps. It is in the price of a connection.
	ownBufferMax = 16 << 10
	// buffersMax is how many larger ones are kept for reuse.
	buffersMax = 8
)

// spanOf returns how many bytes each reader of a merge of so many buckets reads at once.
func spanOf(buckets int) int64 {
	return min(max(setBytes/int64(buckets), spanMin), segment.Lookahead)
}

// readerSet has the readers of one merge.
type readerSet struct {
	readers [setReaders]*reader // by bucket, modulo their number; nil until one is needed
	used    []*reader
	keys    *segment.KeyCache
	bytes   int // of the buffers of the readers that are not in use
}

// at returns the reader for a bucket.
func (s *readerSet) at(b event.BucketID) *reader {
	h := s.readers[b%setReaders]
	if h == nil {
		h = &reader{Cursor: segment.Cursor{Keys: s.keys}}
		s.readers[b%setReaders] = h
	}
	if h.of == nil {
		s.used = append(s.used, h)
		s.bytes -= cap(h.Buffer())
	}
	return h
}

func (p *Readers) borrow() *readerSet {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := len(p.free) - 1
	if n < 0 {
		return &readerSet{keys: segment.NewGrowingKeyCache(64, 2048)}
	}
	s := p.free[n]
	p.free[n], p.free = nil, p.free[:n]
	return s
}

func (p *Readers) giveBack(s *readerSet) {
	for _, h := range s.used {
		h.reset()
		s.bytes += cap(h.Buffer())
	}
	s.used = s.used[:0]
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.free) < setsMax && s.bytes <= setKeptMax {
		p.free = append(p.free, s)
	}
}

// beginReading gives the session's cursor a large buffer, if it has needed one last time.
func (r *Router) beginReading() {
	if !r.borrowsBuffer {
		return
	}
	r.borrowsBuffer = false
	p := r.o.Readers
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.buffers) - 1; n >= 0 {
		r.cursor.UseBuffer(p.buffers[n])
		p.buffers[n], p.buffers = nil, p.buffers[:n]
	}
}

// endReading takes a large buffer from the session's cursor: the client may now stay idle, or wait for memory.
func (r *Router) endReading() {
	r.cursor.Plan(nil)
	buf := r.cursor.Buffer()
	if cap(buf) <= ownBufferMax {
		return
	}
	r.cursor.UseBuffer(nil)
	r.borrowsBuffer = true
	p := r.o.Readers
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.buffers) < buffersMax {
		p.buffers = append(p.buffers, buf)
	}
}
