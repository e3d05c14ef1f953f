package client_test

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
)

// These are types as programs have them. Each must be written and read without an option.
type (
	postal struct {
		Street string `json:"street"`
		Zip    string `json:"zip_code"`
	}
	// Audit is exported, because JSON can't set an embedded pointer to an unexported type.
	Audit struct {
		By string    `json:"by"`
		At time.Time `json:"at"`
	}
	customerID string
	priority   int
	category   struct {
		Name     string
		Children []category `json:",omitempty"`
	}
	envelope[T any] struct {
		Items []T `json:"items"`
		Next  *T  `json:"next"`
	}
	ordered struct {
		ID       uuid.UUID `json:"id"`
		Customer struct {
			ID      int64
			Address *postal
		} `json:"customer"`
		Lines []struct {
			SKU   string
			Price money
		} `json:"lines"`
	}
)

// A color is an enum that is stored by name.
type color int

var colorNames = []string{"red", "green"}

func (c color) MarshalText() ([]byte, error) { return []byte(colorNames[c]), nil }

func (c *color) UnmarshalText(text []byte) error {
	*c = color(slices.Index(colorNames, string(text)))
	if *c < 0 {
		return fmt.Errorf("%q is no color", text)
	}
	return nil
}

// A fixed is a decimal that drops trailing zeros, as that of shopspring does.
type fixed struct {
	digits int64
	scale  int
}

func (f fixed) value() *big.Rat {
	value, _ := new(big.Rat).SetString(fmt.Sprintf("%de-%d", f.digits, f.scale))
	return value
}

func (f fixed) Equal(other fixed) bool { return f.value().Cmp(other.value()) == 0 }

func (f fixed) MarshalText() ([]byte, error) {
	decimals, _ := f.value().FloatPrec()
	return []byte(f.value().FloatString(decimals)), nil
}

func (f *fixed) UnmarshalText(text []byte) (err error) {
	whole, fraction, _ := strings.Cut(string(text), ".")
	f.scale = len(fraction)
	f.digits, err = strconv.ParseInt(whole+fraction, 10, 64)
	return err
}

// A money has only private fields, and is stored as an object.
type money struct {
	amount   fixed
	currency string
}

type storedMoney struct {
	Amount   fixed  `json:"amount"`
	Currency string `json:"currency"`
}

func (m money) MarshalJSON() ([]byte, error) { return json.Marshal(storedMoney{m.amount, m.currency}) }

func (m *money) UnmarshalJSON(text []byte) error {
	var stored storedMoney
	err := json.Unmarshal(text, &stored)
	*m = money{stored.Amount, stored.Currency}
	return err
}

// A labelSet is stored as a list in any order.
type labelSet map[string]struct{}

func (s labelSet) MarshalJSON() ([]byte, error) { return json.Marshal(slices.Collect(maps.Keys(s))) }

func (s *labelSet) UnmarshalJSON(text []byte) error {
	var list []string
	err := json.Unmarshal(text, &list)
	*s = labelSet{}
	for _, label := range list {
		(*s)[label] = struct{}{}
	}
	return err
}

// A tender is a union with a tag.
type tender struct{ of any }

type (
	card     struct{ Last4 string }
	transfer struct{ Bank postal }
)

func (t tender) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"kind": reflect.TypeOf(t.of).Elem().Name(), "value": t.of})
}

func (t *tender) UnmarshalJSON(text []byte) error {
	var stored struct {
		Kind  string
		Value json.RawMessage
	}
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}
	t.of = map[string]any{"card": new(card), "transfer": new(transfer)}[stored.Kind]
	return json.Unmarshal(stored.Value, t.of)
}

// A position has a computed field, and no decoder.
type position struct{ Count, Cents int }

func (p position) MarshalJSON() ([]byte, error) {
	type plain position
	return json.Marshal(struct {
		plain
		Total int
	}{plain(p), p.Count * p.Cents})
}

// A nickname also reads the former name of its field.
type nickname struct{ Nick string }

func (n *nickname) UnmarshalJSON(text []byte) error {
	var stored struct{ Nick, Alias string }
	err := json.Unmarshal(text, &stored)
	n.Nick = stored.Nick + stored.Alias
	return err
}

// An optional is null if it has no value.
type optional[T any] struct {
	value T
	isSet bool
}

