// Package varint writes and reads encodings that are made of uvarints, and of bytes with their length before them.
package varint

import "encoding/binary"

// Append appends numbers to dst.
func Append(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// AppendBytes appends the length of v, and v.
func AppendBytes[T string | []byte](dst []byte, v T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(v))), v...)
}

// Reader takes bytes apart, and never panics. After the first fault none are left and all that it returns is zero, so
// that a decoder need only look at Bad when it is through.
type Reader struct {
	Rest []byte
	Bad  bool
}

// Fail notes a fault.
func (r *Reader) Fail() { r.Rest, r.Bad = nil, true }

// Uint reads a number.
func (r *Reader) Uint() uint64 {
	n, size := binary.Uvarint(r.Rest)
	if size <= 0 {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[size:]
	return n
}

// AtMost reads a number that may not be larger than limit.
func (r *Reader) AtMost(limit uint64) uint64 {
	n := r.Uint()
	if n > limit {
		r.Fail()
		return 0
	}
	return n
}

// Count reads the length of a list whose items take at least size bytes each, so that a lie can't make the caller
// allocate more than a multiple of the input.
func (r *Reader) Count(size int) int {
	n := r.Uint()
	if n > uint64(len(r.Rest)/size) {
		r.Fail()
		return 0
	}
	return int(n)
}

// Take reads n bytes without copying them. It returns nil for none.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.Rest)) {
		r.Fail()
		return nil
	}
	if n == 0 {
		return nil
	}
	v := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return v
}

// Bytes reads a length and takes as many bytes.
func (r *Reader) Bytes() []byte { return r.Take(r.Uint()) }
