package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"

	"sierradb/core/event"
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

func frameOf(index uint64, data []byte) []byte {
	frame, _ := AppendFrame(nil, logSeed, 0, Entry{Kind: ConfChange, Term: 1, Index: index, Data: data})
	return frame
}

// A search asks only about heads that could be those of frames, looks for none within a valid frame, and reads each
// byte about once.
func TestScanner_SearchSkipsWhatCanBeNoFrame(t *testing.T) {
	const limit = Lookahead + 1000
	head := func(length uint32, kind EntryKind) []byte {
		b := frameOf(99, nil)
		binary.LittleEndian.PutUint32(b, length)
		b[frameKind] = byte(kind)
		return b
	}
	nest := func(index uint64, size int) []byte { // its payload has frames at multiples of 8
		data := slices.Concat(make([]byte, FrameMin-FrameHead), slices.Repeat(frameOf(98, nil), size/FrameMin))
		return frameOf(index, data[:size-FrameHead])
	}
	log := slices.Concat(
		head(FrameHead-1, Empty), head(limit+1, Empty), head(FrameMin, 0), frameOf(1, nil), nest(2, 256), nest(3, limit),
		frameOf(4, nil), nest(5, Lookahead/2), nest(6, Lookahead/2), head(2*FrameMin+1, Empty), nest(7, FrameMin),
	)
	d := new(pagedDisk)
	r, _ := d.open(1, log)
	scan, err := NewScanner(r, limit)
	var asked, found []uint64
	end, searchErr := scan.Search(0, func(_ int64, index uint64) bool {
		asked = append(asked, index)
		return true
	}, func(_ int64, f Frame) bool {
		found = append(found, f.Entry.Index)
		return true
	})
	if want := []uint64{1, 2, 3, 4, 5, 6, 7}; !slices.Equal(asked, want) || !slices.Equal(found, want) {
		t.Errorf("the search asks about the entries %v, and finds %v: %v, %v", asked, found, err, searchErr)
	}
	if end > int64(len(log)) || end <= int64(len(log))-FrameMin || d.reads.sum > 2*len(log) || d.reads.calls > 5 {
		t.Errorf("%d bytes end at %d, and take the reads %+v", len(log), end, d.reads)
	}
}

// Bytes returns what the file has, wherever the buffer stands, and reads only if the buffer lacks some of that. The
// file may have been cut since the scanner has asked for its size.
func TestScanner_Bytes(t *testing.T) {
	const size, lookahead = 12, 4
	content := []byte("abcdefghijkl")
	for n := range 2 * size * (size + 2) * 6 {
		left, first, off, length := size-3*(n%2), int64(n/2%size), int64(n/2/size%(size+2)), 1+n/2/size/(size+2)
		d := new(pagedDisk)
		r, file := d.open(1, content)
		scan, _ := NewScanner(r, DataMax)
		file.content = content[:left]
		_, firstErr := scan.bytes(first, 1, lookahead)
		got, err := scan.bytes(off, length, lookahead)
		end := min(int(off)+length, size)
		isBuffered := off >= size || off >= first && end <= min(int(first)+lookahead, left)
		if firstErr != nil || err != nil || !bytes.Equal(got, content[min(int(off), left):min(end, left)]) ||
			(d.reads.calls == 1) != isBuffered || int64(cap(scan.buf)) > size-min(first, off) {
			t.Fatalf("%d bytes at %d of %d, after a read at %d: %q with %d reads: %v", length, off, left, first, got,
				d.reads.calls, err)
		}
	}
}

// Whichever read fails, the error is reported, and none of its bytes is used later.
func TestScanner_EachReadFails(t *testing.T) {
	big := bytes.Repeat([]byte{1}, Lookahead)
	log := slices.Concat(make([]byte, 2*Lookahead), frameOf(7, nil), frameOf(6, big), frameOf(9, big))
	for name, read := range map[string]func(*Scanner) (any, error){
		"Resume": func(s *Scanner) (any, error) {
			_, at, err := s.Resume(0, 5, 1, 0, anywhere)
			return at, err
		},
		"FrameOf": func(s *Scanner) (any, error) {
			f, flaw, err := s.FrameOf(2*Lookahead+FrameMin, 6, 1)
			return flaw == nil && f.Entry.Index == 6, err
		},
	} {
		d := new(pagedDisk)
		r, _ := d.open(1, log)
		scan, _ := NewScanner(r, DataMax)
		want, _ := read(scan)
		for n := range d.reads.calls {
			d.failing = n + 1
			scan, _ = NewScanner(r, DataMax)
			_, failure := read(scan)
			if got, err := read(scan); !errors.Is(failure, vfs.ErrIO) || got != want || err != nil {
				t.Errorf("%s: read %d fails with %v, and then the answer is %v, want %v: %v", name, n+1, failure, got, want, err)
			}
		}
	}
}

// A header of another segment makes the file a foreign one, unless a frame shows that the file is the right one.
func TestScanner_HeaderOfAnotherSegment(t *testing.T) {
	header := AppendHeader(nil, Header{Seed: logSeed + 1, Number: 2})
	for want, log := range map[error][]byte{ErrForeign: header, flawOther: slices.Concat(header, frameOf(1, nil))} {
		if _, _, flaw, err := scannerOn(t, log, 0).Header(); flaw != want || err != nil {
			t.Errorf("got %v, want %v: %v", flaw, want, err)
		}
	}
}

// ReadFrames names the frame at which it stops, which a repair then replaces.
func TestReader_ReadFramesNamesTheCorruptOne(t *testing.T) {
	log, at := shortLog()
	log[at[2]+FrameHead] ^= 1
	entries, err := scannerOn(t, log, 0).reader.ReadFrames(nil, at[1], at[4]-at[1], 6, 8)
	if c, ok := errors.AsType[*event.CorruptionError](err); !ok || c.Offset != at[2] || len(entries) != 1 {
		t.Errorf("%d entries are read: %v", len(entries), err)
	}
}

// Recovery cuts off what Search has seen, so a frame that reaches beyond a read must count up to its last byte that is
// not zero.
func TestScanner_SearchFindsTheEndWithinALongFrame(t *testing.T) {
	data := make([]byte, Lookahead)
	data[1000] = 1
	end, err := scannerOn(t, frameOf(1, data), 0).Search(0, anywhere, func(int64, Frame) bool { return true })
	if want := FrameSize(1001); end != want || err != nil {
		t.Errorf("the bytes end at %d, want %d: %v", end, want, err)
	}
}

// A server may cut the file that a tool scans. The scan then ends where the file does.
func TestScanner_FileIsCutMeanwhile(t *testing.T) {
	log, at := shortLog()
	r, file := new(pagedDisk).open(1, log)
	scan, _ := NewScanner(r, DataMax)
	file.content = log[:at[2]]
	commit, err := scan.Proven(0, at[4], Batch{})
	hasZeros, zerosErr := scan.hasZeros(at[2], at[4], FrameMin)
	if commit != 5 || hasZeros || err != nil || zerosErr != nil {
		t.Errorf("the rest proves entry %d, and has zeros: %t; %v, %v", commit, hasZeros, err, zerosErr)
	}
}
