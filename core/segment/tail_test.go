package segment

import (
	"strings"
	"testing"
)

func TestTail_Check(t *testing.T) {
	tail := Tail{Index: 7, Term: 3, CRC: 99}
	f := func(tail Tail, index, term uint64, prev uint32, want string) {
		t.Helper()
		frame := &Frame{Entry: Entry{Index: index, Term: term}, PrevCRC: prev}
		flaw := tail.Check(frame)
		if (flaw == nil) != (want == "") || flaw != nil && !strings.Contains(flaw.Error(), want) {
			t.Errorf("%+v after %+v: %v, want %q", frame, tail, flaw, want)
		}
	}
	f(tail, 8, 3, 99, "")
	f(tail, 8, 4, 99, "")
	f(Tail{}, 1, 1, 0, "")
	f(tail, 7, 3, 99, "index 7")
	f(tail, 9, 3, 99, "index 9")
	f(tail, 8, 3, 98, "another log")
	f(tail, 8, 2, 99, "term 2 after 3")
}

func TestTail_IsNamedBy(t *testing.T) {
	h := &Header{Base: 8, PrevTerm: 3, PrevCRC: 99}
	f := func(tail Tail, want bool) {
		t.Helper()
		if got := tail.IsNamedBy(h); got != want {
			t.Errorf("%+v: %v, want %v", tail, got, want)
		}
	}
	f(Tail{Index: 7, Term: 3, CRC: 99}, true)
	f(Tail{Index: 7, CRC: 99}, true)
	f(Tail{Index: 8, Term: 3, CRC: 99}, false)
	f(Tail{Index: 7, Term: 2, CRC: 99}, false)
	f(Tail{Index: 7, Term: 4, CRC: 99}, false)
	f(Tail{Index: 7, Term: 3, CRC: 98}, false)
}

func TestSlots_Newest(t *testing.T) {
	f := func(name string, file []byte, want int, torn bool) {
		t.Helper()
		slots := DecodeSlots(1, file)
		if got := slots.Newest(); got != want || slots[1].Torn != torn {
			t.Errorf("%s: slot %d of %+v, want %d", name, got, slots, want)
		}
	}
	file := EncodeState(1, State{Term: 2})
	f("new", file, 1, false)
	f("cut off", file[:SlotSize], 0, false)
	f("empty", nil, -1, false)
	file[SlotSize+30]++
	f("torn", file, 0, true)
	copy(file[SlotSize:], AppendSlot(nil, 1, 2, State{Term: 2}))
	copy(file, AppendSlot(nil, 1, 3, State{Term: 3}))
	f("written again", file, 0, false)
}
