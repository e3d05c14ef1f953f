package damage

import (
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// TestExplains: a wrong byte explains reports of its own frame, of one before it, and of a later segment that does not
// continue the log, and no other.
func TestExplains(t *testing.T) {
	const folder = "buckets/00000/"
	d := New(nil, Options{})
	c := &corruption{name: folder + "0000000001.seg", off: 200, written: []byte{1}, original: []byte{2}}
	held := make(map[string][]byte)
	for _, file := range []string{"0000000001.seg", "0000000002.seg", "raft.state"} {
		held[folder+file] = make([]byte, 500)
	}
	f := func(files map[string][]byte, file string, off int64, want bool) {
		t.Helper()
		if got := d.explains(c, &event.CorruptionError{File: folder + file, Offset: off}, files); got != want {
			t.Errorf("a corruption at 200 explains damage at %d of %s: %v, expected %v", off, file, got, want)
		}
	}
	f(held, "0000000001.seg", 0, false)
	f(held, "0000000001.seg", 201, false)
	f(held, "0000000001.seg", 501, false)
	f(held, "0000000002.seg", 8, false)
	f(held, "raft.state", 0, false)
	f(held, "0000000001.seg", 200, true)
	f(held, "0000000001.seg", 104, true)
	f(held, "0000000002.seg", 0, true)
	f(nil, "0000000001.seg", 0, true) // the file is missing
	f(nil, "0000000001.seg", 8, false)
}

// TestFindFrameEnd: a sector that lands elsewhere may begin in the middle of a frame, and still bring a whole one, even
// if the zeros at the end of that frame were not in the sector.
func TestFindFrameEnd(t *testing.T) {
	const seed, at = 7, 512
	log, crc := segment.AppendFrame(nil, seed, 0, segment.Entry{Kind: segment.Empty, Term: 1, Index: 1})
	second := len(log)
	zeros := segment.Entry{Kind: segment.Transaction, Term: 2, Index: 2, Data: make([]byte, 64)}
	log, _ = segment.AppendFrame(log, seed, crc, zeros)
	f := func(from, to, want int) {
		t.Helper()
		c := corruption{off: int64(at + from), written: log[from:to]}
		if got := c.findFrameEnd(seed, make([]byte, 2*at)); got != int64(want) {
			t.Errorf("bytes %d to %d of two frames end in a whole one up to %d, expected %d", from, to, got, want)
		}
	}
	f(0, len(log), at+len(log))
	f(8, len(log), at+len(log))
	f(8, len(log)-32, at+len(log))
	f(0, second, at+second)
	f(0, second+8, 0)
	f(second+8, len(log), 0)
}
