package segment

import (
	"bytes"
	"testing"

	"sierradb/core/actor"
)

// TestRepairFrame: every single flipped bit is found and put right, and nothing else is touched.
func TestRepairFrame(t *testing.T) {
	r := actor.NewRand(1)
	for _, size := range []int{0, 1, 4, 5, 200} {
		data := make([]byte, size)
		r.Read(data)
		frame, _ := AppendFrame(nil, 7, 0xabcdef, Entry{Kind: Transaction, Term: 3, Index: 17, Data: data})
		for bit := range len(frame) * 8 {
			b := append(bytes.Clone(frame), make([]byte, 64)...)
			b[bit/8] ^= 1 << (bit % 8)
			if got := RepairFrame(7, b, 17, 0xabcdef); !bytes.Equal(got, frame) {
				t.Fatalf("%d bytes of data, bit %d: %x, want %x", size, bit, got, frame)
			}
		}
	}
}

func TestRepairFrame_Refused(t *testing.T) {
	frame, _ := AppendFrame(nil, 7, 1, Entry{Kind: Transaction, Term: 3, Index: 17, Data: make([]byte, 100)})
	f := func(what string, change func(b []byte), index uint64, prev uint32) {
		t.Helper()
		b := bytes.Clone(frame)
		change(b)
		if got := RepairFrame(7, b, index, prev); got != nil {
			t.Errorf("%s: %x", what, got)
		}
	}
	f("two flipped bits", func(b []byte) { b[40] ^= 1; b[90] ^= 4 }, 17, 1)
	f("zeros", func(b []byte) { clear(b) }, 17, 1)
	f("another entry", func(b []byte) { b[40] ^= 1 }, 18, 1)
	f("another log", func(b []byte) { b[40] ^= 1 }, 17, 2)
}
