package segment

import (
	"bytes"
	"slices"
	"testing"

	"sierradb/vfs"
)

// TestResume_ZerosOfAnEarlierEntry: the write of entry 5 is lost, and that of entry 9 has landed on 6 and 7. Entry 8
// would fit into the zeros, but three entries stand before it.
func TestResume_ZerosOfAnEarlierEntry(t *testing.T) {
	const seed = 7
	frames, crc := map[uint64][]byte{}, uint32(0)
	for index, size := range []int{5: 64, 6: 100, 7: 200, 8: 60, 9: 200} {
		e := Entry{Kind: Transaction, Term: 1, Index: uint64(index), Data: bytes.Repeat([]byte{1}, size)}
		frames[e.Index], crc = AppendFrame(nil, seed, crc, e)
	}
	log := slices.Concat(make([]byte, len(frames[5])), frames[6], frames[7], frames[8], make([]byte, len(frames[9])))
	copy(log[len(frames[5])+2*FrameMin:], frames[9])
	file, err := vfs.NewMem(vfs.MemOptions{}).Open("f", vfs.Write|vfs.Create)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := file.WriteAt(log, 0); err != nil {
		t.Fatal(err)
	}
	scan, err := NewScanner(NewReader(file, "f", 1, seed), DataMax)
	if err != nil {
		t.Fatal(err)
	}
	if next, at, err := scan.Resume(0, 5, 1, 0, func(int64, uint64) bool { return true }); next.Entry.Index != 8 {
		t.Errorf("the log goes on with entry %d at %d, %v; want entry 8", next.Entry.Index, at, err)
	}
}
