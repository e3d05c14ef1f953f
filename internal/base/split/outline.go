package split

import (
	"encoding/binary"
	"math"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/varint"
)

// An Outline says of each frame of an old log where it stood, which checksum it had, and how many events of which
// partition. It has nothing of their content. It names no place of a new log either, so a later split copies it.
//
// An outline is stored in chunks, each of which can be read alone. Numbers are uvarints:
//
//	chunk  index | mark | count of the log's partitions | next sequence, of each | frames
//	frame  distance from the mark before | events | partition / buckets | crc u32
type Outline struct {
	Chunks int
	Read   func(n int) ([]byte, error) // the result is valid until the next call
}

// A Frame is what an outline has of a frame.
type Frame struct {
	Index  uint64
	Mark   deletion.Mark
	CRC    uint32
	Events uint64 // 0 unless the frame is a transaction of a client
	Slot   uint64 // the partition of these events, divided by the number of the old buckets
}

const (
	// chunkBytes is the usual size of a chunk. A search reads about 20 of them.
	chunkBytes = 8 << 10
	frameMax   = binary.MaxVarintLen64 + 2*binary.MaxVarintLen16 + 4
)

// ChunkMin returns how many bytes a chunk must be allowed to have in a log with so many partitions.
func ChunkMin(partitions int) int { return (3+partitions)*binary.MaxVarintLen64 + frameMax }

// Writer makes the chunks of an outline.
type Writer struct {
	emit  func(chunk []byte) error
	size  int
	next  []uint64 // by slot
	last  deletion.Mark
	chunk []byte
}

// NewWriter returns a writer for a log with so many partitions. emit gets each chunk, which has at most sizeMax bytes,
// and is valid only during that call.
func NewWriter(partitions, sizeMax int, emit func(chunk []byte) error) *Writer {
	return &Writer{emit: emit, size: min(chunkBytes+2*ChunkMin(partitions), sizeMax), next: make([]uint64, partitions)}
}

// Add takes the next frame of the log.
func (w *Writer) Add(f Frame) error {
	if len(w.chunk) == 0 {
		w.chunk = varint.Append(w.chunk, f.Index, uint64(f.Mark), uint64(len(w.next)))
		w.chunk = varint.Append(w.chunk, w.next...)
		w.last = f.Mark
	}
	w.chunk = varint.Append(w.chunk, uint64(f.Mark-w.last), f.Events, f.Slot)
	w.chunk = binary.LittleEndian.AppendUint32(w.chunk, f.CRC)
	w.next[f.Slot] += f.Events
	w.last = f.Mark
	if len(w.chunk)+frameMax <= w.size {
		return nil
	}
	return w.Flush()
}

// Flush ends the present chunk.
func (w *Writer) Flush() error {
	chunk := w.chunk
	if len(chunk) == 0 {
		return nil
	}
	w.chunk = chunk[:0]
	return w.emit(chunk)
}

// Sequences are the first sequences behind a place of an old log, by [Frame.Slot]. Those that are missing are 0.
type Sequences []uint64

// Last returns the last event of a partition before the place. buckets is the number of the old buckets.
func (s Sequences) Last(p event.PartitionID, buckets int) (_ event.Ref, found bool) {
	slot := int(p) / buckets
	if slot >= len(s) || s[slot] == 0 {
		return event.Ref{}, false
	}
	return event.Ref{Partition: p, Sequence: event.Sequence(s[slot] - 1)}, true
}

// Behind returns the sequences behind a place, or [ErrUnknownPlace] if the old log would have refused that place.
func (o Outline) Behind(at event.Place) (Sequences, error) {
	if at.Segment == 0 {
		return nil, nil
	}
	mark := deletion.MarkOf(at)
	if mark.Segment() != at.Segment || mark.Place(0).Offset != at.Offset {
		return nil, ErrUnknownPlace
	}
	m, err := o.search(func(f Frame) bool { return f.Mark > mark })
	switch {
	case err != nil:
		return nil, err
	case m.Mark == mark && (m.CRC == at.CRC || at.CRC == 0):
		unread := m.Events - min(m.Events, uint64(at.Item)+1)
		m.next[m.Slot] -= unread
	case at.CRC != 0 || !m.hasLater: // only a place that skips corruption has no checksum, and may lie between frames
		return nil, ErrUnknownPlace
	}
	return m.next, nil
}

// Has reports whether the old log had an entry with a checksum, and therefore all entries before that one.
func (o Outline) Has(index uint64, crc uint32) (bool, error) {
	m, err := o.search(func(f Frame) bool { return f.Index > index })
	return m.Index == index && m.CRC == crc, err
}

// Last returns the last frame of the old log, which is zero if that was empty.
func (o Outline) Last() (Frame, error) {
	m, err := o.search(func(Frame) bool { return false })
	return m.Frame, err
}

// A match is the last frame that a search accepts. The frame is zero if there is none.
type match struct {
	Frame
	next     Sequences // behind the frame
	hasLater bool
}

// search returns the frame before the first one for which isLater reports true.
func (o Outline) search(isLater func(Frame) bool) (best match, _ error) {
	for low, high := 0, o.Chunks; low < high; {
		middle := (low + high) / 2
		chunk, err := o.Read(middle)
		if err != nil {
			return match{}, err
		}
		switch m, err := searchChunk(chunk, isLater); {
		case err != nil:
			return match{}, err
		case m.Index == 0:
			best.hasLater = true
			high = middle
		case m.hasLater:
			return m, nil
		default:
			best.Frame, best.next = m.Frame, m.next
			low = middle + 1
		}
	}
	return best, nil
}

func searchChunk(chunk []byte, isLater func(Frame) bool) (m match, _ error) {
	r := varint.Reader{Rest: chunk}
	f := Frame{Index: r.Uint(), Mark: deletion.Mark(r.Uint())}
	m.next = make(Sequences, r.Count(1))
	for i := range m.next {
		m.next[i] = r.Uint()
	}
	for ; ; f.Index++ {
		f.Mark += deletion.Mark(r.Uint())
		f.Events = r.AtMost(math.MaxUint16)
		f.Slot = r.Uint()
		crc := r.Take(4)
		if r.Bad || f.Index == 0 || f.Slot >= uint64(len(m.next)) {
			return match{}, errMalformed
		}
		f.CRC = binary.LittleEndian.Uint32(crc)
		if isLater(f) {
			m.hasLater = true
			return m, nil
		}
		m.Frame = f
		m.next[f.Slot] += f.Events
		if len(r.Rest) == 0 {
			return m, nil
		}
	}
}
