package jsondata

import (
	"bytes"
	"encoding/json"
	"reflect"
	"regexp"
	"strconv"
	"unicode/utf8"
)

var plainTag = regexp.MustCompile(`^\w*(,omitempty|,omitzero)*$`)

// isFlat reports whether each field of a struct is stored in the plainest way, and has no parts to check.
func isFlat(t reflect.Type, fields []field) bool {
	if len(fields) != t.NumField() || len(fields) > 64 {
		return false
	}
	for i, f := range fields {
		declared, s := t.Field(i), f.shape
		if s.isPointer && s.element != nil {
			s = s.element
		}
		hasParts := s.kind != reflect.Invalid || s.isPointer || s.empty != ""
		if hasParts || declared.Anonymous || !plainTag.MatchString(declared.Tag.Get("json")) {
			return false
		}
	}
	return true
}

// decodeFlat decodes the usual event in one pass, where encoding/json and the check need three. It reports false for
// all that is not compact JSON with just the known fields, without nesting and escapes, and leaves that to them.
func decodeFlat(fields []field, text []byte, into reflect.Value) bool {
	if !utf8.Valid(text) {
		return false
	}
	var present uint64
	for separator := byte('{'); len(text) > 0 && text[0] == separator; separator = ',' {
		name, rest := cutString(text[1:])
		if name == nil || len(rest) == 0 || rest[0] != ':' {
			return false
		}
		i := indexOf(fields, name[1:len(name)-1])
		var value []byte
		value, text = cutValue(rest[1:])
		if i < 0 || len(value) == 0 || !fields[i].set(into.Field(i), value) {
			return false
		}
		present |= 1 << i
	}
	for i, f := range fields {
		if present&(1<<i) == 0 && !f.isOptional {
			return false
		}
	}
	return present != 0 && string(text) == "}"
}

// cutString returns the string at the start of a text with its quotes, or nil unless there is one without escapes.
func cutString(text []byte) (quoted, rest []byte) {
	if len(text) == 0 || text[0] != '"' {
		return nil, nil
	}
	for i, b := range text[1:] {
		if b == '"' {
			return text[:i+2], text[i+2:]
		}
		if b < ' ' || b == '\\' {
			break
		}
	}
	return nil, nil
}

// cutValue returns a string as cutString does, or else the characters that a number, true, false or null may have.
func cutValue(text []byte) (value, rest []byte) {
	if quoted, rest := cutString(text); quoted != nil {
		return quoted, rest
	}
	end := 0
	for end < len(text) && (text[end] >= '0' && text[end] <= '9' || text[end] >= 'a' && text[end] <= 'z' ||
		bytes.IndexByte([]byte("+-.E"), text[end]) >= 0) {
		end++
	}
	return text[:end], text[end:]
}

func (f *field) set(v reflect.Value, value []byte) bool {
	switch kind := f.shape.basic; {
	case value[0] == 'n' && !f.isOptional:
		return false
	case value[0] == '"' && kind == reflect.String && v.Type() != reflect.TypeFor[json.Number]():
		v.SetString(string(value[1 : len(value)-1]))
		return true
	case value[0] >= '1' && value[0] <= '9' && (kind == reflect.Int || kind == reflect.Int64):
		n, err := strconv.ParseInt(string(value), 10, v.Type().Bits())
		v.SetInt(n)
		return err == nil
	}
	return json.Unmarshal(value, v.Addr().Interface()) == nil
}
