package tools

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/event"
	"sierradb/core/route"
)

// eventLine is an event as import reads it and export writes it: see the help of import.
type eventLine struct {
	Stream         string          `json:"stream"`
	Name           string          `json:"name"`
	ID             string          `json:"id"`
	Time           json.RawMessage `json:"time"`
	Data           json.RawMessage `json:"data"`
	DataBase64     string          `json:"data_base64"`
	Metadata       json.RawMessage `json:"metadata"`
	MetadataBase64 string          `json:"metadata_base64"`
	Tags           json.RawMessage `json:"tags"`
	Due            json.RawMessage `json:"due"`
	Key            string          `json:"key"`
	Transaction    json.RawMessage `json:"transaction"`
}

const lineFields = "stream, name, id, time, data, data_base64, metadata, metadata_base64, tags, due, key or transaction"

// parseLine returns the event of a line, with its partition key, and what names its transaction, "" for none.
func parseLine(text []byte) (e client.NewEvent, transaction string, err error) {
	l, err := decodeLine(text)
	if err != nil {
		return e, "", err
	}
	e = client.NewEvent{Stream: l.Stream, Name: l.Name, PartitionKey: route.HomeOf(l.Stream)}
	if err := event.CheckStream(l.Stream); err != nil {
		return e, "", fmt.Errorf("stream: %w", err)
	}
	if err := event.CheckName(l.Name); err != nil {
		return e, "", fmt.Errorf("name: %w", err)
	}
	if e.ID, err = uuid.Parse(l.ID); err != nil || e.ID == uuid.Nil {
		return e, "", fmt.Errorf("id: expected a UUID that is not all zeros, got %.60q; "+
			"import uses the id to recognize events that it has stored", l.ID)
	}
	if l.Key != "" {
		if e.PartitionKey, err = uuid.Parse(l.Key); err != nil || e.PartitionKey == uuid.Nil {
			return e, "", fmt.Errorf("key: expected a UUID that is not all zeros, got %.60q", l.Key)
		}
	}
	if e.Time, err = lineTime(l.Time); err != nil {
		return e, "", err
	}
	if e.Payload, err = lineBytes("data", l.Data, l.DataBase64); err != nil {
		return e, "", err
	}
	if e.Metadata, err = lineBytes("metadata", l.Metadata, l.MetadataBase64); err != nil {
		return e, "", err
	}
	if e.Tags, err = lineTags(l.Tags); err != nil {
		return e, "", fmt.Errorf("tags: %w", err)
	}
	if e.Due, err = lineDue(l.Due); err != nil {
		return e, "", fmt.Errorf("due: %w", err)
	}
	if isAbsent(l.Transaction) || string(l.Transaction) == `""` {
		return e, "", nil
	}
	return e, string(l.Transaction), nil
}

// decodeLine decodes a line that is not empty. The result shares no memory with it.
func decodeLine(text []byte) (l eventLine, err error) {
	switch {
	case !utf8.Valid(text):
		return l, errors.New("expected UTF-8: convert the file, and give other bytes as data_base64")
	case text[0] == '[':
		return l, errors.New("expected one object a line, got an array: jq -c '.[]' takes it apart")
	}
	if l, ok := decodePlainLine(text); ok {
		return l, nil
	}
	return decodeAnyLine(text)
}

// decodeAnyLine refuses fields that it does not know: what is called payload would be lost without a word.
func decodeAnyLine(text []byte) (l eventLine, err error) {
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	err = in.Decode(&l)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return l, fmt.Errorf("%s: expected a string, got %s", wrong.Field, wrong.Value)
	}
	switch field, unknown := strings.CutPrefix(fmt.Sprint(err), "json: unknown field "); {
	case bytes.HasPrefix(text[in.InputOffset():], []byte("\r{")):
		return l, errors.New(`expected a line feed after each object, got a carriage return: tr '\r' '\n' converts them`)
	case unknown:
		return l, fmt.Errorf("unknown field %.60s, expected %s", field, lineFields)
	case err != nil:
		return l, fmt.Errorf("expected a complete JSON object on each line, as jq -c writes them: %w", err)
	case in.InputOffset() < int64(len(text)):
		return l, fmt.Errorf("expected the end of the line after the object, got %.20q", text[in.InputOffset():])
	}
	return l, checkDecodable(text)
}

