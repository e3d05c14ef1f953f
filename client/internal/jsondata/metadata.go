package jsondata

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"
)

// The fields of an event's metadata that belong to its type.
const (
	schemaField    = "schema"
	skippableField = "$skippable"
)

// SchemaOf returns the schema that metadata states, 1 if it states none, or 0 if its value is no schema.
func SchemaOf(metadata []byte) int {
	stated := fieldOf(metadata, schemaField)
	if stated == nil {
		return 1
	}
	return schemaIn(stated)
}

func schemaIn(stated []byte) int {
	// JavaScript can't tell 2.0 from 2.
	schema, err := strconv.ParseFloat(string(stated), 64)
	if err != nil || schema < 1 || schema > math.MaxInt32 || schema != math.Trunc(schema) {
		return 0
	}
	return int(schema)
}

// SkippableOf returns the sorted names that metadata marks as skippable. Only a list of strings marks any.
func SkippableOf(metadata []byte) (names []string) {
	list, _ := treeOf(fieldOf(metadata, skippableField)).([]any)
	for _, element := range list {
		name, isString := element.(string)
		if !isString {
			return nil
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// fieldOf returns the value of a field at the top level of metadata, or nil if that is missing or null.
func fieldOf(metadata []byte, name string) (value []byte) {
	metadata = bytes.TrimPrefix(metadata, []byte("\uFEFF"))
	mayHaveField := bytes.Contains(metadata, []byte(name)) || bytes.IndexByte(metadata, '\\') >= 0
	if !mayHaveField || !isObject(metadata) {
		return nil
	}
	s := scanner{text: metadata}
	s.enter()
	for s.more() {
		if key, text := s.key(), s.value(); string(key) == name {
			value = text
		}
	}
	if string(value) == "null" {
		return nil
	}
	return value
}

// FieldsOf returns the fields at the top level of an object in UTF-8, or nil for any other bytes. The values are parts
// of the given bytes.
func FieldsOf(object []byte) map[string][]byte {
	if len(object) == 0 || !isObject(object) {
		return nil
	}
	fields := make(map[string][]byte)
	s := scanner{text: object}
	s.enter()
	for s.more() {
		name := string(s.key())
		fields[name] = s.value()
	}
	return fields
}

// TextOf returns the string that a value from FieldsOf stands for, or "" if the value is missing or is no string.
func TextOf(value []byte) string {
	if len(value) == 0 || value[0] != '"' {
		return ""
	}
	s := scanner{text: value}
	return string(s.key())
}

// WithType returns metadata that states a schema, and the sorted names of skippable fields. Schema 1 and an empty
// list need no field, and schema 0 changes nothing. The error completes a sentence about the metadata.
func WithType(metadata []byte, schema int, skippable []string) ([]byte, error) {
	if schema == 0 {
		return metadata, nil
	}
	stated, marked := fieldOf(metadata, schemaField), fieldOf(metadata, skippableField)
	switch {
	case stated != nil && schemaIn(stated) != schema:
		return nil, fmt.Errorf("has a field schema that differs from the schema %d of its type: remove that field from "+
			"copied metadata, or give your own field another name", schema)
	case marked != nil && (!slices.Equal(SkippableOf(metadata), skippable) || skippable == nil && string(marked) != "[]"):
		return nil, errors.New("has a field $skippable that differs from the Skippable of its type: remove that field")
	case schema == 1 && len(skippable) == 0 && stated == nil && marked == nil:
		return metadata, nil
	case schema < 0 || len(metadata) > 0 && !isObject(metadata):
		return nil, fmt.Errorf("can't hold the schema %d and the skippable fields: give the event a positive schema, "+
			"and metadata that is a JSON object, or none", schema)
	}
	members := ownMembers(metadata)
	if schema > 1 {
		members = append(members, fmt.Appendf(nil, `"%s":%d`, schemaField, schema))
	}
	if len(skippable) > 0 {
		var names [][]byte
		for _, name := range skippable {
			names = append(names, Quote(name))
		}
		members = append(members, fmt.Appendf(nil, `"%s":[%s]`, skippableField, bytes.Join(names, []byte(","))))
	}
	return fmt.Appendf(nil, "{%s}", bytes.Join(members, []byte(","))), nil
}

// ownMembers returns those of an object, or of an empty text, that don't belong to the event's type.
func ownMembers(metadata []byte) (members [][]byte) {
	if len(metadata) == 0 {
		return nil
	}
	s := scanner{text: metadata}
	s.enter()
	for s.more() {
		start := s.at
		name := string(s.key())
		s.value()
		if name != schemaField && name != skippableField {
			members = append(members, metadata[start:s.at])
		}
	}
	return members
}

func isObject(text []byte) bool {
	return utf8.Valid(text) && json.Valid(text) && bytes.TrimSpace(text)[0] == '{'
}

// Quote returns a JSON string as the clients of all languages write it. The package json escapes more characters.
func Quote(text string) []byte {
	b := []byte{'"'}
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r < ' ':
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return append(b, '"')
}
