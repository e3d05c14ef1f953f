package jsondata

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"
)

const schemaField = "schema"

// SchemaOf returns the schema that metadata states, 1 if it states none, or 0 if its value is no schema.
func SchemaOf(metadata []byte) int {
	metadata = bytes.TrimPrefix(metadata, []byte("\uFEFF"))
	mayHaveField := bytes.Contains(metadata, []byte(schemaField)) || bytes.IndexByte(metadata, '\\') >= 0
	if !mayHaveField || !isObject(metadata) {
		return 1
	}
	var stated []byte
	s := scanner{text: metadata}
	s.enter()
	for s.more() {
		if name, value := s.key(), s.value(); string(name) == schemaField {
			stated = value
		}
	}
	if stated == nil || string(stated) == "null" {
		return 1
	}
	// JavaScript can't tell 2.0 from 2.
	schema, err := strconv.ParseFloat(string(stated), 64)
	if err != nil || schema < 1 || schema > math.MaxInt32 || schema != math.Trunc(schema) {
		return 0
	}
	return int(schema)
}

// WithSchema returns metadata that states a schema in place of any other. Schema 1 needs no field, and 0 changes
// nothing. ok is false if the metadata can't hold the field.
func WithSchema(metadata []byte, schema int) (_ []byte, ok bool) {
	if schema == 0 || SchemaOf(metadata) == schema {
		return metadata, true
	}
	if len(metadata) == 0 {
		metadata = []byte("{}")
	}
	if schema < 0 || !isObject(metadata) {
		return nil, false
	}
	var members [][]byte
	s := scanner{text: metadata}
	s.enter()
	for s.more() {
		start := s.at
		name := s.key()
		s.value()
		if string(name) != schemaField {
			members = append(members, metadata[start:s.at])
		}
	}
	if schema > 1 {
		members = append(members, fmt.Appendf(nil, `"%s":%d`, schemaField, schema))
	}
	return fmt.Appendf(nil, "{%s}", bytes.Join(members, []byte(","))), true
}

func isObject(text []byte) bool {
	return utf8.Valid(text) && json.Valid(text) && bytes.TrimSpace(text)[0] == '{'
}