func (o optional[T]) MarshalJSON() ([]byte, error) {
	if !o.isSet {
		return []byte("null"), nil
	}
	return json.Marshal(o.value)
}

func (o *optional[T]) UnmarshalJSON(text []byte) error {
	o.isSet = string(text) != "null"
	return json.Unmarshal(text, &o.value)
}

// An address is read in lower case.
type address string

func (a *address) UnmarshalText(text []byte) error {
	*a = address(bytes.ToLower(text))
	return nil
}

// A seconds is a time that is stored as a number.
type seconds struct{ time.Time }

func (s seconds) MarshalJSON() ([]byte, error) { return json.Marshal(s.Unix()) }

func (s *seconds) UnmarshalJSON(text []byte) error {
	n, err := strconv.ParseInt(string(text), 10, 64)
	s.Time = time.Unix(n, 0).UTC()
	return err
}

// A fetched gets a number at each read, which is not stored.
type fetched struct {
	Title  string
	number uuid.UUID
}

func (f *fetched) UnmarshalJSON(text []byte) error {
	type plain fetched
	f.number = uuid.New()
	return json.Unmarshal(text, (*plain)(f))
}

// A specimen is a value of some type.
type specimen struct {
	event client.NewEvent
	json  func() []byte
	read  func(client.Event) (json []byte, _ error)
}

func specimenOf[T any](value T) specimen {
	type data struct{ Value T }
	kind := client.EventType[data]{Name: reflect.TypeFor[T]().String()}
	canonical := func(d data) []byte {
		if set, isSet := any(d.Value).(labelSet); isSet {
			return fmt.Append(nil, set)
		}
		return kind.New("s", d).Payload
	}
	return specimen{
		event: kind.New("s", data{value}),
		json:  func() []byte { return canonical(data{value}) },
		read: func(e client.Event) ([]byte, error) {
			d, err := kind.Read(e)
			if err != nil {
				return nil, err
			}
			return canonical(d), nil
		},
	}
}

func corpus() []specimen {
	zoned := time.Date(2026, 3, 31, 23, 30, 0, 5, time.FixedZone("EDT", -4*3600))
	home, price := postal{"Mühlweg 1", "01067"}, money{fixed{110, 2}, "EUR"}
	var order ordered
	order.Customer.Address = &home
	order.Lines = append(order.Lines, struct {
		SKU   string
		Price money
	}{"tea", price})
	return []specimen{
		specimenOf(home),
		specimenOf(order),
		specimenOf(struct {
			Audit
			Reason string
		}{Audit{"ann", zoned}, "late"}),
		specimenOf(struct{ *Audit }{&Audit{By: "ann"}}),
		specimenOf(struct {
			Audit `json:"audit"`
		}{}),
		specimenOf(struct {
			Note  *string
			Count int       `json:",omitempty"`
			Until time.Time `json:",omitzero"`
			Home  postal    `json:",omitzero"`
		}{}),
		specimenOf(struct {
			ID int64 `json:"id,string"`
		}{1<<62 + 1}),
		specimenOf(struct {
			Name  string
			Cache map[string]int `json:"-"`
		}{Name: "a"}),
		specimenOf(struct{}{}),
		specimenOf(new(false)),
		specimenOf(customerID("c-1")),
		specimenOf(priority(2)),
		specimenOf([]color{1, 0}),
		specimenOf(slog.LevelWarn),
		specimenOf(uint64(1<<64 - 1)),
		specimenOf(float32(0.1)),
		specimenOf(json.Number("1.10")),
		specimenOf(decimal("1.10")),
		specimenOf(fixed{110, 2}),
		specimenOf(price),
		specimenOf(new(big.Int).Lsh(big.NewInt(1), 70)),
		specimenOf(big.NewRat(4, 6)),
		specimenOf(zoned),
		specimenOf(new(time.Now())),
		specimenOf(seconds{time.Unix(1775014200, 0).UTC()}),
		specimenOf(90 * time.Minute),
		specimenOf(uuid.New()),
		specimenOf(uuid.NullUUID{}),
		specimenOf(receipt{Cents: 5, ID: uuid.New(), Day: "2026-03-31"}),
		specimenOf(reminder{IsOn: true, Tries: 3}),
		specimenOf(orderLine{2, "EUR"}),
		specimenOf(address("ann@example.com")),
		specimenOf(map[string]postal{"home": home}),
		specimenOf(map[int][]string{7: {"a"}, 8: nil}),
		specimenOf(map[uuid.UUID]money{uuid.New(): price}),
		specimenOf(map[color]bool{1: false}),
		specimenOf(map[string]struct{}{"a": {}}),
		specimenOf(labelSet{"a": {}, "b": {}, "c": {}}),
		specimenOf([]tender{{&card{"4242"}}, {&transfer{home}}}),
		specimenOf(struct {
			Card     *card     `json:",omitempty"`
			Transfer *transfer `json:",omitempty"`
		}{Card: &card{"4242"}}),
		specimenOf([][]postal{{home}, {}}),
		specimenOf([2]float64{51.05, 13.74}),
		specimenOf([]byte{0, 255}),
		specimenOf(category{"a", []category{{Name: "b"}}}),
		specimenOf(envelope[postal]{[]postal{home}, &home}),
		specimenOf(position{2, 150}),
		specimenOf(nickname{"ann"}),
		specimenOf([]optional[postal]{{home, true}, {}}),
		specimenOf(sql.NullString{String: "spring", Valid: true}),
		specimenOf(sql.Null[time.Time]{V: zoned, Valid: true}),
		specimenOf(netip.MustParsePrefix("2001:db8::/32")),
		specimenOf(net.ParseIP("192.0.2.1")),
		specimenOf(net.IPv4(192, 0, 2, 1).To4()),
		specimenOf(url.Values{"q": {"<é>"}}),
		specimenOf(json.RawMessage(`[1,"two"]`)),
	}
}

