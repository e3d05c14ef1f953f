package archive

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// A Piece names an object with consecutive frames of one segment. If they are its first frames, the segment's header
// and table come before them. Pieces of one history may overlap, and differ only in their tombstones where they do.
type Piece struct {
	Segment     uint64
	First, Last uint64 // entries
	// Offset counts from the segment's first frame, because the tables of two replicas may differ in length.
	Offset int64
	Bytes  int64  // of the frames
	Prev   uint32 // crc of the frame of entry First-1
	CRC    uint32 // of the frame of entry Last
	// Clean says that the piece has no content of a client that a record up to this mark has deleted.
	Clean deletion.Mark
	// Erased says the same of the erasures alone. It is 0 unless it is higher than Clean.
	Erased deletion.Mark
}

// CleanOfErasures returns the mark up to which no erasure has deleted any content of the piece.
func (p Piece) CleanOfErasures() deletion.Mark { return max(p.Clean, p.Erased) }

// Name returns the name of the object in the directory of its bucket.
func (p Piece) Name() string {
	name := segmentPrefix(p.Segment) + fmt.Sprintf("%012d-%012d-%d-%d-%08x-%08x-%x",
		p.First, p.Last, p.Offset, p.Bytes, p.Prev, p.CRC, uint64(p.Clean))
	if p.Erased > p.Clean {
		name += fmt.Sprintf("-%x", uint64(p.Erased))
	}
	return name + ".zst"
}

// segmentPrefix returns how the names of the pieces of a segment begin.
func segmentPrefix(number uint64) string { return fmt.Sprintf("%010d-", number) }

// ParsePiece is the reverse of [Piece.Name]. It returns false for any other name.
func ParsePiece(name string) (p Piece, ok bool) {
	numbers := strings.TrimSuffix(name, ".zst")
	if strings.Count(numbers, "-") == 7 { // it has no second mark
		numbers += "-0"
	}
	n, ok := parseNumbers(numbers, 10, 10, 10, 10, 10, 16, 16, 16, 16)
	if !ok {
		return p, false
	}
	p = Piece{Segment: n[0], First: n[1], Last: n[2], Offset: int64(n[3]), Bytes: int64(n[4]),
		Prev: uint32(n[5]), CRC: uint32(n[6]), Clean: deletion.Mark(n[7]), Erased: deletion.Mark(n[8])}
	isPossible := p.Segment > 0 && 0 < p.First && p.First <= p.Last && n[3] <= segment.SizeMax &&
		n[4] <= uint64(segment.FrameSize(segment.DataMax))
	return p, isPossible && p.Name() == name
}

// parseNumbers reads numbers with hyphens between them, each in its base.
func parseNumbers(text string, bases ...int) (numbers []uint64, ok bool) {
	fields := strings.Split(text, "-")
	if len(fields) != len(bases) {
		return nil, false
	}
	for i, field := range fields {
		n, err := strconv.ParseUint(field, bases[i], 64)
		if err != nil {
			return nil, false
		}
		numbers = append(numbers, n)
	}
	return numbers, true
}

// End returns the last entry of the piece.
func (p Piece) End() End { return End{Index: p.Last, CRC: p.CRC} }

// Before returns the entry that precedes the piece.
func (p Piece) Before() End { return End{Index: p.First - 1, CRC: p.Prev} }

// compare sorts a piece behind each piece that makes it obsolete: one that has all its entries and more, or the same
// entries and higher marks. All leaders agree on this order, so two of them never delete each other's replacement.
func (p Piece) compare(o Piece) int {
	return cmp.Or(cmp.Compare(p.First, o.First), cmp.Compare(o.Last, p.Last),
		cmp.Compare(o.CleanOfErasures(), p.CleanOfErasures()), cmp.Compare(o.Clean, p.Clean), cmp.Compare(p.CRC, o.CRC))
}

// ListPieces returns the pieces in the directory of a bucket, in the order of their first entries, and the names of
// unfinished objects. It passes over other names, which may be those of a later version.
func ListPieces(store Store, dir string) (pieces []Piece, unfinished []string, err error) {
	names, err := store.List(dir)
	pieces, unfinished = parsePieces(names)
	return pieces, unfinished, err
}

func parsePieces(names []string) (pieces []Piece, unfinished []string) {
	slices.Sort(names)
	for _, name := range names {
		if p, ok := ParsePiece(name); ok {
			pieces = append(pieces, p)
		} else if strings.HasSuffix(name, vfs.TempSuffix) {
			unfinished = append(unfinished, name)
		}
	}
	slices.SortStableFunc(pieces, Piece.compare)
	return pieces, unfinished
}

// Content is what a piece holds, uncompressed.
type Content struct {
	Header []byte // with the table; empty unless the piece begins its segment
	Frames []byte
	seed   uint32
}

