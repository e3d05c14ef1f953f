package archive

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// A segmentFile has a header and some empty entries. One of its calls may fail.
type segmentFile struct {
	vfs.File
	data           []byte
	start          int64 // of the first frame
	ends           []End // before the first frame, and behind each one
	calls, failing int
}

const fileSeed, fileEntries = 7, 3

// newSegmentFile returns the first segment of a log whose entries have a term.
func newSegmentFile(term uint64) *segmentFile {
	f := &segmentFile{ends: []End{{}}}
	f.data = segment.AppendHeader(nil, segment.Header{Seed: fileSeed, Number: 1, Base: 1})
	f.start = int64(len(f.data))
	var end End
	for range fileEntries {
		end.Index++
		entry := segment.Entry{Kind: segment.Empty, Term: term, Index: end.Index}
		f.data, end.CRC = segment.AppendFrame(f.data, fileSeed, end.CRC, entry)
		f.ends = append(f.ends, end)
	}
	return f
}

func (f *segmentFile) call() error {
	f.calls++
	if f.calls == f.failing {
		return vfs.ErrIO
	}
	return nil
}

func (f *segmentFile) Size() (int64, error) { return int64(len(f.data)), f.call() }

func (f *segmentFile) ReadAt(b []byte, off int64) (int, error) {
	if err := f.call(); err != nil {
		return 0, err
	}
	return bytes.NewReader(f.data).ReadAt(b, off)
}

// read makes a piece of the frames behind some entries.
func (f *segmentFile) read(behind End) (*builder, error) {
	offset := int64(behind.Index) * segment.FrameMin
	b := newBuilder(1, fileSeed, behind, offset)
	b.start = f.start
	_, err := b.read(segment.Extent{
		Reader: segment.NewReader(f, "the file", 1, fileSeed), Offset: f.start + offset,
		Bytes: fileEntries*segment.FrameMin - offset, Last: fileEntries,
	}, PieceBytes)
	return b, err
}

func TestBuilder_EachByteIsCorrupt(t *testing.T) {
	checkEachByte(t, func(f *segmentFile, at int64) { f.data[at] ^= 0x10 })
}

func TestBuilder_FileEndsAtEachByte(t *testing.T) {
	checkEachByte(t, func(f *segmentFile, at int64) { f.data = f.data[:at] })
}

// checkEachByte checks that all entries before a corrupt frame are shipped, and no byte that differs.
func checkEachByte(t *testing.T, corrupt func(f *segmentFile, at int64)) {
	intact := newSegmentFile(1)
	for at := range int64(len(intact.data)) {
		f := newSegmentFile(1)
		corrupt(f, at)
		before := max(at-f.start, 0) / segment.FrameMin // frames
		b, err := f.read(End{})
		if errors.Is(err, event.ErrCorrupt) != (before == 0) || b.End() != f.ends[before] {
			t.Fatalf("with byte %d corrupt, the piece is %+v: %v", at, b.Piece, err)
		}
		if before > 0 && (err != nil || !bytes.HasPrefix(intact.data, b.plain)) {
			t.Fatalf("with byte %d corrupt, the piece has %x: %v", at, b.plain, err)
		}
	}
}

// A disk that fails has no corruption, for which the error would name another remedy.
func TestBuilder_EachReadFails(t *testing.T) {
	for _, behind := range newSegmentFile(1).ends[:2] {
		for failing := 1; failing <= 4; failing++ {
			f := newSegmentFile(1)
			f.failing = failing
			if b, err := f.read(behind); !errors.Is(err, vfs.ErrIO) && (err != nil || b.Last != fileEntries) {
				t.Errorf("call %d has failed, and the piece is %+v: %v", failing, b.Piece, err)
			}
		}
	}
}

