//go:build go1.27

package jsondata

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"reflect"
	"testing"
)

// hundreds is stored in another unit, by the methods that encoding/json calls from Go 1.27 on.
type hundreds int

func (h hundreds) MarshalJSONTo(e *jsontext.Encoder) error { return json.MarshalEncode(e, int(h)/100) }

func (h *hundreds) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	err := json.UnmarshalDecode(d, (*int)(h))
	*h *= 100
	return err
}

type private struct{ text string }

func (p private) MarshalJSONTo(e *jsontext.Encoder) error { return json.MarshalEncode(e, p.text) }

func (p *private) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return json.UnmarshalDecode(d, &p.text)
}

func TestMethodsOfV2(t *testing.T) {
	checkComesBack(t, struct{ Price hundreds }{1200})
	checkComesBack(t, struct{ Prices []*hundreds }{[]*hundreds{new(hundreds(1200))}})
	checkComesBack(t, struct{ Name private }{private{"Ada"}})
}

func checkComesBack[T any](t *testing.T, data T) {
	t.Helper()
	codec, err := For[T]()
	if err != nil {
		t.Error(err)
		return
	}
	payload, _, err := codec.Encode(data, nil, nil)
	if err != nil {
		t.Error(err)
	}
	if got, _, err := codec.Decode(payload, nil); err != nil || !reflect.DeepEqual(got, data) {
		t.Errorf("%s gives %v, %v; want %v", payload, got, err, data)
	}
}