// FetchPiece gets a piece from the directory of its bucket, and verifies each frame. seed is that of its segment.
func FetchPiece(store Store, dir string, p Piece, seed uint32) (Content, error) {
	return fetch(store, dir+p.Name(), func(object []byte) (Content, error) { return DecodePiece(p, seed, object) })
}

// plainMax returns the most bytes that the piece has before its compression.
func (p Piece) plainMax() int64 {
	if p.Offset == 0 {
		return p.Bytes + segment.HeaderSize + segment.TableSize(1<<16)
	}
	return p.Bytes
}

// DecodePiece decompresses an object, and verifies that it has what its name says.
func DecodePiece(p Piece, seed uint32, object []byte) (Content, error) {
	plain, err := decompress(object, p.plainMax())
	if err != nil {
		return Content{}, err
	}
	c := Content{Frames: plain, seed: seed}
	if p.Offset == 0 {
		h, size, flaw := segment.DecodeHeader(seed, p.Segment, plain)
		if flaw != nil || h.Base != p.First {
			return Content{}, cmp.Or(flaw, errOtherFrames)
		}
		c.Header, c.Frames = plain[:size], plain[size:]
	}
	if err := segment.RestoreChecksums(c.Frames, seed, p.Prev); err != nil {
		return Content{}, err
	}
	end := p.Before()
	err = c.Walk(func(_ int64, f *segment.Frame) error {
		if !end.IsContinuedBy(f) {
			return errOtherFrames
		}
		end = End{Index: f.Entry.Index, CRC: f.CRC}
		return nil
	})
	if err == nil && (end != p.End() || int64(len(c.Frames)) != p.Bytes) {
		err = errOtherFrames
	}
	return c, err
}

var errOtherFrames = errors.New("it does not have the frames that its name says")

// Walk calls each with the frames, and with their offsets from the first of them.
func (c Content) Walk(each func(off int64, f *segment.Frame) error) (err error) {
	var f segment.Frame
	for off := int64(0); off < int64(len(c.Frames)) && err == nil; off += f.Size {
		f, err = segment.DecodeFrame(c.seed, c.Frames[off:])
		if err == nil {
			err = each(off, &f)
		}
	}
	return err
}

// A builder makes a piece of frames, which it gets in the order of the log.
type builder struct {
	Piece
	seed  uint32
	plain []byte
	pause func(bytes int) // see Options.NewPause; nil: the job runs at full speed
	// judge says which events get tombstones; nil: none. start is the offset of the segment's first frame in the file of
	// this replica, by which the places of frames are known.
	judge         segment.Judge
	start         int64
	keys          *segment.KeyCache
	hasTombstones bool
}

// newBuilder begins a piece behind an entry, at an offset from the first frame of a segment.
func newBuilder(number uint64, seed uint32, behind End, offset int64) *builder {
	return &builder{seed: seed, Piece: Piece{
		Segment: number, First: behind.Index + 1, Last: behind.Index, Offset: offset, Prev: behind.CRC, CRC: behind.CRC,
	}}
}

// removeDeleted makes the builder remove the content of clients that a judge takes for deleted.
func (b *builder) removeDeleted(judge segment.Judge, partitions int, start int64) {
	b.judge = clientJudge{Judge: judge, partitions: partitions}
	b.start = start
	b.keys = segment.NewGrowingKeyCache(64, 4096)
}

func (b *builder) add(f *segment.Frame) (err error) {
	if !b.End().IsContinuedBy(f) {
		return errOtherHistory
	}
	entry := f.Entry
	if b.judge != nil {
		entry, _, err = segment.Compact(f, event.Place{Segment: b.Segment, Offset: b.start + b.Offset + b.Bytes},
			b.judge, b.keys)
	}
	b.plain, b.CRC = segment.AppendFrame(b.plain, b.seed, f.PrevCRC, entry)
	b.Last = entry.Index
	if b.pause != nil && (b.Bytes+f.Size)/stepBytes > b.Bytes/stepBytes {
		b.pause(stepBytes)
	}
	b.Bytes += f.Size
	b.hasTombstones = b.hasTombstones || entry.HasTombstones()
	return err
}

var errOtherHistory = errors.New("the log does not continue the pieces in the archive")

// object ends the piece, and returns what is stored under its name.
func (b *builder) object() []byte {
	segment.StripChecksums(b.plain[int64(len(b.plain))-b.Bytes:])
	object := compress(b.plain, b.pause)
	b.plain = nil
	return object
}

// clientJudge spares the events of the own partition, except for reasons, which may quote clients' events. A restore to
// an earlier moment needs the progress that groups had then.
type clientJudge struct {
	segment.Judge
	partitions int
}

// Fate implements [segment.Judge].
func (j clientJudge) Fate(ev *event.Event, at event.Place) (event.Fate, error) {
	if event.IsOwn(ev.Partition, j.partitions) && !deletion.IsReason(ev.Stream) {
		return event.Kept, nil
	}
	return j.Judge.Fate(ev, at)
}
