package tools

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/route"
)

// appendLine appends the line of an event, from which parseLine gets the same bytes. encoding/json would take the
// blanks out of its data.
func appendLine(b []byte, e *client.Event) []byte {
	b = appendString(append(b, `{"stream":`...), e.Stream)
	b = appendString(append(b, `,"name":`...), e.Name)
	b = appendUUID(append(b, `,"id":`...), e.ID)
	b = appendTimeValue(append(b, `,"time":`...), e.Time)
	b = appendValue(appendValue(b, "data", e.Payload), "metadata", e.Metadata)
	if len(e.Tags) > 0 {
		b = append(b, `,"tags":[`...)
		for _, tag := range e.Tags {
			b = append(appendString(b, tag), ',')
		}
		b[len(b)-1] = ']'
	}
	if !e.Due.IsZero() {
		b = appendTimeValue(append(b, `,"due":`...), e.Due)
	}
	if e.PartitionKey != route.HomeOf(e.Stream) {
		b = appendUUID(append(b, `,"key":`...), e.PartitionKey)
	}
	if cmp.Or(e.TransactionID, e.ID) != e.ID {
		b = appendUUID(append(b, `,"transaction":`...), e.TransactionID)
	}
	return append(b, "}\n"...)
}

// appendUUID appends a UUID in quotes, without the allocation of its String.
func appendUUID(b []byte, id uuid.UUID) []byte {
	b = append(b, '"')
	for _, part := range [...][]byte{id[:4], id[4:6], id[6:8], id[8:10]} {
		b = append(hex.AppendEncode(b, part), '-')
	}
	return append(hex.AppendEncode(b, id[10:]), '"')
}

// appendTimeValue appends a time in quotes, or its milliseconds if its year has too many digits for that.
func appendTimeValue(b []byte, t time.Time) []byte {
	if t.UTC().Year() > 9999 {
		return strconv.AppendInt(b, t.UnixMilli(), 10)
	}
	return append(appendTime(append(b, '"'), t), '"')
}

// appendTime appends a time in timeLayout. Package time is fast only for the layout of RFC 3339.
func appendTime(b []byte, t time.Time) []byte {
	b, ms := t.UTC().AppendFormat(b, time.RFC3339), t.Nanosecond()/1e6
	return append(b[:len(b)-len("Z")], '.', byte('0'+ms/100), byte('0'+ms/10%10), byte('0'+ms%10), 'Z')
}

func appendValue(b []byte, name string, v []byte) []byte {
	if len(v) == 0 {
		return b
	}
	b = append(append(b, `,"`...), name...)
	if !utf8.Valid(v) {
		return append(base64.StdEncoding.AppendEncode(append(b, `_base64":"`...), v), '"')
	}
	b = append(b, `":`...)
	if (v[0] == '{' || v[0] == '[') && skipValue(v, 0, nestedMax) == len(v) {
		return append(b, v...)
	}
	return appendString(b, string(v))
}

func appendString(b []byte, s string) []byte {
	plain := 0
	for plain < len(s) && s[plain] < utf8.RuneSelf && !needsEscape[s[plain]] {
		plain++
	}
	if plain == len(s) {
		return append(append(append(b, '"'), s...), '"')
	}
	out := bytes.NewBuffer(b)
	if err := encodeLine(out, s); err != nil {
		panic("a string can't be written as JSON: " + err.Error())
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}
