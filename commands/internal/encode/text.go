package encode

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/google/uuid"
)

// The text of UUIDs, numbers and the names of fields, written eight bytes at a time.

// AppendUUID appends the text of a UUID.
func AppendUUID(b []byte, id uuid.UUID) []byte {
	n := len(b)
	b = slices.Grow(b, UUIDLen)[:n+UUIDLen]
	putUUID((*[UUIDLen]byte)(b[n:]), &id)
	return b
}

// putUUID makes eight digits at a time, since an event has three UUIDs.
func putUUID(text *[UUIDLen]byte, id *uuid.UUID) {
	le := binary.LittleEndian
	second, third := hexDigits(le.Uint32(id[4:])), hexDigits(le.Uint32(id[8:]))
	le.PutUint64(text[0:], hexDigits(le.Uint32(id[0:])))
	le.PutUint32(text[9:], uint32(second))
	le.PutUint32(text[14:], uint32(second>>32))
	le.PutUint32(text[19:], uint32(third))
	le.PutUint32(text[24:], uint32(third>>32))
	le.PutUint64(text[28:], hexDigits(le.Uint32(id[12:])))
	text[8], text[13], text[18], text[23] = '-', '-', '-', '-'
}

// hexDigits returns the eight digits of four bytes. In both numbers the first byte is the lowest.
func hexDigits(four uint32) uint64 {
	const each = 0x0101010101010101
	x := uint64(four)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x>>4 | x<<8) & (0x0f * each)
	letters := (x + 6*each) >> 4 & each
	return x + '0'*each + letters*('a'-'9'-1)
}

// UUIDLen is the length of a UUID as text.
const UUIDLen = 36

// A label is the constant text between two values.
type label struct {
	first, second [16]byte
	size          int
}

func newLabel(text string) label {
	l := label{size: len(text)}
	copy(l.second[:], text[copy(l.first[:], text):])
	return l
}

// The put functions store at w[n:], and return where their text ends. They may overwrite up to 32 bytes behind it.

func putLabel(w []byte, n int, l *label) int {
	to := (*[32]byte)(w[n:])
	*(*[16]byte)(to[:16]) = l.first
	*(*[16]byte)(to[16:]) = l.second
	return n + l.size
}

func putEnd(w []byte, n int) int {
	binary.LittleEndian.PutUint16(w[n:], '\n'<<8|'\r')
	return n + 2
}

func putNumber(w []byte, n int, v uint64) int {
	const zeros = 0x3030303030303030
	if v < 10 {
		w[n] = '0' + byte(v)
		return n + 1
	}
	if v >= 1e8 {
		n = putNumber(w, n, v/1e8)
		binary.LittleEndian.PutUint64(w[n:], eightDigits(v%1e8)+zeros)
		return n + 8
	}
	digits := eightDigits(v)
	leading := bits.TrailingZeros64(digits) &^ 7
	binary.LittleEndian.PutUint64(w[n:], (digits+zeros)>>(leading&63))
	return n + 8 - leading/8
}

// eightDigits returns the digits of a number below 1e8, the first one in the lowest byte. It divides the halves, then
// the quarters, side by side.
func eightDigits(v uint64) uint64 {
	halves := v/1e4 | v%1e4<<32
	hundreds := halves * 10486 >> 20 & 0x0000007f0000007f
	quarters := hundreds | (halves-100*hundreds)<<16
	tens := quarters * 103 >> 10 & 0x000f000f000f000f
	return tens | (quarters-10*tens)<<8
}
