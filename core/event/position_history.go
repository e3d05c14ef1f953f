package event

import "encoding/binary"

// History tells the stores apart that restores have made of one database. A store that was never restored has 0.
type History uint16

// UnknownHistory is the history of a position that names none, such as that of an append. All others are lower.
const UnknownHistory History = 5*7*4*3*5 - 1

// A position has no field for its history, because released servers and clients refuse a further field, and a Turn that
// is no bucket. But they all read a varint of up to 7 bytes, even if its last bytes add nothing to its value. So five
// varints are padded, and the numbers of their extra bytes are the digits of the history.
type padding [5]int

// The varints that are padded. The last three are those of the first place that is not the beginning of its log. A
// position without such a place is valid in all histories, and is not padded.
const (
	padSelection = iota
	padTurn
	padSegment
	padOffset
	padItem
)

// paddingBases are the bases of the digits. They keep each varint within 7 bytes.
var paddingBases = padding{padSelection: 5, padTurn: 7, padSegment: 4, padOffset: 3, padItem: 5}

// paddingMax is the most bytes by which a history makes a position longer.
const paddingMax = 4 + 6 + 3 + 2 + 4

func (h History) padding() (digits padding) {
	rest := int(min(h, UnknownHistory))
	for i := 0; rest > 0; i++ {
		digits[i] = rest % paddingBases[i]
		rest /= paddingBases[i]
	}
	return digits
}

func (digits padding) history() History {
	h := 0
	for i := len(digits) - 1; i >= 0; i-- {
		if digits[i] >= paddingBases[i] {
			return UnknownHistory
		}
		h = h*paddingBases[i] + digits[i]
	}
	return History(h)
}

// appendPadded appends a varint that has extra bytes.
func appendPadded(b []byte, n uint64, extra int) []byte {
	b = binary.AppendUvarint(b, n)
	for range extra {
		b[len(b)-1] |= 0x80
		b = append(b, 0)
	}
	return b
}

// padded reads a varint that may not be larger than limit, and notes its extra bytes as a digit of the history.
func (r *positionReader) padded(digit int, limit uint64) uint64 {
	before := len(r.Rest)
	n := r.AtMost(limit)
	if !r.hasBegun {
		var shortest [binary.MaxVarintLen64]byte
		r.padding[digit] = before - len(r.Rest) - binary.PutUvarint(shortest[:], n)
	}
	return n
}
