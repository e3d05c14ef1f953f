package segment

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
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

// laidOut returns a file whose words are entries of term 1, as far as they have no "+" behind them, which are of term
// 2. Each frame continues that of the entry before it, unless it has a "'". "0" stands for zeros and "?" for garbage,
// of the same size as a frame. prev is the checksum of entry 4.
func laidOut(words []string) (log []byte, prev uint32) {
	frames := map[string][]byte{"0": make([]byte, FrameMin), "?": bytes.Repeat([]byte{255}, FrameMin)}
	var crc uint32
	for index := uint64(4); index < 2*runMax; index++ {
		name := fmt.Sprint(index)
		e := Entry{Kind: Empty, Term: 1, Index: index}
		frames[name+"'"], _ = AppendFrame(nil, logSeed, crc+1, e)
		if slices.Contains(words, name+"+") {
			name += "+"
			e.Term++
		}
		frames[name], crc = AppendFrame(nil, logSeed, crc, e)
	}
	for _, word := range words {
		log = append(log, frames[word]...)
	}
	return log, FrameCRC(frames["4"])
}

// Entry 5 should stand at the beginning of each file. The log goes on at the frame in brackets.
func TestResume_Layouts(t *testing.T) {
	run := func(first, count, step int) string { return strings.Trim(fmt.Sprint(every(step, first, count)), "[]") }
	for _, layout := range []string{
		"? [6] 7", "? 4 [6]", "? [5] 6", "0 0 0",
		// Of two runs in the wrong order, the later one is the misplaced one only if its own place is blank.
		"? 8 [6] 7", "? ? 8 9 [6] 7", "? 0 [8] 6", "? 0 ? [8] 6", "? 0 0 [9] 6 7", "? 0 ? 0 9 [6] 7", "0 ? 8 [6]",
		"? 0 9 6 [7']", "? 0 0 [8] 6 7", "? 0 0 [8] 6 7 ? 9'", "? 0 0 [9] 6 7 ? 10", "? 0 ? 9 6 [7'] 8",
		"? 0 ? 8 [6] 7 8 9'", "? 8 9 [6] 7 8 9", "? [6] 7 6 7", "? 7 [5]", "? [7] 4",
		"? ? ? 8 0 [6]", "? 0 0 [8] 6 7 8",
		// The frame that continues the first run shows where that run belongs.
		"? 0 0 8 [6] 7 ? 9", "? 0 0 8 9+ [6] 7 ? ? 10+", "? 0 0 [8] 9+ 6 7 ? ? 10",
		// A run that a later term continues is right wherever it stands.
		"0 0 8 [5] 6+", "? [5] 6+ 5", "0 0 [8] 5' 6+", "0 0 [8] 5 6",
		// No single write is longer than runMax frames.
		"? [8] " + run(9, runMax, 1) + " 6", "? 8 " + run(9, runMax-1, 1) + " [6]",
		"? [8] ? " + run(10, runMax, 1) + " 6", "? 8 ? " + run(10, runMax-1, 1) + " [6]",
		"? 9 ? " + run(11, runMax-1, 1) + " 7 ? 11 [6]",
	} {
		words := strings.Fields(layout)
		want := max(slices.IndexFunc(words, func(w string) bool { return w[0] == '[' }), 0)
		words[want] = strings.Trim(words[want], "[]")
		log, prev := laidOut(words)
		if _, at, err := scannerOn(t, log, 0).Resume(0, 5, 1, prev, anywhere); at != int64(want)*FrameMin || err != nil {
			t.Errorf("%.40s: the log goes on at word %d: %v", layout, at/FrameMin, err)
		}
	}
}

// The head of a corrupt frame leads past a frame within it, but only to the frame that continues the corrupt one.
func TestResume_FollowsTheHead(t *testing.T) {
	for next, isFollowed := range map[string]bool{"6": true, "6'": false, "7": false, "?": false} {
		log, prev := laidOut([]string{"5", "0", "0", "9", next})
		log[0] = 4 * FrameMin
		want := int64(3 * FrameMin)
		if isFollowed {
			want += FrameMin
		}
		isLikely := func(_ int64, index uint64) bool { return index > 5 }
		if _, at, err := scannerOn(t, log, 0).Resume(0, 5, 1, prev, isLikely); at != want || err != nil {
			t.Errorf("with %s behind the corrupt frame, the log goes on at %d, want %d: %v", next, at, want, err)
		}
	}
}
