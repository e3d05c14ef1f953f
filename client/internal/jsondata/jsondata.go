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

// StoredName returns the name in JSON of a struct field at any depth. It returns its argument if the type has no such
// field, or also stores one under that name.
func (c Codec[T]) StoredName(field string) string {
	if name, ok := c.shape.renamed[field]; ok {
		return name
	}
	return field
}

// A MissingError names a required part of the data that is missing or null. It quotes nothing but the type's own names.
type MissingError struct{ Path string }

func (e *MissingError) Error() string { return "data" + e.Path + " is missing" }

// A VaryingError names a part of the data that differs between two reads of one payload.
type VaryingError struct{ Part string }

func (e *VaryingError) Error() string {
	return e.Part + " gets a new value at each read: give the field a constant default, or derive it from stored fields"
}

// A ChangedError names the first part of some data that does not come back from JSON as it is.
type ChangedError struct{ Path string }

func (e *ChangedError) Error() string {
	return "data" + e.Path + " does not come back from JSON as it is"
}

var (
	errNoUTF8 = errors.New("a text is not valid UTF-8")
	errNull   = errors.New("the data is null, which a reader takes for {}")
)

// Encode returns JSON that Decode takes for the same data, apart from the struct fields with the names in unstored. A
// nil slice or map becomes an empty one, because other languages would take null for a missing value. It also returns
// the unknown fields, as Decode does.
func (c Codec[T]) Encode(data T, unstored, unread []string) (payload []byte, unknown []string, _ error) {
	return c.shape.encode(reflect.ValueOf(&data).Elem(), unstored, unread)
}

// encode takes an addressable value.
func (s *shape) encode(data reflect.Value, unstored, unread []string) (payload []byte, unknown []string, _ error) {
	payload, err := json.Marshal(data.Addr().Interface())
	if err != nil {
		return nil, nil, err
	}
	if hasReplacedBytes(payload) {
		return nil, nil, errNoUTF8
	}
	if string(payload) == "null" && s.empty == "" {
		return nil, nil, errNull
	}
	if !s.isLossless || s.hasTimes && hasOffsetWithSeconds(data) {
		decoded := reflect.New(data.Type())
		if !utf8.Valid(payload) { // an encoder of the program may write any bytes
			return nil, nil, errNoUTF8
		}
		if err := s.unmarshal(payload, decoded.Interface()); err != nil {
			return nil, nil, err
		}
		if path, differs := newComparison(unstored).compare(data, decoded.Elem()); differs {
			return nil, nil, &ChangedError{path}
		}
	}
	if s.isLossless && s.isAllPlain && !bytes.Contains(payload, []byte("null")) {
		return payload, nil, nil // the declaration shows that each field is there once, under its name
	}
	found, err := s.check(payload, unread)
	if err != nil {
		return nil, nil, err
	}
	if len(found.nulls) == 0 {
		return payload, found.unknown, nil
	}
	var filled []byte
	copied := 0
	for _, n := range found.nulls {
		filled = append(append(filled, payload[copied:n.at]...), n.empty...)
		copied = n.at + len("null")
	}
	return append(filled, payload[copied:]...), found.unknown, nil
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
// of the unknown fields that are neither null nor in unread, where "*" stands for all names.
func (c Codec[T]) Decode(payload []byte, unread []string) (zero T, unknown []string, _ error) {
	data := new(T)
	unknown, err := c.shape.decode(payload, unread, reflect.ValueOf(data))
	if err != nil {
		return zero, nil, err
	}
	return *data, unknown, nil
}

func (s *shape) decode(payload []byte, unread []string, pointer reflect.Value) (unknown []string, _ error) {
	if len(payload) == 0 || string(payload) == "null" {
		payload = []byte("{}")
	}
	quick := checker{scanner: scanner{text: payload}, unread: unread}
	if utf8.Valid(payload) && json.Valid(payload) && quick.decode(s, pointer.Elem()) {
		return quick.unknown, quick.failure
	}
	pointer.Elem().SetZero()
	err := unmarshal(payload, pointer.Interface())
	var refused []string
	if refusedField(err) != "" {
		payload, refused = withoutRefused(pointer.Type().Elem(), payload)
		pointer.Elem().SetZero()
		err = unmarshal(payload, pointer.Interface())
	}
	if err != nil {
		return nil, err
	}
	found, err := s.check(payload, unread)
	refused = slices.DeleteFunc(refused, func(name string) bool { return IsUnread(name, unread) })
	return append(refused, found.unknown...), err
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
	return c.findings, c.failure
}

// CheckCustom returns an error if a part of T with its own methods for JSON does not read all of its part of a payload.
// encoding/json must have decoded that payload into a T.
func CheckCustom[T any](payload []byte) error {
	s, err := shapeFor(reflect.TypeFor[T]())
	if err != nil || s.isLossless { // a type with an interface has no shape
		return nil
	}
	found, err := s.check(payload, nil)
	if len(found.unknown) > 0 {
		return errors.New("a decoder does not read all fields")
	}
	return err
}

// A checker compares JSON with a shape.
type checker struct {
	scanner
	findings
	unread []string
	field  []byte // the name of the last one that has begun
}

type findings struct {
	nulls   []null
	unknown []string // names of fields
	failure error    // a VaryingError or a RoundedError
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
	case s.custom != nil:
		return c.checkCustomValue(s)
	case s.kind == reflect.Struct && first == '{':
		return c.checkFields(s.fields)
	case s.kind != reflect.Invalid && s.kind != reflect.Struct && (first == '{' || first == '['):
		return c.checkElements(s, first == '{')
	case s.basic == reflect.Float32:
		if !fitsFloat32(c.value()) {
			c.failure = &RoundedError{Field: string(c.field)}
		}
		return nil
	case s.basic == reflect.Float64:
		if !fitsFloat64(c.value()) {
			c.failure = &RoundedError{Field: string(c.field), IsFloat64: true}
		}
		return nil
	}
	c.value()
	return nil
}

// checkCustomValue takes a type that decodes itself, or a struct that only encodes itself, and so may add fields.
func (c *checker) checkCustomValue(s *shape) *MissingError {
	start, known := c.at, len(c.unknown)
	if s.kind != reflect.Struct || c.peek() != '{' {
		c.checkCustom(s, c.value())
		return nil
	}
	missing := c.checkFields(s.fields)
	if missing == nil && len(c.unknown) > known {
		c.unknown = c.unknown[:known]
		c.checkCustom(s, c.text[start:c.at])
	}
	return missing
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
		if isPresent[i] { // encoding/json drops the first of two values, such as those of id and ID
			c.noteUnknown([]byte(fields[i].name))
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
	c.field = name
	i := indexOf(fields, name)
	if i < 0 && c.peek() != 'n' {
		c.noteUnknown(name)
	}
	return i
}

func (c *checker) noteUnknown(name []byte) {
	if !IsUnread(string(name), c.unread) {
		c.unknown = append(c.unknown, string(name))
	}
}

// IsUnread reports whether a list has a name, or "*".
func IsUnread(name string, unread []string) bool {
	return slices.Contains(unread, name) || slices.Contains(unread, "*")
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
