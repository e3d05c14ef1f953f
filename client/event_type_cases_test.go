package client_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
)

// The types of clients/cases/event-types.json.
type (
	payment struct {
		Cents int `json:"cents"`
	}
	note struct {
		Note *string `json:"note"`
	}
	tipping struct {
		Cents int `json:"cents"`
		Tip   int `json:"tip"`
		Fee   int `json:"fee"`
	}
	bill struct {
		Lines []payment `json:"lines"`
	}
	timing struct {
		At time.Time `json:"at"`
	}
	price struct {
		Amount decimal `json:"amount"`
	}
	tally struct {
		Count int64 `json:"count"`
	}
	member struct {
		ID uuid.UUID `json:"id"`
	}
)

// A decimal stands in for the type of a library.
type decimal string

func (d *decimal) UnmarshalText(text []byte) error {
	if !regexp.MustCompile(`^-?\d+(\.\d+)?$`).Match(text) {
		return fmt.Errorf("%q is no decimal", text)
	}
	*d = decimal(text)
	return nil
}

var (
	paid = client.EventType[payment]{Name: "Paid", Schema: 2, Upcasters: map[int]client.Upcaster[payment]{
		1: client.Upcast(func(old struct{ Euros int }) payment { return payment{old.Euros * 100} }),
		3: client.Upcast(func(next struct{ Mills int }) payment { return payment{next.Mills / 10} }),
	}}
	noted = client.EventType[note]{Name: "Noted"}
)

// A textType is an event type whose data is written as in the cases.
type textType struct {
	new  func(value string) client.NewEvent
	read func(client.Event) (string, error)
}

func asText[T any](t client.EventType[T], parse func(string) T, format func(T) any) textType {
	return textType{
		new: func(value string) client.NewEvent { return t.New("s", parse(value)) },
		read: func(e client.Event) (string, error) {
			data, err := t.Read(e)
			return fmt.Sprint(format(data)), err
		},
	}
}

func noteAsText(t client.EventType[note]) textType {
	return asText(t,
		func(v string) note { return map[bool]note{true: {&v}}[v != "none"] },
		func(n note) any { return *cmp.Or(n.Note, new("none")) })
}