// checkDecodable refuses a valid object of which encoding/json would lose something without an error: it keeps only the
// last value of a field, and replaces half of a surrogate pair. Deeper values are stored as they are written.
func checkDecodable(text []byte) error {
	var fields [][]byte
	for i, depth := 0, 0; i < len(text); i++ {
		switch text[i] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case '"':
			s, halfPair := stringAt(text[i:])
			i += len(s) - 1
			switch isField := bytes.HasPrefix(bytes.TrimLeft(text[i+1:], " \t\r"), []byte(":")); {
			case depth != 1:
			case isField && slices.ContainsFunc(fields, func(f []byte) bool { return bytes.EqualFold(f, s) }):
				return fmt.Errorf("the field %s is given twice", s)
			case isField:
				fields = append(fields, s)
			case halfPair && len(fields) > 0:
				return fmt.Errorf("%s has half of a surrogate pair, which is no text: "+
					"give such bytes as data_base64 or metadata_base64", fields[len(fields)-1])
			}
		}
	}
	return nil
}

// stringAt returns the string of JSON with which valid text begins, with its quotes.
func stringAt(text []byte) (s []byte, halfPair bool) {
	escaped := func(at int) rune {
		if !bytes.HasPrefix(text[at:], []byte(`\u`)) {
			return 0
		}
		n, _ := strconv.ParseUint(string(text[at+2:at+6]), 16, 16)
		return rune(n)
	}
	i := 1
	for ; text[i] != '"'; i++ {
		if text[i] != '\\' {
			continue
		}
		if r := escaped(i); utf16.IsSurrogate(r) && utf16.DecodeRune(r, escaped(i+6)) != utf8.RuneError {
			i += 6
		} else if utf16.IsSurrogate(r) {
			halfPair = true
		}
		i++
	}
	return text[:i+1], halfPair
}

func isAbsent(v json.RawMessage) bool { return len(v) == 0 || string(v) == "null" }

func lineTime(v json.RawMessage) (t time.Time, err error) {
	if isAbsent(v) {
		return t, nil
	}
	if t, err = parseTime(strings.Trim(string(v), `"`)); err != nil {
		err = fmt.Errorf("time: %w", err)
	}
	return t, err
}

// lineDue returns a due time as it is stored. A guessed zone would let the job come hours early.
func lineDue(v json.RawMessage) (time.Time, error) {
	if isAbsent(v) {
		return time.Time{}, nil
	}
	t, err := parseZonedTime(strings.Trim(string(v), `"`))
	if err != nil {
		return t, err
	}
	t = t.Add(time.Millisecond - 1).Truncate(time.Millisecond)
	return t, event.CheckDue(t.UnixMilli())
}

func lineTags(v json.RawMessage) (tags []string, err error) {
	if isAbsent(v) {
		return nil, nil
	}
	if json.Unmarshal(v, &tags) != nil {
		return nil, fmt.Errorf(`expected an array of strings, such as ["course:1"], got %.60s`, v)
	}
	for i := 0; i < len(v); i++ {
		if v[i] == '"' {
			s, halfPair := stringAt(v[i:])
			i += len(s) - 1
			if halfPair {
				return nil, fmt.Errorf("%.60s has half of a surrogate pair, which is no text", s)
			}
		}
	}
	set, err := event.NewTags(tags...)
	return set.List(), err
}

// lineBytes returns what is stored of a value: the text of a string, and other JSON as it is written.
func lineBytes(name string, v json.RawMessage, encoded string) ([]byte, error) {
	switch {
	case encoded != "" && !isAbsent(v):
		return nil, fmt.Errorf("expected %s or %s_base64, got both", name, name)
	case encoded != "":
		b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "=\r\n"))
		if err != nil {
			return nil, fmt.Errorf("%s_base64: expected base64: %w", name, err)
		}
		return b, nil
	case isAbsent(v):
		return nil, nil
	case v[0] != '"':
		return v, nil
	case isPlainString(v):
		return v[1 : len(v)-1], nil
	}
	var text string
	err := json.Unmarshal(v, &text)
	return []byte(text), err
}