// objectsIn returns all objects in a tree of JSON.
func objectsIn(tree any) (objects []map[string]any) {
	parts, _ := tree.([]any)
	if object, isObject := tree.(map[string]any); isObject {
		objects = append(objects, object)
		parts = slices.Collect(maps.Values(object))
	}
	for _, part := range parts {
		objects = append(objects, objectsIn(part)...)
	}
	return objects
}

func TestCorpus_IsWrittenAndReadWithoutAnOption(t *testing.T) {
	for _, s := range corpus() {
		if err := s.event.Err(); err != nil {
			t.Error(err)
		} else if got, err := s.read(clienttest.Given(t, s.event)[0]); err != nil || !bytes.Equal(got, s.json()) {
			t.Errorf("%s is read as %s, %v", s.event.Payload, got, err)
		}
	}
	wantRefusal(t, "", reading(`{"alias":""}`, client.EventType[nickname]{}))
	wantRefusal(t, "", reading(`{ "currency": "EUR", "amount": "1.10" }`, client.EventType[money]{}))
	wantRefusal(t, "", reading(`{"title":"a"}`, client.EventType[fetched]{}))
	wantRefusal(t, "has the field added,", reading(`{"title":"a","added":1}`, client.EventType[fetched]{}))
}

// An added member of a map is no unknown field. Either it does not fit, or it reaches the data.
func TestCorpus_AnAddedFieldIsNeverDropped(t *testing.T) {
	refusals := 0
	for _, s := range corpus() {
		decoder := json.NewDecoder(bytes.NewReader(s.event.Payload))
		decoder.UseNumber()
		var tree any
		noError(t, decoder.Decode(&tree))
		for _, object := range objectsIn(tree) {
			for _, value := range []string{`0`, `""`, `false`, `[]`, `{}`, `"secret"`} {
				object["added"] = json.RawMessage(value)
				payload, err := json.Marshal(tree)
				noError(t, err)
				e := client.Event{Name: s.event.Name, Payload: payload}
				got, err := s.read(e)
				if err == nil && bytes.Equal(got, s.json()) || err != nil && resultOf("", err) != "unreadable" {
					t.Errorf("%s reads %s as %s, %v", e.Name, payload, got, err)
				}
				if strings.Contains(fmt.Sprint(err), "has the field added,") {
					refusals++
					e.Metadata = []byte(`{"$skippable":["added"]}`)
					if got, err := s.read(e); err != nil || !bytes.Equal(got, s.json()) {
						t.Errorf("%s reads %s with a mark as %s, %v", e.Name, payload, got, err)
					}
				}
			}
			delete(object, "added")
		}
	}
	if refusals < 6*len(corpus()) {
		t.Errorf("only %d payloads are refused for their field", refusals)
	}
}
