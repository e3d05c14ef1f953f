package event

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"

	"sierradb/core/route"
	"sierradb/internal/base/varint"
)

// ParsePosition reads a position of a store with so many buckets and partitions. It returns an error that wraps
// ErrInvalid if text is none, or was cut off.
func ParsePosition(text []byte, buckets, partitions int) (Position, error) {
	p, appended, err := decodePosition(text, buckets, partitions)
	switch {
	case err != nil:
	case appended:
		at := p.Places[0]
		p.Places = make([]Place, buckets)
		p.Places[route.BucketOf(p.Partitions[0], buckets)] = at
	case len(p.Places) != buckets:
		err = errCutOff
	}
	return p, err
}

// Reached says whether a reader at one position has come as far as another one, such as that of an append. It returns
// an error that wraps ErrInvalid if either is no position, and ErrWrongPosition if they are of two stores.
func Reached(reader, wanted string) (bool, error) {
	const most = 1 << 16
	have, haveOne, err := decodePosition([]byte(reader), most, most)
	if err != nil {
		return false, err
	}
	want, wantOne, err := decodePosition([]byte(wanted), most, most)
	switch {
	case err != nil:
		return false, err
	case have.Cluster != want.Cluster || !haveOne && !wantOne && len(have.Places) != len(want.Places):
		return false, fmt.Errorf("%w: the positions are of two stores", ErrWrongPosition)
	case haveOne:
		return slices.Equal(have.Partitions, want.Partitions) &&
			!slices.ContainsFunc(want.Places, func(at Place) bool { return !have.Places[0].reached(at) }), nil
	case wantOne:
		return have.Places[route.BucketOf(want.Partitions[0], len(have.Places))].reached(want.Places[0]), nil
	}
	for b, at := range want.Places {
		if !have.Places[b].reached(at) {
			return false, nil
		}
	}
	return true, nil
}

// PlacesOf returns the places of a reader's position, one for each bucket of its store.
func PlacesOf(reader string) ([]Place, error) {
	const most = 1 << 16
	p, appended, err := decodePosition([]byte(reader), most, most)
	if err == nil && appended {
		return nil, fmt.Errorf("%w: expected the position of a reader, got that of an append", ErrInvalid)
	}
	return p.Places, err
}

func (p Place) reached(wanted Place) bool { return p.Compare(wanted) >= 0 }

var errCutOff = fmt.Errorf("%w: the position is cut off, or that of a store with other counts", ErrInvalid)

// decodePosition reads a position with at most so many buckets and partitions. That of an append has only the place of
// its partition.
func decodePosition(text []byte, buckets, partitions int) (p Position, appended bool, err error) {
	b, err := base64.RawURLEncoding.AppendDecode(nil, text)
	if err != nil || len(b) < 7 || b[0] != positionVersion && b[0] != appendedVersion {
		return p, false, fmt.Errorf("%w: it is no position", ErrInvalid)
	}
	r := positionReader{Reader: varint.Reader{Rest: b[1:]}}
	p.Cluster = r.word()
	appended = b[0] == appendedVersion
	if appended {
		p.Partitions, buckets = []PartitionID{PartitionID(r.AtMost(uint64(partitions - 1)))}, 1
	} else {
		r.selection(&p, partitions)
		p.Turn = BucketID(r.padded(padTurn, uint64(buckets-1)))
	}
	p.Places = make([]Place, 0, min(buckets, len(r.Rest)))
	for len(r.Rest) > 0 && len(p.Places) < buckets {
		p.Places = append(p.Places, r.place())
	}
	if r.Bad || len(r.Rest) > 0 || len(p.Places) == 0 {
		return p, false, errCutOff
	}
	switch {
	case r.hasBegun && appended:
		p.History = UnknownHistory
	case r.hasBegun:
		p.History = r.padding.history()
	}
	return p, appended, nil
}

// positionReader takes the bytes of a position apart.
type positionReader struct {
	varint.Reader
	padding  padding
	hasBegun bool // a place was read that is not the beginning of its log, so the padding is complete
}

func (r *positionReader) word() (n uint32) {
	if len(r.Rest) < 4 {
		r.Fail()
		return 0
	}
	n, r.Rest = binary.BigEndian.Uint32(r.Rest), r.Rest[4:]
	return n
}

// selection reads what a position is about.
func (r *positionReader) selection(p *Position, partitions int) {
	named := r.padded(padSelection, 2*uint64(partitions)+1)
	if named%2 > 0 {
		p.Streams = r.word()
		if p.Streams == 0 {
			r.Fail()
		}
	}
	last := uint64(0)
	for i := uint64(0); i < named/2 && !r.Bad; i++ {
		d := r.AtMost(uint64(partitions))
		last += d
		if last >= uint64(partitions) || i > 0 && d == 0 {
			r.Fail()
		}
		p.Partitions = append(p.Partitions, PartitionID(last))
	}
}

func (r *positionReader) place() Place {
	at := Place{Segment: r.padded(padSegment, 1<<40)}
	if at.Segment > 0 {
		offset := r.padded(padOffset, 1<<40)
		at.Offset = int64(offset/2) * 8
		if offset%2 > 0 {
			at.Item = uint16(r.padded(padItem, 1<<16-1))
		}
		at.CRC = r.word()
		r.hasBegun = true
	}
	return at
}
