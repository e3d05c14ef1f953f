package segment

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/vfs"
)

// TestScanner_SearchAcrossReads puts a frame at each place around the end of the first read: it
// must be found wherever that read cuts it, also in the middle of its head.
func TestScanner_SearchAcrossReads(t *testing.T) {
	const seed = 7
	frame, _ := AppendFrame(nil, seed, 0, Entry{Kind: Transaction, Term: 1, Index: 9, Data: []byte("some data")})
	for off := int64(Lookahead - 2*len(frame)); off <= Lookahead; off += FrameAlign {
		t.Run(fmt.Sprint(off-Lookahead), func(t *testing.T) {
			file, err := vfs.NewMem(vfs.MemOptions{}).Open("f", vfs.Write|vfs.Create)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := file.WriteAt(frame, off); err != nil {
				t.Fatal(err)
			}
			if err := file.Truncate(2 * Lookahead); err != nil {
				t.Fatal(err)
			}
			scan, err := NewScanner(NewReader(file, "f", 1, seed), DataMax)
			if err != nil {
				t.Fatal(err)
			}
			var found []int64
			end, err := scan.Search(0, func(int64, uint64) bool { return true }, func(at int64, _ Frame) bool {
				found = append(found, at)
				return true
			})
			if want := off + int64(len(frame)); err != nil || end != want || !slices.Equal(found, []int64{off}) {
				t.Errorf("frames at %v, bytes end at %d, %v; want one frame, %d to %d", found, end, err, off, want)
			}
		})
	}
}

// misdirecting is a file whose reads from one offset return the bytes of another one.
type misdirecting struct {
	vfs.File
	from, to int64
}

func (f misdirecting) ReadAt(p []byte, off int64) (int, error) {
	if off == f.from {
		off = f.to
	}
	return f.File.ReadAt(p, off)
}

// A repair that took the other frame for the one that it had asked for would write entries to wrong offsets.
func TestScanner_FrameOfChecksItsSecondRead(t *testing.T) {
	const seed, off = 7, Lookahead - 2*FrameHead
	data := make([]byte, off)
	for _, index := range []uint64{9, 10} {
		data, _ = AppendFrame(data, seed, 0, Entry{Kind: Transaction, Term: 1, Index: index, Data: make([]byte, 200)})
	}
	file, err := vfs.NewMem(vfs.MemOptions{}).Open("f", vfs.Write|vfs.Create)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := file.WriteAt(data, 0); err != nil {
		t.Fatal(err)
	}
	scan, err := NewScanner(NewReader(misdirecting{file, off, off + FrameSize(200)}, "f", 1, seed), DataMax)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := scan.Bytes(0, 1); err != nil { // the buffer ends within the frame
		t.Fatal(err)
	}
	if f, flaw, err := scan.FrameOf(off, 9, 1); flaw == nil || err != nil {
		t.Errorf("entry %d is taken for entry 9: %v", f.Entry.Index, err)
	}
}
