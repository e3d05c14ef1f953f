package router

import (
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// TestReaders_SessionsShareLargeBuffers: no session keeps a large buffer between two reads, and few are kept at all.
func TestReaders_SessionsShareLargeBuffers(t *testing.T) {
	o := &Options{Readers: new(Readers)}
	for range 2 * buffersMax {
		r := New(o)
		r.cursor.UseBuffer(make([]byte, ownBufferMax+1))
		r.endReading()
		if kept := cap(r.cursor.Buffer()); kept > 0 || len(o.Readers.buffers) > buffersMax {
			t.Fatalf("the session keeps %d bytes, and the node %d buffers", kept, len(o.Readers.buffers))
		}
		r.beginReading()
		if cap(r.cursor.Buffer()) <= ownBufferMax {
			t.Fatal("the next read gets no large buffer")
		}
		r.endReading()
	}
}

// TestReaders_KeptSetsAreBounded: clients read one bucket after another, each with the largest span.
func TestReaders_KeptSetsAreBounded(t *testing.T) {
	p, buffer := new(Readers), make([]byte, segment.Lookahead)
	for b := range event.BucketID(setReaders) {
		for range 2 { // a buffer that is used again counts once
			s := p.borrow()
			h := s.at(b)
			h.of = new(bucketCursor)
			h.UseBuffer(buffer)
			p.giveBack(s)
		}
		kept := 0
		for _, h := range p.free[0].readers {
			if h != nil {
				kept += cap(h.Buffer())
			}
		}
		if counted := p.free[0].bytes; kept != counted || kept > setKeptMax {
			t.Fatalf("after bucket %d the set has %d bytes and counts %d, want at most %d", b, kept, counted, setKeptMax)
		}
	}
}
