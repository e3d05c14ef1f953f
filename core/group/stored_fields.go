package group

import (
	"slices"

	"sierradb/internal/base/varint"
)

// Since format 8, the extension of a group and a Progress end with optional fields: each is a tag, and a value with its
// length. A field is left out while it has its default, so what needs none is stored as in format 7.

// A field says how an optional part of a T is stored.
type field[T any] struct {
	tag    uint64
	encode func(*T) []byte // returns nil if the field is left out
	decode func(*decoder, *T)
}

// encodeFields returns the fields that v needs, or nil if it needs none.
func encodeFields[T any](fields []field[T], v *T) (b []byte) {
	for _, f := range fields {
		if value := f.encode(v); value != nil {
			b = varint.AppendBytes(varint.Append(b, f.tag), value)
		}
	}
	return b
}

// decodeFields reads fields up to the end. An unknown tag is an error, because a group that ignored a field could
// deliver events which it has to keep back.
func decodeFields[T any](d *decoder, fields []field[T], v *T) {
	for len(d.Rest) > 0 {
		tag := d.Uint()
		value := newDecoder(d.Bytes())
		i := slices.IndexFunc(fields, func(f field[T]) bool { return f.tag == tag })
		if i >= 0 {
			fields[i].decode(&value, v)
		}
		if i < 0 || value.Bad {
			d.Fail()
		}
	}
}

// numbersIf returns the value of a field that consists of numbers, or nil if the field is not needed.
func numbersIf(isNeeded bool, numbers ...uint64) []byte {
	if !isNeeded {
		return nil
	}
	return varint.Append([]byte{}, numbers...)
}
