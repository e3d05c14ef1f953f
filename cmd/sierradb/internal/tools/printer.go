package tools

import (
	"bytes"
	"encoding/json"
	"io"
	"strconv"
	"unicode/utf8"

	"github.com/google/uuid"

	"sierradb/client"
)

// A printer prints events as lines.
type printer struct {
	w    io.Writer
	json bool
	line []byte
}

// print writes the line of an event at once, so that the next program of a pipe sees it.
func (p *printer) print(e *client.Event) error {
	if p.json {
		p.line = appendJSON(p.line[:0], e)
	} else {
		p.line = appendText(p.line[:0], e)
	}
	p.line = append(p.line, '\n')
	_, err := p.w.Write(p.line)
	return err
}

// timeLayout is the format of times, which are in UTC.
const timeLayout = "2006-01-02T15:04:05.000Z"

// appendText formats an event for people.
func appendText(b []byte, e *client.Event) []byte {
	b = e.Time.UTC().AppendFormat(b, timeLayout)
	b = append(b, ' ')
	b = appendPrintable(b, []byte(e.Stream))
	b = append(b, ' ')
	b = strconv.AppendUint(b, e.Version, 10)
	b = append(b, ' ')
	b = appendPrintable(b, []byte(e.Name))
	if len(e.Payload) > 0 {
		b = appendPrintable(append(b, ' '), e.Payload)
	}
	if len(e.Metadata) > 0 {
		b = appendPrintable(append(b, " metadata="...), e.Metadata)
	}
	for _, tag := range e.Tags {
		b = appendPrintable(append(b, " tag="...), []byte(tag))
	}
	if !e.Due.IsZero() {
		b = e.Due.UTC().AppendFormat(append(b, " due="...), timeLayout)
	}
	b = append(b, " ["...)
	b = strconv.AppendUint(b, uint64(e.Partition), 10)
	b = append(b, ':')
	b = strconv.AppendUint(b, e.Sequence, 10)
	return append(b, ']')
}

// appendPrintable appends text with all unprintable characters escaped, such as line breaks and
// control sequences of terminals.
func appendPrintable(b, text []byte) []byte {
	for len(text) > 0 {
		r, n := utf8.DecodeRune(text)
		if r == utf8.RuneError && n == 1 || !strconv.IsPrint(r) {
			quoted := strconv.AppendQuote(nil, string(text[:n]))
			b = append(b, quoted[1:len(quoted)-1]...)
		} else {
			b = append(b, text[:n]...)
		}
		text = text[n:]
	}
	return b
}

// jsonEvent is an event as JSON. Its fields have the same names as in the protocol.
type jsonEvent struct {
	ID             uuid.UUID          `json:"event_id"`
	PartitionKey   uuid.UUID          `json:"partition_key"`
	Partition      client.PartitionID `json:"partition_id"`
	TransactionID  uuid.UUID          `json:"transaction_id"`
	Sequence       uint64             `json:"partition_sequence"`
	Version        uint64             `json:"stream_version"`
	Timestamp      int64              `json:"timestamp"`
	Stream         string             `json:"stream_id"`
	Name           string             `json:"event_name"`
	Metadata       *string            `json:"metadata,omitempty"`
	MetadataBase64 []byte             `json:"metadata_base64,omitempty"`
	Payload        *string            `json:"payload,omitempty"`
	PayloadBase64  []byte             `json:"payload_base64,omitempty"`
	Tags           []string           `json:"tags,omitempty"`
	Due            int64              `json:"due,omitempty"`
}

// appendJSON formats an event for programs.
func appendJSON(b []byte, e *client.Event) []byte {
	s := jsonEvent{
		ID: e.ID, PartitionKey: e.PartitionKey, Partition: e.Partition, TransactionID: e.TransactionID,
		Sequence: e.Sequence, Version: e.Version, Timestamp: e.Time.UnixMilli(), Stream: e.Stream, Name: e.Name,
		Tags: e.Tags,
	}
	if !e.Due.IsZero() {
		s.Due = e.Due.UnixMilli()
	}
	s.Metadata, s.MetadataBase64 = textOrBytes(e.Metadata)
	s.Payload, s.PayloadBase64 = textOrBytes(e.Payload)
	buf := bytes.NewBuffer(b)
	enc := json.NewEncoder(buf)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(&s); err != nil {
		panic("an event can't be shown as JSON: " + err.Error()) // its fields are numbers and texts
	}
	return bytes.TrimSuffix(buf.Bytes(), []byte("\n"))
}

func textOrBytes(p []byte) (text *string, other []byte) {
	if !utf8.Valid(p) {
		return nil, p
	}
	s := string(p)
	return &s, nil
}
