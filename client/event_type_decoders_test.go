package client_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/client"
)

// An exactOrder refuses unknown fields itself. Only the order has a note, and its lines have none.
type exactOrder struct {
	Note  string    `json:"note"`
	Lines []payment `json:"lines"`
}

func (o *exactOrder) UnmarshalJSON(text []byte) error {
	type plain exactOrder
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	return decoder.Decode((*plain)(o))
}

func TestEventType_ReadPassesOverFieldsThatItsDecoderRefuses(t *testing.T) {
	f := func(want, line, metadata string, unread ...string) {
		t.Helper()
		payload := `{"note":"kept","lines":[{"cents":1},{"cents":2,` + line + `}]}`
		e := client.Event{Name: "N", Payload: []byte(payload), Metadata: []byte(metadata)}
		data, err := client.EventType[exactOrder]{Name: "N", Unread: unread}.Read(e)
		wantRefusal(t, want, err)
		if err == nil && fmt.Sprint(data) != "{kept [{1} {2}]}" {
			t.Errorf("%s is read as %v", payload, data)
		}
	}
	f("", `"note":"secret"`, `{"$skippable":["note"]}`)
	f("", `"note":"secret","fax":{"note":1}`, "", "note", "fax")
	f("", `"fax":{"note":1},"note":null`, "", "fax")
	f("", `"fax":1`, "", "*")
	f("has the field fee,", `"note":"secret","fee":1`, "", "note")
	f("has the field note,", `"note":"secret"`, "")
}

// These types make something else of a list, and write no list back.
type (
	firstCents  int
	lastCents   int
	maxCents    int
	coordinates struct{ X, Y int }
)

func decodeList[T ~int](text []byte, into *T, pick func([]int) int) error {
	var list []int
	if err := json.Unmarshal(text, &list); err != nil {
		return err
	}
	*into = T(pick(list))
	return nil
}

func (n *firstCents) UnmarshalJSON(text []byte) error {
	return decodeList(text, n, func(list []int) int { return list[0] })
}

func (n *lastCents) UnmarshalJSON(text []byte) error {
	return decodeList(text, n, func(list []int) int { return list[len(list)-1] })
}

func (n *maxCents) UnmarshalJSON(text []byte) error { return decodeList(text, n, slices.Max) }

func (c *coordinates) UnmarshalJSON(text []byte) error {
	var pair [2]int
	err := json.Unmarshal(text, &pair)
	*c = coordinates{pair[0], pair[1]}
	return err
}

func TestEventType_ReadRefusesAListThatItsDecoderReadsInPart(t *testing.T) {
	type lists struct {
		First *firstCents
		Last  *lastCents
		Max   *maxCents
		At    *coordinates
	}
	f := func(want, payload string, unread ...string) {
		t.Helper()
		wantRefusal(t, want, reading(payload, client.EventType[lists]{Unread: unread}))
	}
	f("field First,", `{"First":[1,2]}`)
	f("field Last,", `{"Last":[1,2,3]}`)
	f("field At,", `{"At":[1,2,3]}`)
	f("", `{"First":[1,2]}`, "First")
	f("", `{"First":[1],"Last":[2],"Max":[1,3,2],"At":[1,0]}`)
	f("", `{"Max":[3,1],"At":[0,0]}`)
}

var basketDecodings int

// A countedBasket does not write back a quantity of 0.
type countedBasket struct {
	Lines  []optionalQuantity
	ByName map[string]optionalQuantity
}

type optionalQuantity struct {
	Quantity int `json:",omitempty"`
}

func (b *countedBasket) UnmarshalJSON(text []byte) error {
	type plain countedBasket
	basketDecodings++
	return json.Unmarshal(text, (*plain)(b))
}

func TestEventType_ReadDecodesALargePayloadNoMoreOften(t *testing.T) {
	decodings := func(want string, count int, last string) int {
		const line = `{"Quantity":0,"note":"a"}`
		var byName []string
		for i := range count {
			byName = append(byName, fmt.Sprintf(`"%d":%s`, i, line))
		}
		payload := `{"Lines":[` + strings.Repeat(line+",", count) + last + `],"ByName":{` + strings.Join(byName, ",") + `}}`
		basketDecodings = 0
		wantRefusal(t, want, reading(payload, client.EventType[countedBasket]{Unread: []string{"note"}}))
		return basketDecodings
	}
	if few, many := decodings("", 300, "{}"), decodings("", 600, "{}"); many != few {
		t.Errorf("300 lines are decoded %d times, and 600 lines %d times", few, many)
	}
	decodings("has the field fee,", 300, `{"Quantity":0,"fee":1}`)
}

func TestEventType_ReadRoundsNoNumberToAFloat32(t *testing.T) {
	type plain struct {
		Rate float32 `json:"rate"`
	}
	type nested struct {
		Rate map[string][]*float32 `json:"rate"`
	}
	type quoted struct {
		Rate float32 `json:"rate,string"`
	}
	f := func(want string, numbers ...string) {
		t.Helper()
		for _, n := range numbers {
			wantRefusal(t, want, reading(`{"rate":`+n+`}`, client.EventType[plain]{}))
			wantRefusal(t, want, reading(`{"rate":{"secret":[1,`+n+`]}}`, client.EventType[nested]{}))
			wantRefusal(t, want, reading(`{"rate":"`+n+`"}`, client.EventType[quoted]{}))
		}
	}
	f("the field rate has more digits than a float32", "16777217", "1234567.89", "-0.123456789", "1e-50")
	// Other writers print a float32 with more digits than it needs.
	f("", "0.1", "19.990000", "-16777216", "0.100000001", "0.10000000149011612", "1.0E10", "0.00000000", "0e0")
	for bits := uint32(1); bits < 0x7f800000; bits += 1<<20 - 1 {
		for _, rate := range []float32{math.Float32frombits(bits), math.Float32frombits(bits >> 23 << 23)} {
			wantRefusal(t, "", reading(string(client.EventType[plain]{Name: "N"}.New("s", plain{rate}).Payload),
				client.EventType[plain]{}))
		}
	}
}

func TestEventType_ReadRoundsNoWholeNumberToAFloat64(t *testing.T) {
	type plain struct {
		Rate float64 `json:"rate"`
	}
	type nested struct {
		Rate map[string][]*float64 `json:"rate"`
	}
	f := func(want string, numbers ...string) {
		t.Helper()
		for _, n := range numbers {
			wantRefusal(t, want, reading(`{"rate":`+n+`}`, client.EventType[plain]{}))
			wantRefusal(t, want, reading(`{"rate":{"secret":[1,`+n+`]}}`, client.EventType[nested]{}))
		}
	}
	f("the field rate is a whole number with more digits", "9007199254740993", "-4611686018427387905")
	f("", "9007199254740992", "4611686018427387904", "4611686018427388000", "0.12345678901234567890123", "1e23")
	for bits := math.Float64bits(1e15); bits < math.Float64bits(1e22); bits += 1<<46 - 1 {
		for _, rate := range []float64{math.Float64frombits(bits), math.Float64frombits(bits >> 52 << 52)} {
			f("", strconv.FormatFloat(rate, 'f', -1, 64), strconv.FormatFloat(rate, 'f', 0, 64))
		}
	}
}
