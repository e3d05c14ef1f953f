package jsondata

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"
)

type flatData struct {
	Text   string      `json:"text"`
	Count  int         `json:"count"`
	Small  int8        `json:"small,omitempty"`
	IsOpen bool        `json:"open,omitzero"`
	Weight *float64    `json:"weight"`
	At     time.Time   `json:"at,omitzero"`
	Digits json.Number `json:"digits,omitempty"`
	Note   *string
}

const usualData = `{"text":"tü","count":12,"small":-3,"open":true,"weight":1.5E+3,"at":"2026-03-01T14:30:00Z",` +
	`"digits":"7","note":null}`

// Whatever decodeFlat accepts, encoding/json and the check must accept, with the same result and no unknown field.
func FuzzDecodeFlat(f *testing.F) {
	s, _ := shapeFor(reflect.TypeFor[flatData]())
	decode := func(text string) (data flatData, ok bool) {
		ok = s.isFlat && decodeFlat(s.fields, []byte(text), reflect.ValueOf(&data).Elem())
		return data, ok
	}
	if _, ok := decode(usualData); !ok {
		f.Fatal("the usual data takes the slow way")
	}
	compare := func(t *testing.T, text string) {
		got, ok := decode(text)
		if !ok {
			return
		}
		var want flatData
		if err := unmarshal([]byte(text), &want); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q gives %+v, want %+v, %v", text, got, want, err)
		}
		if found, err := s.check([]byte(text)); err != nil || found.unknown != nil {
			t.Fatalf("%q has the unknown fields %q, and the error %v", text, found.unknown, err)
		}
	}
	for _, seed := range []string{
		usualData, `{"text":null,"count":1}`, `{"count":1}`, `{"text":"a","count":9223372036854775808}`,
		`{"text":"a","TEXT":"b","count":1,"count":null}`, `{"text":"a","count":1,"small":128}`, `{}`, ``,
	} {
		f.Add(seed)
	}
	// Each input is also tried with one byte missing, added or replaced, so that the seeds alone reach all refusals.
	f.Fuzz(func(t *testing.T, text string) {
		compare(t, text)
		for i := range min(len(text), 200) {
			compare(t, text[:i])
			compare(t, text[:i]+text[i+1:])
			for _, b := range []byte("\"\\{}[],: 0_xn+-.\n\xff") {
				compare(t, text[:i]+string([]byte{b})+text[i:])
				compare(t, text[:i]+string([]byte{b})+text[i+1:])
			}
		}
	})
}
