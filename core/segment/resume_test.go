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
	if next, at, err := resumeIn(t, log, seed); next.Entry.Index != 8 {
		t.Errorf("the log goes on with entry %d at %d, %v; want entry 8", next.Entry.Index, at, err)
	}
}

// TestResume_ZerosOfAPayload: entry 5 is corrupt, and has zeros into which entry 7 would fit. Entry 10 has landed on
// 6, and 8 is corrupt. Entry 9 is too long for the zeros, so it shows that 10 is the misplaced one.
func TestResume_ZerosOfAPayload(t *testing.T) {
	const seed = 7
	frames, crc := map[uint64][]byte{}, uint32(0)
	for index, size := range []int{5: 400, 6: 300, 7: 8, 8: 60, 9: 200, 10: 100} {
		e := Entry{Kind: Transaction, Term: 1, Index: uint64(index), Data: bytes.Repeat([]byte{1}, size)}
		frames[e.Index], crc = AppendFrame(nil, seed, crc, e)
	}
	clear(frames[5][200:300])
	copy(frames[6], frames[10])
	frames[8][40]++
	log := slices.Concat(frames[5], frames[6], frames[7], frames[8], frames[9], make([]byte, len(frames[10])))
	if next, at, err := resumeIn(t, log, seed); next.Entry.Index != 9 {
		t.Errorf("the log goes on with entry %d at %d, %v; want entry 9", next.Entry.Index, at, err)
	}
}

// resumeIn returns where a log goes on whose first frame, that of entry 5, is corrupt.
func resumeIn(t *testing.T, log []byte, seed uint32) (Frame, int64, error) {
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
	return scan.Resume(0, 5, 1, 0, func(int64, uint64) bool { return true })
}
