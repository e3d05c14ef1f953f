package jsondata

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"regexp"
	"strconv"
)

var plainTag = regexp.MustCompile(`^\w*(,omitempty|,omitzero)*$`)

// isPlain reports whether each field of a struct is stored under a name of its own, and without a conversion.
func isPlain(t reflect.Type, fields []field) bool {
	for declared := range t.Fields() {
		if declared.Anonymous || !plainTag.MatchString(declared.Tag.Get("json")) {
			return false
		}
	}
	return len(fields) == t.NumField() && len(fields) <= 64
}

// decode checks the next value while it stores it in a zero value, which saves the second pass that the check would
// need. It leaves all but plain structs, slices and scalars to encoding/json. It reports false for anything
// unusual, such as a field that is missing or repeated.
func (c *checker) decode(s *shape, into reflect.Value) bool {
	switch first := c.peek(); {
	case s.isPointer && first != 'n':
		into.Set(reflect.New(into.Type().Elem()))
		return c.decode(s.element, into.Elem())
	case s.isPlain && first == '{':
		return c.decodeFields(s.fields, into)
	case s.kind == reflect.Slice && first == '[':
		return c.decodeElements(s.element, into)
	}
	start := c.at
	return c.check(s) == nil && s.set(into, c.text[start:c.at])
}

func (c *checker) decodeFields(fields []field, into reflect.Value) bool {
	var present uint64
	c.enter()
	for c.more() {
		i := c.nextField(fields)
		if i < 0 {
			c.value()
			continue
		}
		if present&(1<<i) != 0 || !c.decode(fields[i].shape, into.Field(i)) {
			return false
		}
		present |= 1 << i
	}
	for i, f := range fields {
		if present&(1<<i) == 0 && !f.isOptional {
			return false
		}
	}
	return true
}

func (c *checker) decodeElements(element *shape, into reflect.Value) bool {
	into.Set(reflect.MakeSlice(into.Type(), 0, 0))
	c.enter()
	for i := 0; c.more(); i++ {
		into.Grow(1)
		into.SetLen(i + 1)
		if !c.decode(element, into.Index(i)) {
			return false
		}
	}
	return true
}

// set stores a valid value of JSON.
func (s *shape) set(v reflect.Value, value []byte) bool {
	switch {
	case s.basic == reflect.Invalid:
	case s.basic == reflect.String && isPlainText(value) && v.Type() != reflect.TypeFor[json.Number]():
		v.SetString(string(value[1 : len(value)-1]))
		return true
	case s.basic == reflect.Bool:
		v.SetBool(value[0] == 't')
		return value[0] == 't' || value[0] == 'f'
	case v.CanInt():
		n, err := strconv.ParseInt(string(value), 10, v.Type().Bits())
		v.SetInt(n)
		return err == nil
	case v.CanUint():
		n, err := strconv.ParseUint(string(value), 10, v.Type().Bits())
		v.SetUint(n)
		return err == nil
	case v.CanFloat():
		n, err := strconv.ParseFloat(string(value), v.Type().Bits())
		v.SetFloat(n)
		return err == nil
	}
	return s.unmarshal(value, v.Addr().Interface()) == nil
}

// isPlainText reports whether a value of JSON is a string without escapes.
func isPlainText(value []byte) bool { return value[0] == '"' && bytes.IndexByte(value, '\\') < 0 }

// unmarshal is json.Unmarshal for a valid value without white space around it. It calls the type's own method itself,
// because encoding/json would first scan the value twice.
func (s *shape) unmarshal(value []byte, pointer any) error {
	if s.hasMethodsOfV1 && value[0] != 'n' {
		switch decoder := pointer.(type) {
		case json.Unmarshaler:
			return decoder.UnmarshalJSON(value)
		case encoding.TextUnmarshaler:
			if isPlainText(value) {
				return decoder.UnmarshalText(value[1 : len(value)-1])
			}
		}
	}
	return json.Unmarshal(value, pointer)
}
