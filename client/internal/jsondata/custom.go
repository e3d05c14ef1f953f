package jsondata

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
)

// No declaration tells which fields a type with its own methods for JSON reads. A stored field counts as read if the
// type writes it back with the same value, or if its decoder fails or gives other data for another value.

var errPanic = errors.New("the decoder has panicked")

// checkCustom finds the unknown fields and the generated defaults in a value of a type with its own methods for JSON.
func (c *checker) checkCustom(s *shape, text []byte) {
	if bytes.IndexByte(text, '{') < 0 && bytes.IndexByte(text, '[') < 0 {
		return
	}
	first, err := s.read(text)
	if err != nil || bytes.Equal(first.written, text) { // the decoder of the whole payload reports the error
		return
	}
	second, _ := s.read(text)
	path, isVarying := first.difference(second)
	if isVarying && !bytes.Equal(first.written, second.written) {
		c.failure = &VaryingError{Part: s.custom.Name() + path}
		return
	}
	stored := treeOf(text)
	reread := func() (reading, error) {
		text, _ := json.Marshal(stored) // it has come from JSON
		return s.read(text)
	}
	original := first
	isNoticed := func() bool {
		changed, err := reread()
		if isVarying { // in a part that is not stored, such as the time of the read
			return err != nil || !bytes.Equal(original.written, changed.written)
		}
		_, differs := original.difference(changed)
		return err != nil || differs
	}
	if written := treeOf(first.written); !comesBack(stored, written) {
		if original, err = reread(); err == nil { // a decoder may keep the spelling and the order of the fields
			p := prober{c, isNoticed, map[string][]bool{}}
			p.findUnread(part{stored: stored, written: written, field: string(c.field), replace: func(v any) { stored = v }})
		}
	}
}

// comesBack reports whether one tree has all values of another.
func comesBack(stored, written any) bool {
	switch stored := stored.(type) {
	case nil:
		return true
	case []any:
		others, isList := written.([]any)
		return isList && slices.EqualFunc(stored, others, comesBack)
	case map[string]any:
		others, isObject := written.(map[string]any)
		for name, value := range stored {
			if !comesBack(value, others[name]) {
				return false
			}
		}
		return isObject
	}
	if stored == written {
		return true
	}
	number, err := strconv.ParseFloat(fmt.Sprint(stored), 64) // a decimal may drop the zero of "1.10"
	other, otherErr := strconv.ParseFloat(fmt.Sprint(written), 64)
	return err == nil && otherErr == nil && number == other
}

// treeOf returns nil for an empty text.
func treeOf(text []byte) (tree any) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&tree)
	return tree
}

// A reading is decoded data, with the JSON that its type writes for it. That is empty if the encoder fails.
type reading struct {
	data    reflect.Value
	written []byte
}

func (s *shape) read(text []byte) (r reading, err error) {
	defer func() { _ = recover() }() // the program's methods may not expect otherValue
	r.data = reflect.New(s.custom).Elem()
	err = errPanic
	err = s.unmarshal(text, r.data.Addr().Interface())
	if err == nil {
		r.written = s.writeBack(r.data.Addr().Interface(), text)
	}
	return r, err
}

// writeBack returns the JSON of data that was read from a text. If an encoder returns that very text, encoding/json
// need not scan it.
func (s *shape) writeBack(data any, text []byte) []byte {
	if encoder, ok := data.(json.Marshaler); ok && s.hasMethodsOfV1 {
		written, err := encoder.MarshalJSON()
		if err != nil || len(written) == 0 {
			return nil
		}
		if bytes.Equal(written, text) {
			return text
		}
		data = json.RawMessage(written)
	}
	written, _ := json.Marshal(data)
	return written
}

func (r reading) difference(other reading) (path string, differs bool) {
	return differenceEitherWay(r.data, other.data)
}
