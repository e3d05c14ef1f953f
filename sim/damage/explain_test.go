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
		if got := d.explains(c, &event.DamageError{File: folder + file, Offset: off}, files); got != want {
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

// TestEndsWithFrame: a sector that lands elsewhere may begin in the middle of a frame, and still end with a whole one.
func TestEndsWithFrame(t *testing.T) {
	const seed = 7
	log, crc := segment.AppendFrame(nil, seed, 0, segment.Entry{Kind: segment.Empty, Term: 1, Index: 1})
	log, _ = segment.AppendFrame(log, seed, crc, segment.Entry{Kind: segment.Empty, Term: 2, Index: 2})
	f := func(from, to int, want bool) {
		t.Helper()
		if got := endsWithFrame(seed, log[from:to]); got != want {
			t.Errorf("bytes %d to %d of two frames end with a whole one: %v, expected %v", from, to, got, want)
		}
	}
	f(0, len(log), true)
	f(8, len(log), true)
	f(0, len(log)-8, false)
	f(len(log)-8, len(log), false)
}
