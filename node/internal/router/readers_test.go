package router

import "testing"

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