func whole(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

func tagsOfMember(m member) []string { return []string{"member:" + m.ID.String()} }

var textTypes = map[string]textType{
	"Paid": asText(paid, func(v string) payment { return payment{int(whole(v))} },
		func(p payment) any { return p.Cents }),
	"Noted":    noteAsText(noted),
	"Remarked": noteAsText(client.EventType[note]{Name: "Remarked", Skippable: []string{"note"}}),
	"Tipped": asText(client.EventType[tipping]{Name: "Tipped", Schema: 2, Skippable: []string{"tip", "fee"}},
		func(v string) (t tipping) {
			fmt.Sscanf(v, "%d+%d+%d", &t.Cents, &t.Tip, &t.Fee)
			return t
		},
		func(t tipping) any { return fmt.Sprintf("%d+%d+%d", t.Cents, t.Tip, t.Fee) }),
	"Billed": asText(client.EventType[bill]{Name: "Billed"},
		func(v string) (b bill) {
			for cents := range strings.FieldsFuncSeq(v, func(r rune) bool { return r == '+' }) {
				b.Lines = append(b.Lines, payment{int(whole(cents))})
			}
			return b
		},
		func(b bill) any {
			var cents []string
			for _, line := range b.Lines {
				cents = append(cents, fmt.Sprint(line.Cents))
			}
			return strings.Join(cents, "+")
		}),
	"Timed": asText(client.EventType[timing]{Name: "Timed"},
		func(v string) timing { return timing{time.UnixMilli(whole(v)).UTC()} },
		func(t timing) any { return t.At.UnixMilli() }),
	"Priced": asText(client.EventType[price]{Name: "Priced"},
		func(v string) price { return price{decimal(v)} }, func(p price) any { return p.Amount }),
	"Counted": asText(client.EventType[tally]{Name: "Counted"},
		func(v string) tally { return tally{whole(v)} }, func(c tally) any { return c.Count }),
	"Joined": asText(client.EventType[member]{Name: "Joined", Tags: tagsOfMember},
		func(v string) member { return member{uuid.MustParse(v)} }, func(m member) any { return m.ID }),
}

type typeCase struct {
	Name, Type, Event, Payload, Metadata, Gives, Value, Stored string
	Forgotten, Evolver, Worker, Projection, Field              string
	Unreadable, Refused                                        bool
	Payloads, Tags, Names, Filter, Unread                      []string
}

func (c *typeCase) event() client.Event {
	return client.Event{
		Stream: "s", Name: cmp.Or(c.Event, c.Type), Payload: []byte(c.Payload), Metadata: []byte(c.Metadata),
		Time: time.UnixMilli(0),
	}
}

func readSharedCases[T any](t *testing.T, name string) (cases T) {
	text, err := os.ReadFile("../clients/cases/" + name)
	noError(t, err)
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	noError(t, dec.Decode(&cases))
	return cases
}

func runTypeCases(t *testing.T, part string, run func(*testing.T, typeCase)) {
	cases := readSharedCases[map[string][]typeCase](t, "event-types.json")
	if len(cases) != 5 || len(cases[part]) == 0 {
		t.Fatalf("the file has %d parts, and %d cases in %s", len(cases), len(cases[part]), part)
	}
	for _, c := range cases[part] {
		t.Run(cmp.Or(c.Name, c.Forgotten), func(t *testing.T) { run(t, c) })
	}
}

// resultOf returns "unreadable" for an error that may be stored, and otherwise the error or the value.
func resultOf(value string, err error) string {
	switch {
	case errors.Is(err, client.ErrUnreadable) && !strings.Contains(fmt.Sprintf("%+v", err), "secret"):
		return "unreadable"
	case err != nil:
		return err.Error()
	}
	return value
}

func TestEventTypeCases_Read(t *testing.T) {
	runTypeCases(t, "read", func(t *testing.T, c typeCase) {
		want := c.Gives
		if c.Unreadable {
			want = "unreadable"
		}
		if got := resultOf(textTypes[c.Type].read(c.event())); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestEventTypeCases_Unknown(t *testing.T) {
	type offer struct {
		Lines  []payment          `json:"lines"`
		Prices map[string]payment `json:"prices"`
		Note   *string            `json:"note"`
	}
	check := func(t *testing.T, c typeCase, offered client.EventType[offer]) {
		c.Type = "Offered"
		offered.Name, offered.Unread = c.Type, c.Unread
		for range 2 {
			_, err := offered.Read(c.event())
			if c.Field == "" {
				noError(t, err)
				continue
			}
			for _, text := range []string{"has the field " + c.Field + ",", "Unread", "Skippable"} {
				wantError(t, err, client.ErrUnreadable, text)
			}
			if resultOf("", err) != "unreadable" {
				t.Errorf("the error quotes the data: %v", err)
			}
		}
		if c.Field == "" && strings.Contains(c.Metadata, `"$skippable":[`) {
			c.Metadata = ""
			_, err := offered.Read(c.event())
			wantError(t, err, client.ErrUnreadable, "has the field")
		}
	}
	upcasters := map[int]client.Upcaster[offer]{1: client.Upcast(func(old offer) offer { return old })}
	runTypeCases(t, "unknown", func(t *testing.T, c typeCase) {
		check(t, c, client.EventType[offer]{})
		check(t, c, client.EventType[offer]{Schema: 2, Upcasters: upcasters})
	})
}

func TestEventTypeCases_New(t *testing.T) {
	db := clienttest.New(t)
	runTypeCases(t, "new", func(t *testing.T, c typeCase) {
		e := textTypes[c.Type].new(c.Value)
		e.Metadata = []byte(c.Metadata)
		placed, err := db.Append(t.Context(), e)
		if c.Refused {
			wantError(t, e.Err(), client.ErrInvalidArg, "the metadata of")
			wantError(t, err, client.ErrInvalidArg, "the metadata of")
			if strings.Contains(fmt.Sprint(err), "secret") {
				t.Errorf("the error quotes the metadata: %v", err)
			}
			return
		}
		noError(t, err)
		stored, _, err := db.Get(t.Context(), placed.ID)
		noError(t, err)
		for _, got := range []client.Event{stored, clienttest.Given(t, e)[0]} {
			if !slices.Contains(c.Payloads, string(got.Payload)) || string(got.Metadata) != c.Stored ||
				!reflect.DeepEqual(got.Tags, c.Tags) {
				t.Errorf("got the payload %s, the metadata %s and the tags %q", got.Payload, got.Metadata, got.Tags)
			}
		}
		for _, payload := range c.Payloads {
			stored.Payload = []byte(payload)
			if got := resultOf(textTypes[c.Type].read(stored)); got != c.Value {
				t.Errorf("%s is read as %q", payload, got)
			}
		}
	})
}

// casesFor returns those of a reader in the shared cases. Its handlers write what they have got to result.
func casesFor[C any](forgotten string, result *string) []client.Case[C] {
	cases := []client.Case[C]{
		client.Ignore[C](noted),
		client.On(paid, func(_ context.Context, _ C, e client.Typed[payment]) error {
			*result = fmt.Sprint(e.Data.Cents)
			return nil
		}),
	}
	switch forgotten {
	case "on":
		return append(cases, client.On(client.Forgotten, func(context.Context, C, client.Typed[struct{}]) error {
			*result = "forgotten"
			return nil
		}))
	case "ignore":
		return append(cases, client.Ignore[C](client.Forgotten))
	}
	return cases
}

func TestEventTypeCases_Readers(t *testing.T) {
	runTypeCases(t, "readers", func(t *testing.T, c typeCase) {
		var result string
		f := func(reader, want string, read func() error) {
			defer func() {
				if err, _ := recover().(error); errors.Is(err, client.ErrInvalidArg) {
					result = "refused"
				}
				if result != want {
					t.Errorf("the %s gives %q, want %q", reader, result, want)
				}
			}()
			result = "skipped"
			err := read()
			result = resultOf(result, err)
		}
		f("evolver", c.Evolver, func() error {
			_, err := client.NewEvolver(casesFor[int](c.Forgotten, &result)...).Evolve(0, c.event())
			return err
		})
		f("worker", c.Worker, func() error {
			handler := client.NewHandler(casesFor[client.Job](c.Forgotten, &result)...)
			return handler.Handle(t.Context(), client.Job{Event: c.event()})
		})
		f("projection", c.Projection, func() error {
			return client.NewProjection(nil, casesFor[int](c.Forgotten, &result)...).Apply(t.Context(), 0, c.event())
		})
	})
}

func TestEventTypeCases_Names(t *testing.T) {
	runTypeCases(t, "names", func(t *testing.T, c typeCase) {
		var filter []string
		cases := append(casesFor[int](c.Forgotten, nil), client.IgnoreOthers[int]())
		for _, item := range client.NewProjection(nil, cases...).Query.Items {
			filter = append(filter, item.Names...)
		}
		got := [][]string{
			client.NewHandler(casesFor[client.Job](c.Forgotten, nil)...).Names(),
			slices.Sorted(slices.Values(filter)),
		}
		if want := [][]string{c.Names, c.Filter}; !reflect.DeepEqual(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
