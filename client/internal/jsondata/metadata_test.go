package jsondata

import (
	"bytes"
	"encoding/json"
	"maps"
	"testing"
	"unicode/utf8"
)

func FuzzFieldsOf(f *testing.F) {
	for _, seed := range []string{
		``, ` `, `null`, `[]`, `"a"`, `{}`, ` { } `, `{"a":1`, `{"a":1}x`, "{\"a\":\"\xff\"}", "\uFEFF{}",
		`{"a":"b","a":null}`, ` { "a" : [ 1 , {"b":"}"} ] , "c" : "" , "d" : -1e3 } `,
		`{"\u0061\"":"\\","b":"\ud83d\ude00 \ud83d \n","":"ü"}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, object []byte) {
		var want map[string]json.RawMessage
		if !utf8.Valid(object) || json.Unmarshal(object, &want) != nil {
			want = nil
		}
		got := FieldsOf(object)
		isEqual := func(a []byte, b json.RawMessage) bool { return bytes.Equal(a, b) }
		if (got == nil) != (want == nil) || !maps.EqualFunc(got, want, isEqual) {
			t.Fatalf("%q has the fields %q, want %q", object, got, want)
		}
		for _, value := range got {
			var text string
			_ = json.Unmarshal(value, &text) // any other value than a string leaves it empty
			if TextOf(value) != text {
				t.Errorf("%s is the text %q, want %q", value, TextOf(value), text)
			}
		}
	})
}
