// Package codec lets one function state the layout of a message, both for writing and for reading it:
//
//	func (m *Verdict) layout(c *codec.Coder) {
//		codec.Numbers(c, &m.Nonce, &m.Number)
//		codec.Texts(c, &m.Refusal)
//	}
//
// Writing changes no field, and checks no limit. Reading fills a zero message, never panics, and allocates at most a
// multiple of its input. After the first fault it reads nothing, so the caller need only look at Bad in the end.
package codec

import (
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"sierradb/internal/base/varint"
)

// A Coder appends a message to Out if Writes is set, and otherwise reads one.
type Coder struct {
	varint.Reader
	Out    []byte
	Writes bool
}

// Writer returns a coder that appends to dst.
func Writer(dst []byte) *Coder { return &Coder{Out: dst, Writes: true} }

// Reader returns a coder that reads b.
func Reader(b []byte) *Coder { return &Coder{Reader: varint.Reader{Rest: b}} }

// Append appends a message to dst.
func Append(dst []byte, layout func(*Coder)) []byte {
	c := Writer(dst)
	layout(c)
	return c.Out
}

// Read reads a message, and says whether it is well formed. What is left over came with a later version.
func Read(b []byte, layout func(*Coder)) bool {
	c := Reader(b)
	layout(c)
	return !c.Bad
}

// Require makes a reader fail unless a condition holds.
func (c *Coder) Require(holds bool) {
	if !holds && !c.Writes {
		c.Fail()
	}
}

// Set makes a reader fill in a field that the message has in another form.
func Set[T any](c *Coder, field *T, value T) {
	if !c.Writes {
		*field = value
	}
}

// Alloc returns what a field points to, which a reader first allocates.
func Alloc[T any](c *Coder, field **T) *T {
	if !c.Writes {
		*field = new(T)
	}
	return *field
}

// More says whether the message goes on. A writer goes on if isNeeded is set.
func (c *Coder) More(isNeeded bool) bool { return c.Writes && isNeeded || len(c.Rest) > 0 }

// Tag is a byte that may be absent, and says whether it is there. A writer adds it if isNeeded is set.
func (c *Coder) Tag(tag byte, isNeeded bool) bool {
	switch {
	case c.Writes && isNeeded:
		c.Out = append(c.Out, tag)
	case len(c.Rest) > 0 && c.Rest[0] == tag:
		c.Rest = c.Rest[1:]
	default:
		return false
	}
	return true
}

// Kind is a byte that must be there. It returns c.
func (c *Coder) Kind(kind byte) *Coder {
	c.Require(c.Tag(kind, true))
	return c
}

// Array is as many bytes as b has.
func (c *Coder) Array(b []byte) {
	if c.Writes {
		c.Out = append(c.Out, b...)
	} else {
		copy(b, c.Take(uint64(len(b))))
	}
}

// Slice is size bytes, which a reader does not copy.
func (c *Coder) Slice(field *[]byte, size uint64) {
	if c.Writes {
		c.Array(*field)
	} else {
		*field = c.Take(size)
	}
}

// Blob is a length, and a Slice of that size.
func (c *Coder) Blob(field *[]byte) {
	size := uint64(len(*field))
	Numbers(c, &size)
	c.Slice(field, size)
}

// Texts are a length and as many bytes each, which a reader copies.
func Texts[T ~string](c *Coder, fields ...*T) {
	for _, field := range fields {
		if c.Writes {
			c.Out = varint.AppendBytes(c.Out, string(*field))
		} else {
			*field = T(c.Bytes())
		}
	}
}

// Integer is the type of a number.
type Integer interface {
	~int | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Numbers are uvarints that fit their type, and are not negative.
func Numbers[T Integer](c *Coder, fields ...*T) { UpTo(c, math.MaxUint64, fields...) }

// UpTo is Numbers with a limit.
func UpTo[T Integer](c *Coder, limit uint64, fields ...*T) {
	for _, field := range fields {
		if c.Writes {
			c.Out = binary.AppendUvarint(c.Out, uint64(*field))
		} else if n := c.Uint(); n <= limit && T(n) >= 0 && uint64(T(n)) == n {
			*field = T(n)
		} else {
			c.Fail()
		}
	}
}

// Clamped is like UpTo, but a writer sends 0 for a negative number.
func Clamped[T Integer](c *Coder, limit uint64, field *T) {
	n := max(*field, 0)
	UpTo(c, limit, &n)
	Set(c, field, n)
}

// Fixed is numbers with the size of their type, with the lowest byte first.
func Fixed[T ~uint8 | ~uint16 | ~uint32 | ~uint64](c *Coder, fields ...*T) {
	for _, field := range fields {
		var b [8]byte
		binary.LittleEndian.PutUint64(b[:], uint64(*field))
		c.Array(b[:unsafe.Sizeof(*field)])
		Set(c, field, T(binary.LittleEndian.Uint64(b[:])))
	}
}

// Bits is a byte with a boolean in each bit, from the lowest on. It returns the byte, whose other bits mean nothing.
func (c *Coder) Bits(fields ...*bool) (b byte) {
	for i, field := range fields {
		if c.Writes && *field {
			b |= 1 << i
		}
	}
	Fixed(c, &b)
	for i, field := range fields {
		Set(c, field, b&(1<<i) != 0)
	}
	return b
}

// Flag is a byte that is 1 or 0. A reader takes all but 0 for true.
func (c *Coder) Flag(field *bool) { Set(c, field, c.Bits(field) != 0) }

// Bool is like Flag, but a reader takes a uvarint up to a limit.
func (c *Coder) Bool(limit uint64, field *bool) {
	if c.Writes {
		c.Flag(field)
	} else {
		*field = c.AtMost(limit) > 0
	}
}

// List is a count, and as many items. Each takes at least itemMin bytes, which bounds what a reader allocates. A reader
// reuses the memory of the list.
func List[T any](c *Coder, items *[]T, itemMin int, layout func(*T)) {
	ListUpTo(c, math.MaxInt, items, itemMin, layout)
}

// ListUpTo is List with a limit for the count.
func ListUpTo[T any](c *Coder, limit int, items *[]T, itemMin int, layout func(*T)) {
	if count := c.Length(len(*items), itemMin); !c.Writes && count <= limit {
		*items = append((*items)[:0], make([]T, count)...)
	} else {
		c.Require(count <= limit)
	}
	Each(*items, layout)
}

// Length is the count of a list, which it returns. A writer sends count.
func (c *Coder) Length(count, itemMin int) int {
	if !c.Writes {
		return c.Count(itemMin)
	}
	Numbers(c, &count)
	return count
}

// Each is a part of each item of an earlier list.
func Each[T any](items []T, layout func(*T)) {
	for i := range items {
		layout(&items[i])
	}
}

// Item returns item i of a list that a reader extends one by one.
func Item[T any](c *Coder, items *[]T, i int) *T {
	if !c.Writes {
		*items = append(*items, *new(T))
	}
	return &(*items)[i]
}

// Sized is a part with its length before it. Within the part, More says whether the part goes on.
func (c *Coder) Sized(layout func()) {
	if c.Writes {
		var size [binary.MaxVarintLen64]byte
		start := len(c.Out)
		layout()
		c.Out = slices.Insert(c.Out, start, binary.AppendUvarint(size[:0], uint64(len(c.Out)-start))...)
		return
	}
	part := c.Bytes()
	rest := c.Rest
	c.Rest = part
	layout()
	if !c.Bad {
		c.Rest = rest
	}
}
