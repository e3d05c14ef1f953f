package index

import (
	"bytes"
	"encoding/binary"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"

	"github.com/google/uuid"
)

// An index file is a sorted list of records. There is one for each event id, and one for each run of events of a
// partition or stream, which says where they are. Some entries of the log have one, too, and some streams:
//
//	c | as t, for a category; in format 2 such a record begins with t
//	e | entry u48                                                    location
//	g | key of the last stream, without s and number                 the first one's, with s: all have no events left
//	i | id 16 | partition u16                                        location
//	k | stream id, escaped | key 16 | partition u16                  nothing: the stream lives under a key of its own
//	p | partition u16 | first sequence u48                           count uvarint | locations
//	s | stream id, escaped | key 16 | partition u16 | first u48      count uvarint | locations | sequences (format 3)
//	t | hash of a term u64 | partition u16 | last sequence u48       distances to the sequences before it, uvarints
//	u | due time u48 | partition u16 | sequence u48                  hashes of name and category, u16 each | location
//
// In format 3 the terms file has the records g, t and u. Numbers in keys are big endian, so that the order of the bytes
// is that of the numbers.
const (
	categoryRecord  = 'c'
	entryRecord     = 'e'
	goneRecord      = 'g'
	idRecord        = 'i'
	keyedRecord     = 'k'
	partitionRecord = 'p'
	streamRecord    = 's'
	termRecord      = 't'
	dueRecord       = 'u'
)

const (
	numberSize = 6
	numberMax  = 1<<(8*numberSize) - 1
	// runLength is the most events of one record.
	runLength = 128
	// idKeySize is the length of an id's key without its partition.
	idKeySize = 1 + 16
)

func appendIDKey(dst []byte, id *uuid.UUID) []byte {
	return append(append(dst, idRecord), id[:]...)
}

func appendPartitionKey(dst []byte, p event.PartitionID) []byte {
	return binary.BigEndian.AppendUint16(append(dst, partitionRecord), uint16(p))
}

// appendStreamKey appends the key of a stream without a number. The stream id ends with 0 1, and a 0 in it becomes
// 0 255: so no stream id is the beginning of another one, and the order stays that of the ids.
func appendStreamKey(dst []byte, s *streamKey) []byte {
	dst = append(dst, streamRecord)
	dst = appendEscaped(dst, s.key.ID)
	dst = append(append(dst, 0, 1), s.key.Key[:]...)
	return binary.BigEndian.AppendUint16(dst, uint16(s.partition))
}

// appendGoneKey appends the key of a run of streams without events that ends with the stream whose key is source.
func appendGoneKey(dst, source []byte) []byte { return append(append(dst, goneRecord), source[1:]...) }

// nameOf returns the key of a stream up to the end of its id.
func nameOf(key []byte) []byte { return key[:max(0, len(key)-len(uuid.UUID{})-2)] }

func appendEscaped(dst []byte, id string) []byte {
	for i := range len(id) {
		dst = append(dst, id[i])
		if id[i] == 0 {
			dst = append(dst, 255)
		}
	}
	return dst
}

var errRecord = sorted.ErrRecord

// decodeStreamKey returns the stream of a key that appendStreamKey made.
func decodeStreamKey(b []byte) (s streamKey, err error) {
	if len(b) < 1+2+16+2 {
		return s, errRecord
	}
	id, rest := b[1:len(b)-20], b[len(b)-18:]
	zeros := bytes.Count(id, []byte{0})
	if b[len(b)-20] != 0 || b[len(b)-19] != 1 || zeros > 0 && bytes.Count(id, []byte{0, 255}) != zeros {
		return s, errRecord
	}
	if zeros > 0 {
		id = bytes.ReplaceAll(id, []byte{0, 255}, []byte{0})
	}
	s.key.ID = string(id)
	copy(s.key.Key[:], rest)
	s.partition = event.PartitionID(binary.BigEndian.Uint16(rest[16:]))
	return s, nil
}

// appendNumber appends the number of an event, or the highest possible one.
func appendNumber(dst []byte, n uint64) []byte {
	n = min(n, numberMax)
	return binary.BigEndian.AppendUint32(append(dst, byte(n>>40), byte(n>>32)), uint32(n))
}

// splitNumber divides the key of a run into its source and the number of its first event.
func splitNumber(key []byte) (source []byte, first uint64, err error) {
	n := len(key) - numberSize
	if n < 1 {
		return nil, 0, errRecord
	}
	b := key[n:]
	return key[:n], uint64(b[0])<<40 | uint64(b[1])<<32 | uint64(binary.BigEndian.Uint32(b[2:])), nil
}

// appendLocations appends locations in the order of the log. Each is stored as the distance to the one before it:
//
//	segments further, times 2, and 1 if item is not 0 | offset, or distance if the segment is the same | item
func appendLocations(dst []byte, list []Location) []byte {
	var last Location
	for _, at := range list {
		further, offset := uint64(at.Segment-last.Segment), uint64(at.Offset)/8
		if further == 0 {
			offset -= uint64(last.Offset) / 8
		}
		further *= 2
		if at.Item > 0 {
			further++
		}
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, further), offset)
		if at.Item > 0 {
			dst = binary.AppendUvarint(dst, uint64(at.Item))
		}
		last = at
	}
	return dst
}

// decodeLocations appends n locations to dst, and returns the bytes behind them.
func decodeLocations(dst []Location, b []byte, n uint64) (_ []Location, rest []byte, err error) {
	d := locationDecoder{rest: b}
	dst, err = d.decode(dst, 0, n)
	return dst, d.rest, err
}

// locationDecoder reads what appendLocations has written.
type locationDecoder struct {
	rest []byte
	last Location
}

// decode passes over some locations, and appends the next n to dst.
func (d *locationDecoder) decode(dst []Location, skipped, n uint64) ([]Location, error) {
	b, at := d.rest, d.last
	for i := range skipped + n {
		switch {
		case len(b) < 2:
			return dst, errRecord
		case b[0] == 0 && b[1] < 0x80: // the first two cases are frames of the same segment, with one event each
			at.Offset += int64(b[1]) * 8
			at.Item = 0
			b = b[2:]
		case b[0] == 0 && len(b) > 2 && b[2] < 0x80:
			at.Offset += (int64(b[1]&0x7f) | int64(b[2])<<7) * 8
			at.Item = 0
			b = b[3:]
		default:
			at, b = nextLocation(at, b)
			if b == nil {
				return dst, errRecord
			}
		}
		if i >= skipped {
			dst = append(dst, at)
		}
	}
	d.rest, d.last = b, at
	return dst, nil
}

// nextLocation decodes the location behind last, and returns the bytes behind it: nil if a number is cut off.
func nextLocation(last Location, b []byte) (Location, []byte) {
	number := func() (n uint64) {
		if len(b) > 0 && b[0] < 0x80 { // as within a transaction
			n, b = uint64(b[0]), b[1:]
			return n
		}
		if n, size := binary.Uvarint(b); size > 0 {
			b = b[size:]
			return n
		}
		b = nil
		return 0
	}
	further, offset := number(), number()
	at := Location{Segment: last.Segment + int(further/2), Offset: int64(offset) * 8}
	if further/2 == 0 {
		at.Offset += last.Offset
	}
	if further%2 == 1 {
		at.Item = uint16(number())
	}
	return at, b
}
