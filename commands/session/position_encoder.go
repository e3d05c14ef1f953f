package session

import (
	"encoding/base64"
	"encoding/binary"
	"slices"

	"sierradb/core/event"
)

// positionEncoder returns the same text as [event.Position.Append], by changing the text of the previous position. The
// positions of neighbouring events differ in one place, and a position has a place for each bucket.
//
// A position consists of a head and of plain places. In a restored store, the head reaches up to the first place that
// is not the beginning of its log, because that place is padded. Only plain places are patched.
type positionEncoder struct {
	last   event.Position // a copy of the one that raw and text stand for
	plain  int            // the first bucket with a plain place
	starts []int32        // of each plain place in raw, by bucket, and then the end of raw
	raw    []byte
	text   []byte // raw in base64
}

// encode returns the text of a position, which is valid until the next call.
func (e *positionEncoder) encode(p *event.Position) []byte {
	if !e.hasHeadOf(p) {
		e.encodeAll(p)
		return e.text
	}
	last := e.last.Places[:len(p.Places)]
	for b := e.plain; b < len(last); b++ {
		if p.Places[b] != last[b] && !e.patch(b, p.Places[b]) {
			e.encodeRest(p, b, int(e.starts[b]))
			break
		}
	}
	return e.text
}

// hasHeadOf reports whether a position differs from the last one in plain places at most.
func (e *positionEncoder) hasHeadOf(p *event.Position) bool {
	last := &e.last
	return e.raw != nil && p.Cluster == last.Cluster && p.Streams == last.Streams && p.Turn == last.Turn &&
		p.History == last.History && slices.Equal(p.Partitions, last.Partitions) &&
		len(p.Places) == len(last.Places) && slices.Equal(p.Places[:e.plain], last.Places[:e.plain])
}

// encodeAll encodes a position without the help of the last one.
func (e *positionEncoder) encodeAll(p *event.Position) {
	e.plain = 0
	if p.History != 0 {
		e.plain = 1 + slices.IndexFunc(p.Places, func(at event.Place) bool { return at.Segment > 0 })
		if e.plain == 0 {
			e.plain = len(p.Places)
		}
	}
	head := *p
	head.Places = p.Places[:e.plain]
	e.text = head.Append(e.text[:0])
	e.raw, _ = base64.RawURLEncoding.AppendDecode(e.raw[:0], e.text)

	head.Partitions = append(e.last.Partitions[:0], p.Partitions...)
	head.Places = append(e.last.Places[:0], p.Places...)
	e.last = head
	e.starts = slices.Grow(e.starts[:0], len(p.Places)+1)[:len(p.Places)+1]
	e.encodeRest(p, e.plain, len(e.raw))
}

// encodeRest encodes the places from that of a bucket on, which begins at start in raw.
func (e *positionEncoder) encodeRest(p *event.Position, bucket, start int) {
	e.raw = e.raw[:start]
	for b := bucket; b < len(p.Places); b++ {
		e.starts[b] = int32(len(e.raw))
		e.raw = appendPlainPlace(e.raw, p.Places[b])
	}
	e.starts[len(p.Places)] = int32(len(e.raw))
	copy(e.last.Places[bucket:], p.Places[bucket:])
	group := start / 3 // base64 turns each 3 bytes into 4
	e.text = base64.RawURLEncoding.AppendEncode(e.text[:4*group], e.raw[3*group:])
}

// patch overwrites the place of a bucket. It returns false if the new place has another length.
func (e *positionEncoder) patch(bucket int, at event.Place) bool {
	var room [32]byte
	place := appendPlainPlace(room[:0], at)
	start, end := int(e.starts[bucket]), int(e.starts[bucket+1])
	if len(place) != end-start {
		return false
	}
	copy(e.raw[start:], place)
	e.last.Places[bucket] = at
	first, behind := start/3, (end+2)/3 // the groups of 3 bytes that the place touches
	base64.RawURLEncoding.Encode(e.text[4*first:], e.raw[3*first:min(3*behind, len(e.raw))])
	return true
}

// appendPlainPlace appends a place without padding, as docs/internals/positions.md specifies it.
func appendPlainPlace(b []byte, at event.Place) []byte {
	b = binary.AppendUvarint(b, at.Segment)
	if at.Segment == 0 {
		return b
	}
	offset := uint64(at.Offset) / 8 * 2
	if at.Item > 0 {
		b = binary.AppendUvarint(binary.AppendUvarint(b, offset+1), uint64(at.Item))
	} else {
		b = binary.AppendUvarint(b, offset)
	}
	return binary.BigEndian.AppendUint32(b, at.CRC)
}

// positionText returns the text of a position, which is valid until the next call.
func (s *Session) positionText(p *event.Position) []byte {
	if s.positions == nil {
		s.positions = new(positionEncoder)
		s.busy = true
	}
	return s.positions.encode(p)
}

// positionMax returns the most bytes that a position of some sources takes in a reply or push, with its name.
func (s *Session) positionMax(sources []event.Source) int {
	return event.PositionMax(s.store.Info().Buckets, min(len(sources), s.partitions)) +
		len("+position\r\n$1000000\r\n\r\n")
}
