package jsondata

import (
	"bytes"
	"encoding/json"
	"hash/maphash"
	"regexp"
	"slices"
	"strings"
)

// probesMax bounds the reads of Ignored, because each key of a map may have a value in another spelling.
const probesMax = 10

var keySeed = maphash.MakeSeed()

// HasDecoder reports whether a struct in the type decodes itself, so that Decode can't check its fields.
func (c Codec[T]) HasDecoder() bool { return c.shape.hasDecoder }

// KeysOf returns a hash of the names in JSON, and of which ones have null, false or 0. It accepts any bytes.
func KeysOf(payload []byte) (hash uint64) {
	var before []byte // the text since the last quotation mark
	for part := range bytes.SplitSeq(payload, []byte(`"`)) {
		if rest, isName := bytes.CutPrefix(bytes.TrimSpace(part), []byte(":")); isName {
			hash = hash*31 + maphash.Bytes(keySeed, before)
			if value := bytes.TrimSpace(rest); len(value) > 0 && strings.IndexByte("nf0", value[0]) >= 0 {
				hash += uint64(value[0])
			}
		}
		before = part
	}
	return hash
}

// Ignored takes valid JSON and its data. It returns a stored field that the type writes under that name, but does not
// read, or "". Such a field comes back with another value, and the data is the same without it. A text or number must
// also have no effect with a further digit, because a decoder may convert the stored one to the default.
func (c Codec[T]) Ignored(payload []byte, data T, unread []string) string {
	encoded, err := json.Marshal(&data)
	if err != nil {
		return ""
	}
	kept, probes := pathsIn(encoded), 0
	for path, value := range pathsIn(payload) {
		other, isWritten := kept[path]
		isSame := bytes.Equal(value, other) || len(bytes.Trim(slices.Concat(value, other), `"0.`)) == 0 // 0.0 is 0
		name := path[strings.LastIndexByte(path, '.')+1:]
		isUnread := slices.ContainsFunc(unread, func(other string) bool { return strings.EqualFold(other, name) })
		if !isWritten || len(value) == 0 || isSame || isUnread || probes == probesMax {
			continue
		}
		probes++
		key := regexp.MustCompile(`(?i)"` + regexp.QuoteMeta(name) + `"`)
		start := regexp.MustCompile(`(` + key.String() + `\s*:\s*)(?:(")|-?(\d))`)
		without, altered := key.ReplaceAll(payload, []byte(`"?"`)), start.ReplaceAll(payload, []byte("${1}${2}7${3}"))
		if key.Match(payload) && c.readsAs(without, encoded) && c.readsAs(altered, encoded) {
			return strings.Trim(string(key.Find(payload)), `"`)
		}
	}
	return ""
}

// readsAs reports whether the data of a payload has a given encoding.
func (c Codec[T]) readsAs(payload, encoded []byte) bool {
	data, _, err := c.Decode(payload, nil)
	again, _ := json.Marshal(&data) // an error leaves it empty
	return err == nil && bytes.Equal(again, encoded)
}
