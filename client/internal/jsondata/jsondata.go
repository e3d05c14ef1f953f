// Package jsondata stores the data of event types as JSON. It uses encoding/json, but reports what that package would
// change or leave zero without an error.
package jsondata

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

// A Codec encodes and decodes the values of one type.
type Codec[T any] struct{ shape *shape }

// For returns the codec for a type, or an error if its values would not come back from JSON. It examines a type once.
func For[T any]() (Codec[T], error) {
	s, err := shapeFor(reflect.TypeFor[T]())
	return Codec[T]{s}, err
}

// A MissingError names a required part of the data that is missing or null. It quotes nothing but the type's own names.
type MissingError struct{ Path string }

func (e *MissingError) Error() string { return "data" + e.Path + " is missing" }

var (
	errNoUTF8 = errors.New("a text is not valid UTF-8")
	errNull   = errors.New("the data is null, which a reader takes for {}")
)

// Encode returns JSON that Decode accepts. A nil slice or map becomes an empty one, because other languages would
// take null for a missing value. If compares is set, it also returns the [Difference] of the data and its copy.
func (c Codec[T]) Encode(data T, compares bool) (payload []byte, changed string, _ error) {
	return c.shape.encode(&data, new(T), compares)
}

// encode takes pointers to the data, and to a zero value for its copy.
func (s *shape) encode(data, decoded any, compares bool) (payload []byte, changed string, _ error) {
	payload, err := json.Marshal(data)
	if err != nil {
		return nil, "", err
	}
	if hasReplacedBytes(payload) {
		return nil, "", errNoUTF8
	}
	if string(payload) == "null" && s.empty == "" {
		return nil, "", errNull
	}
	if err := unmarshal(payload, decoded); err != nil {
		return nil, "", err
	}
	found, err := s.check(payload, nil)
	if err != nil {
		return nil, "", err
	}
	if compares {
		changed = difference(reflect.ValueOf(data).Elem(), reflect.ValueOf(decoded).Elem())
	}
	if len(found.nulls) == 0 {
		return payload, changed, nil
	}
	var filled []byte
	copied := 0
	for _, n := range found.nulls {
		filled = append(append(filled, payload[copied:n.at]...), n.empty...)
		copied = n.at + len("null")
	}
	return append(filled, payload[copied:]...), changed, nil
}

// hasReplacedBytes finds the escape that encoding/json writes for invalid bytes. It writes a real U+FFFD as it is.
func hasReplacedBytes(payload []byte) bool {
	for at := 0; ; at++ {
		offset := bytes.Index(payload[at:], []byte(`\ufffd`))
		if offset < 0 {
			return false
		}
		at += offset
		if !isEscaped(payload, at) {
			return true
		}
	}
}

// Decode refuses data that lacks a required field. It takes an empty payload and null for {}. It also returns the names
// of the unknown fields that are neither null nor in unread. They may share the payload's memory.
func (c Codec[T]) Decode(payload []byte, unread []string) (zero T, unknown [][]byte, _ error) {
	data := new(T)
	unknown, err := c.shape.decode(payload, unread, reflect.ValueOf(data))
	if err != nil {
		return zero, nil, err
	}
	return *data, unknown, nil
}

func (s *shape) decode(payload []byte, unread []string, pointer reflect.Value) (unknown [][]byte, _ error) {
	if len(payload) == 0 || string(payload) == "null" {
		payload = []byte("{}")
	}
	quick := checker{scanner: scanner{text: payload}, unread: unread}
	if utf8.Valid(payload) && json.Valid(payload) && quick.decode(s, pointer.Elem()) {
		return quick.unknown, nil
	}
	pointer.Elem().SetZero()
	if err := unmarshal(payload, pointer.Interface()); err != nil {
		return nil, err
	}
	found, err := s.check(payload, unread)
	return found.unknown, err
}

func unmarshal(payload []byte, data any) error {
	if !utf8.Valid(payload) {
		return errNoUTF8
	}
	return json.Unmarshal(payload, data)
}

// check takes JSON that encoding/json has decoded into the shape's type.
func (s *shape) check(payload []byte, unread []string) (findings, error) {
	c := checker{scanner: scanner{text: payload}, unread: unread}
	if missing := c.check(s); missing != nil {
		return findings{}, missing
	}
	return c.findings, nil
}

// A checker compares JSON with a shape.
type checker struct {
	scanner
	findings
	unread []string
}

type findings struct {
	nulls   []null
	unknown [][]byte // names of fields
}

// A null stands for an empty slice or map.
type null struct {
	at    int
	empty string
}

func (c *checker) check(s *shape) *MissingError {
	switch first := c.peek(); {
	case first == 'n' && s.empty != "":
		c.nulls = append(c.nulls, null{c.at, s.empty})
	case first == 'n' && !s.isOptional:
		return new(MissingError)
	case first == 'n':
	case s.isPointer:
		return c.check(s.element)
	case s.kind == reflect.Struct && first == '{':
		return c.checkFields(s.fields)
	case s.kind != reflect.Invalid && s.kind != reflect.Struct && (first == '{' || first == '['):
		return c.checkElements(s, first == '{')
	}
	c.value()
	return nil
}

func (c *checker) checkFields(fields []field) *MissingError {
	isPresent := make([]bool, len(fields))
	c.enter()
	for c.more() {
		i := c.nextField(fields)
		if i < 0 || fields[i].isOptional && c.peek() == 'n' {
			c.value()
			continue
		}
		if missing := c.check(fields[i].shape); missing != nil {
			return &MissingError{"." + fields[i].name + missing.Path}
		}
		isPresent[i] = true
	}
	for i, f := range fields {
		if !isPresent[i] && !f.isOptional {
			return &MissingError{"." + f.name}
		}
	}
	return nil
}

// nextField moves behind the name of a member, and returns the index of its field, or -1.
func (c *checker) nextField(fields []field) int {
	name := c.key()
	i := indexOf(fields, name)
	if i < 0 && c.peek() != 'n' && !slices.Contains(c.unread, string(name)) {
		c.unknown = append(c.unknown, name)
	}
	return i
}

// indexOf finds a field as encoding/json does: by its exact name, or else without regard to case.
func indexOf(fields []field, name []byte) int {
	if i := slices.IndexFunc(fields, func(f field) bool { return f.name == string(name) }); i >= 0 {
		return i
	}
	return slices.IndexFunc(fields, func(f field) bool { return strings.EqualFold(f.name, string(name)) })
}

func (c *checker) checkElements(s *shape, hasKeys bool) *MissingError {
	count := 0
	c.enter()
	for ; c.more(); count++ {
		if hasKeys {
			c.value()
		}
		if missing := c.check(s.element); missing != nil {
			return &MissingError{"[]" + missing.Path}
		}
	}
	if s.kind == reflect.Array && count != s.length {
		return &MissingError{" with the length of its array"}
	}
	return nil
}
