package jsondata

import (
	"encoding/json"
	"net/netip"
	"reflect"
	"testing"
	"time"
	"unicode/utf8"
)

type line struct {
	Text  string `json:"text"`
	Count int    `json:"count"`
}

type sample struct {
	Lines  []line          `json:"lines"`
	First  *line           `json:"first"`
	ByName map[string]line `json:"by,omitempty"`
	Small  int8            `json:"small,omitempty"`
	Weight *float64        `json:"weight"`
	At     time.Time       `json:"at,omitzero"`
	Digits json.Number     `json:"digits,omitempty"`
	Raw    json.RawMessage
	Paid   bool       `json:"paid,omitempty"`
	Age    uint8      `json:"age,omitempty"`
	Ratio  float32    `json:"ratio,omitempty"`
	Host   netip.Addr `json:"host,omitzero"`
}

const usualData = `{"lines":[{"text":"tü","count":12,"x":1}],"first":{"text":"\n","count":-1},"small":-3,` +
	`"by":{"a":{"text":"","count":0}},"weight":1.5E+3,"at":"2026-03-01T14:30:00Z","digits":"7","raw":null}`

// Whatever decode accepts, encoding/json and the check must accept, with the same data and unknown fields.
func FuzzDecode(f *testing.F) {
	s, _ := shapeFor(reflect.TypeFor[sample]())
	compare := func(t testing.TB, text string) (isAccepted bool) {
		var got, want sample
		quick := checker{scanner: scanner{text: []byte(text)}}
		if !utf8.ValidString(text) || !json.Valid(quick.text) || !quick.decode(s, reflect.ValueOf(&got).Elem()) {
			return false
		}
		if err := unmarshal(quick.text, &want); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q gives %+v, want %+v, %v", text, got, want, err)
		}
		found, err := s.check(quick.text, nil)
		if !reflect.DeepEqual(err, quick.failure) || !reflect.DeepEqual(found.unknown, quick.unknown) {
			t.Fatalf("%q has the unknown fields %q, want %q, %v", text, quick.unknown, found.unknown, err)
		}
		return true
	}
	if !compare(f, usualData) {
		f.Fatal("the usual data takes the slow way")
	}
	for _, seed := range []string{
		usualData, `{"lines":null,"first":null}`, `{"lines":[],"small":128}`, `{"lines":[null]}`, `{}`,
		`{"lines":[{"text":null,"count":1}]}`, `{"lines":[{"text":"a","count":9223372036854775808}]}`,
		`{"lines":[],"first":{"text":"a","count":1},"FIRST":{"text":"b","count":2,"count":null}}`,
		`{"lines":[],"paid":true,"age":255,"ratio":3.4e38,"host":"::1","weight":-0.0}`,
		`{"lines":[],"paid":false,"age":0,"ratio":1e-50,"host":"\u003a:1"}`, `{"lines":[],"paid":1}`,
		`{"lines":[],"paid":"true"}`, `{"lines":[],"age":"1"}`, `{"lines":[],"ratio":"NaN"}`, `{"lines":[],"host":7}`,
	} {
		f.Add(seed)
	}
	// Each input is also tried with one byte missing, added or replaced, so that the seeds alone reach the refusals.
	f.Fuzz(func(t *testing.T, text string) {
		compare(t, text)
		for i := range min(len(text), 200) {
			compare(t, text[:i]+text[i+1:])
			for _, b := range "\\ 0x-.e" {
				compare(t, text[:i]+string(b)+text[i:])
				compare(t, text[:i]+string(b)+text[i+1:])
			}
		}
	})
}
