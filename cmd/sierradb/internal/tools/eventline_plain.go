package tools

import (
	"bytes"
	"encoding/json"
)

// decodePlainLine decodes a line of valid UTF-8 as most programs write it: each field is known and comes once, and the
// fields of type string have no escapes. It returns false for any other line. encoding/json then decides, and words the
// errors.
func decodePlainLine(text []byte) (l eventLine, ok bool) {
	last, seen := len(text)-1, 0
	if text[0] != '{' || text[last] != '}' {
		return l, false
	}
	text = bytes.Clone(text) // for all raw values
	for i := 0; i < last; {
		nameAt := skipBlanks(text, i+1)
		nameEnd := skipString(text, nameAt)
		i = skipBlanks(text, nameEnd)
		if !hasByteAt(text, i, ':') {
			return l, false
		}
		start := skipBlanks(text, i+1)
		end := skipValue(text, start, nestedMax)
		if end == notJSON {
			return l, false
		}
		field, ok := l.setPlain(text[nameAt+1:nameEnd-1], text[start:end:end])
		i = skipBlanks(text, end)
		if !ok || seen&(1<<field) != 0 || i != last && !hasByteAt(text, i, ',') {
			return l, false
		}
		seen |= 1 << field
	}
	return l, true
}

// setPlain sets a field to a valid value, and returns the number of the field.
func (l *eventLine) setPlain(name, v []byte) (field int, ok bool) {
	switch string(name) {
	case "stream":
		return 0, setPlainString(&l.Stream, v)
	case "name":
		return 1, setPlainString(&l.Name, v)
	case "id":
		return 2, setPlainString(&l.ID, v)
	case "time":
		return 3, setPlainRaw(&l.Time, v)
	case "data":
		return 4, setPlainRaw(&l.Data, v)
	case "data_base64":
		return 5, setPlainString(&l.DataBase64, v)
	case "metadata":
		return 6, setPlainRaw(&l.Metadata, v)
	case "metadata_base64":
		return 7, setPlainString(&l.MetadataBase64, v)
	case "tags":
		return 8, setPlainRaw(&l.Tags, v)
	case "key":
		return 9, setPlainString(&l.Key, v)
	case "transaction":
		return 10, setPlainRaw(&l.Transaction, v)
	case "due":
		return 11, setPlainRaw(&l.Due, v)
	}
	return 0, false
}

func setPlainString(to *string, v []byte) bool {
	if !isPlainString(v) {
		return false
	}
	*to = string(v[1 : len(v)-1])
	return true
}

func setPlainRaw(to *json.RawMessage, v []byte) bool {
	*to = v
	if v[0] != '"' || isPlainString(v) {
		return true
	}
	_, halfPair := stringAt(v)
	return !halfPair
}

// isPlainString reports whether a valid value is a string without escapes.
func isPlainString(v []byte) bool { return v[0] == '"' && bytes.IndexByte(v, '\\') < 0 }
