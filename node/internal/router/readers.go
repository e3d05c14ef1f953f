package router

import (
	"sync"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// Readers lends sessions the buffers through which a merge reads its buckets side by side. A session has the buffers
// for one step only, so their memory does not grow with the number of sessions. The zero value is ready to use, and is
// safe for concurrent use.
type Readers struct {
	mu   sync.Mutex
	free []*readerSet
}

const (
	// setReaders is how many readers a set has. More buckets than that share them.
	setReaders = 64
	// setBytes is how many bytes the readers of one merge read ahead together.
	setBytes = 1 << 20
	// setsMax is how many sets are kept for reuse.
	setsMax = 4
)

// spanOf returns how many bytes each reader of a merge of so many buckets reads at once.
func spanOf(buckets int) int64 {
	return min(setBytes/int64(min(buckets, setReaders)), segment.Lookahead)
}

// readerSet has the readers of one merge.
type readerSet struct {
	readers [setReaders]*reader // by bucket, modulo their number; nil until one is needed
	used    []*reader
	keys    *segment.KeyCache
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
	}
	s.used = s.used[:0]
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.free) < setsMax {
		p.free = append(p.free, s)
	}
}
