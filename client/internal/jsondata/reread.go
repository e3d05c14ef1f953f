package jsondata

import (
	"bytes"
	"encoding/json"
	"hash/maphash"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
)

var (
	keySeed  = maphash.MakeSeed()
	zeroText = regexp.MustCompile(`^(0|false|"")$`)
)

// HasDecoder reports whether a struct in the type decodes itself, so that Decode can't check its fields.
func (c Codec[T]) HasDecoder() bool { return c.shape.hasDecoder }

// KeysOf returns a hash of the names in JSON whose values are not null. It accepts any bytes.
func KeysOf(payload []byte) (hash uint64) {
	var before []byte // the text since the last quotation mark
	for part := range bytes.SplitSeq(payload, []byte(`"`)) {
		if rest, isName := bytes.CutPrefix(bytes.TrimSpace(part), []byte(":")); isName {
			if !bytes.HasPrefix(bytes.TrimSpace(rest), []byte("null")) {
				hash = hash*31 + maphash.Bytes(keySeed, before)
			}
		}
		before = part
	}
	return hash
}

// Varying returns the path of a part that differs between two reads of valid JSON, or that has got today's date.
func Varying[T any](payload []byte, first, second T) (path string, found bool) {
	if d := new(comparison).compare(reflect.ValueOf(&first).Elem(), reflect.ValueOf(&second).Elem()); d != nil {
		return d.Path, true
	}
	encoded, _ := json.Marshal(&first) // an error leaves it empty
	for _, now := range []time.Time{time.Now(), time.Now().UTC()} {
		day := []byte(now.Format(time.DateOnly))
		found = found || bytes.Contains(encoded, day) && !bytes.Contains(payload, day) && !HasAllFields(payload, encoded)
	}
	return "", found
}

// MadeUp returns a field that valid JSON lacks, and for which its data has a zero that is not optional, or "".
func MadeUp[T any](payload []byte, data T, unread []string) (field string) {
	encoded, err := json.Marshal(&data)
	if err != nil {
		return ""
	}
	stored := pathsIn(payload)
	for path, value := range pathsIn(encoded) {
		name := path[strings.LastIndexByte(path, '.')+1:]
		isUnread := slices.ContainsFunc(unread, func(other string) bool { return strings.EqualFold(other, name) })
		if _, isStored := stored[path]; !isStored && !isUnread && zeroText.Match(value) {
			field = max(field, name)
		}
	}
	return field
}