func TestBuilder_TakesOneHistory(t *testing.T) {
	f, other := newSegmentFile(1), newSegmentFile(2)
	if _, err := f.read(other.ends[1]); !errors.Is(err, errOtherHistory) {
		t.Errorf("the log continues another one: %v", err)
	}
	last := f.start + 2*segment.FrameMin
	copy(f.data[last:], other.data[last:])
	if b, err := f.read(End{}); err != nil || b.End() != f.ends[2] {
		t.Errorf("the last frame is of another log, and the piece is %+v: %v", b.Piece, err)
	}
	f.data = segment.AppendHeader(nil, segment.Header{Seed: fileSeed, Number: 1, Base: 2})
	if _, err := f.read(End{}); !errors.Is(err, errOtherHistory) {
		t.Errorf("the segment begins with another entry: %v", err)
	}
}

// A restore would put the frames at other offsets, and an expiry names an offset.
func TestBuilder_RefusesADisplacedFrame(t *testing.T) {
	f := newSegmentFile(1)
	b := newBuilder(1, fileSeed, f.ends[1], 2*segment.FrameMin)
	b.start = f.start
	reader := segment.NewReader(f, "the file", 1, fileSeed)
	_, err := b.read(segment.Extent{Reader: reader, Offset: f.start + segment.FrameMin, Bytes: 1000, Last: 3}, PieceBytes)
	want := fmt.Sprintf("entry 2 at offset %d instead of %d", f.start+segment.FrameMin, f.start+2*segment.FrameMin)
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v, expected one about %s", err, want)
	}
}

// Checksums can't be compressed, so the object has zeros in their place.
func TestBuilder_StoresNoChecksums(t *testing.T) {
	f := newSegmentFile(1)
	b, err := f.read(End{})
	object := b.object()
	want := slices.Clone(f.data)
	segment.StripChecksums(want[f.start:])
	if got, _ := decompress(object, PieceBytes); err != nil || !bytes.Equal(got, want) || b.plain != nil {
		t.Errorf("the object has %x, and the builder keeps %d bytes: %v", got, len(b.plain), err)
	}
	if c, err := DecodePiece(b.Piece, fileSeed, object); err != nil || !bytes.Equal(c.Frames, f.data[f.start:]) {
		t.Errorf("the frames are read as %x: %v", c.Frames, err)
	}
	copy(want, segment.AppendHeader(nil, segment.Header{Seed: fileSeed, Number: 1, Base: 2}))
	if _, err := DecodePiece(b.Piece, fileSeed, compress(want, nil)); err == nil {
		t.Error("the piece is accepted with the header of a segment that begins elsewhere")
	}
}

// The pieces of two leaders may overlap.
func TestBuilder_JoinsOverlappingPieces(t *testing.T) {
	f := newSegmentFile(1)
	b := newBuilder(1, fileSeed, End{}, 0)
	header, frames := f.data[:f.start], f.data[f.start:]
	err := errors.Join(
		b.addPiece(Content{Header: header, Frames: frames[:2*segment.FrameMin], seed: fileSeed}, 0),
		b.addPiece(Content{Frames: frames[segment.FrameMin:], seed: fileSeed}, 0))
	if err != nil || !bytes.Equal(b.plain, f.data) || b.End() != f.ends[3] {
		t.Errorf("the piece %+v has %x: %v", b.Piece, b.plain, err)
	}
}

func TestBuilder_PausesAtEachStep(t *testing.T) {
	b, paused := newBuilder(1, fileSeed, End{}, 0), int64(0)
	b.pause = func(bytes int) { paused += int64(bytes) }
	data := make([]byte, stepBytes/3)
	for index := range uint64(7) {
		entry := segment.Entry{Kind: segment.Empty, Index: index + 1, Data: data}
		err := b.add(&segment.Frame{Entry: entry, Size: segment.FrameSize(len(data)), PrevCRC: b.CRC})
		if err != nil || paused != b.Bytes-b.Bytes%stepBytes {
			t.Fatalf("%d bytes have had pauses for %d: %v", b.Bytes, paused, err)
		}
	}
}
