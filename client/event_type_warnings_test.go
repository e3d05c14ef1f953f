package client_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log"
	"math"
	"math/big"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

// A receipt has defaults, and links its parts to itself.
type receipt struct {
	Cents int        `json:"cents"`
	ID    uuid.UUID  `json:"id"`
	Day   string     `json:"day"`
	Self  *receipt   `json:"-"`
	At    *time.Time `json:"at"`
}

func (r *receipt) UnmarshalJSON(text []byte) error {
	type plain receipt
	*r = receipt{ID: uuid.New(), Day: time.Now().Format(time.DateOnly), Self: r}
	return json.Unmarshal(text, (*plain)(r))
}

// inSeconds only encodes itself, and rounds on purpose.
type inSeconds struct{ At time.Time }

func (s inSeconds) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"At": s.At.Format(time.RFC3339)})
}

// wantWarning calls a function twice with a new name of events. It expects one warning with a text, or none for "".
func wantWarning(t *testing.T, want string, call func(name string) error) {
	t.Helper()
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	name := uuid.NewString()
	noError(t, call(name))
	noError(t, call(name))
	got := logged.String()
	if strings.Count(got, name) != min(len(want), 1) || !strings.Contains(got, want) || strings.Contains(got, "secret") {
		t.Errorf("want the warning %q, got:\n%s", want, got)
	}
}

func making[T any](data T) func(string) error {
	return func(name string) error { return client.EventType[T]{Name: name}.New("s", data).Err() }
}

func TestEventType_NewNamesTheFieldThatChanges(t *testing.T) {
	type order struct {
		ID string `json:"id"`
		member
		Cache string `json:"-"`
	}
	wantWarning(t, "field=data.member.ID", making(order{member: member{uuid.New()}}))
	wantWarning(t, "", making(order{ID: "7"}))
	wantWarning(t, "field=data.Cache", making(order{Cache: "secret"}))
	wantWarning(t, "", making(timing{time.Now().In(time.FixedZone("EDT", -4*3600))}))
	wantWarning(t, "", making(struct {
		Until time.Time `json:",omitzero"`
	}{time.Time{}.In(time.FixedZone("EDT", -4*3600))}))
	wantWarning(t, "", making(map[string]*big.Rat{"a": new(big.Rat), "b": big.NewRat(4, 2)}))
	wantWarning(t, "", making(struct{ Raw json.RawMessage }{[]byte(`{ "a": "<" }`)}))
	wantWarning(t, "field=data.At", making(inSeconds{time.Unix(1, 5)}))
	linked := new(receipt)
	linked.Self = linked
	wantWarning(t, "", making(linked))
}

// These types only encode themselves.
type (
	inCents   float64
	lowerCase string
	asterisks string
	login     struct {
		User  string
		Token string `json:",omitempty"`
	}
)

func (n inCents) MarshalJSON() ([]byte, error)   { return fmt.Appendf(nil, "%.2f", float64(n)), nil }
func (s lowerCase) MarshalText() ([]byte, error) { return []byte(strings.ToLower(string(s))), nil }
func (asterisks) MarshalText() ([]byte, error)   { return []byte("***"), nil }
func (l login) MarshalJSON() ([]byte, error)     { return json.Marshal(map[string]string{"User": l.User}) }

// The Equal of a bigAmount panics for the zero value, which is stored as 0.
type bigAmount struct{ n *big.Int }

func (bigAmount) MarshalJSON() ([]byte, error) { return []byte("0"), nil }
func (a bigAmount) Equal(b bigAmount) bool     { return a.n.Cmp(b.n) == 0 }

func (a *bigAmount) UnmarshalJSON(text []byte) error {
	a.n = new(big.Int)
	return a.n.UnmarshalJSON(text)
}

// A sharedCounts changes as soon as it is unlocked, as if by another goroutine.
type sharedCounts struct {
	mu     sync.Mutex
	counts map[string]int
}

func (s *sharedCounts) MarshalJSON() ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.counts = map[string]int{"a": 1} }()
	return json.Marshal(s.counts)
}

func (s *sharedCounts) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &s.counts) }

func TestEventType_NewTakesWhatAnEncoderIntends(t *testing.T) {
	wantWarning(t, "field=data.Net", making(struct{ Net inCents }{1.0 / 3}))
	wantWarning(t, "field=data[]", making([]lowerCase{"Ann@example.com"}))
	wantWarning(t, "field=data.Token", making(login{"ann", "secret"}))
	wantWarning(t, "", making(bigAmount{}))
	wantWarning(t, "field=data.n", making(bigAmount{big.NewInt(5)}))
	wantWarning(t, "", making(&sharedCounts{counts: map[string]int{}}))
	wantWarning(t, "field=data.To", making(struct{ To asterisks }{"secret"}))
}

// A currency has a default.
type currency string

func (c currency) MarshalText() ([]byte, error) { return []byte(cmp.Or(c, "EUR")), nil }

// A discount of nothing counts as zero in any currency.
type discount struct {
	Cents int
	In    string
}

func (d discount) IsZero() bool { return d.Cents == 0 }

func TestEventType_NewTakesDefaultsAndOmittedZeros(t *testing.T) {
	type offer struct {
		Off   discount   `json:",omitzero"`
		Until *time.Time `json:",omitzero"`
	}
	wantWarning(t, "", making(struct{ In currency }{}))
	wantWarning(t, "field=data.Off.In", making(offer{Off: discount{0, "EUR"}}))
	wantWarning(t, "", making(offer{Until: new(time.Time)}))
	type hiding struct {
		offer
		Off string
	}
	hidden := hiding{offer: offer{Off: discount{5, "EUR"}}}
	wantWarning(t, "field=data.offer.Off.Cents", making(hidden))
}

// A reminder has defaults for the fields that omitempty leaves out, so it can store neither false nor 0.
type reminder struct {
	IsOn  bool `json:",omitempty"`
	Tries int  `json:",omitempty"`
}

func (r *reminder) UnmarshalJSON(text []byte) error {
	type plain reminder
	*r = reminder{IsOn: true, Tries: 3}
	return json.Unmarshal(text, (*plain)(r))
}

func TestEventType_NewWarnsIfADefaultReplacesFalseOr0(t *testing.T) {
	wantWarning(t, "", making(reminder{IsOn: true, Tries: 1}))
	wantWarning(t, "field=data.IsOn", making(reminder{Tries: 1}))
	wantWarning(t, "field=data.Tries", making(reminder{IsOn: true}))
	wantWarning(t, "field=data.Of.IsOn", making(struct{ Of reminder }{}))
}

func TestEventType_UnknownFieldsHideNoChange(t *testing.T) {
	kind := client.EventType[login]{Name: uuid.NewString()}
	for i := range 10 {
		_, err := kind.Read(client.Event{Name: kind.Name, Payload: fmt.Appendf(nil, `{"User":"","new%d":1}`, i)})
		noError(t, err)
	}
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	noError(t, kind.New("s", login{"ann", "secret"}).Err())
	if !strings.Contains(logged.String(), "field=data.Token") {
		t.Errorf("got the warnings %q", &logged)
	}
}

func TestEventType_ReadWarnsOfMadeUpValues(t *testing.T) {
	reading := func(payload string, kind client.EventType[receipt]) func(string) error {
		return func(name string) error {
			kind.Name = name
			_, err := kind.Read(client.Event{Name: name, Payload: []byte(payload)})
			return err
		}
	}
	const id, day = `"id":"550e8400-e29b-41d4-a716-446655440000"`, `"day":"secret"`
	var plain client.EventType[receipt]
	wantWarning(t, "", reading(`{"cents":0,`+id+`,`+day+`}`, plain))
	wantWarning(t, "field=data.ID", reading(`{"cents":5,`+day+`}`, plain))
	wantWarning(t, "", reading(`{`+id+`}`, plain))
	upcast := client.Upcast(func(old payment) receipt { return receipt{Cents: old.Cents, ID: uuid.New()} })
	later := client.EventType[receipt]{Schema: 2, Upcasters: map[int]client.Upcaster[receipt]{1: upcast}}
	wantWarning(t, "field=data.ID", reading(`{"cents":5}`, later))
}

// An account writes its fields under other names than it reads, except for Rate.
type account struct {
	CreditCents int      `json:"creditCents"`
	Currency    string   `json:"currency"`
	Owner       *payment `json:"owner"`
	Rate        float64  `json:"rate"`
}

func (a *account) UnmarshalJSON(text []byte) error {
	var stored struct {
		CreditCents int `json:"credit_cents"`
		Rate        float64
	}
	err := json.Unmarshal(text, &stored)
	*a = account{CreditCents: stored.CreditCents, Currency: "EUR", Rate: stored.Rate}
	return err
}

func TestEventType_ReadWarnsOfAFieldThatItsTypeOnlyWrites(t *testing.T) {
	reading := func(payload string, unread ...string) func(string) error {
		return func(name string) error {
			kind := client.EventType[[]account]{Name: name, Unread: unread}
			for range 101 { // so that only its new shape has the payload checked
				_, err := kind.Read(client.Event{Name: name, Payload: []byte(`[{"creditCents":0},{}]`)})
				noError(t, err)
			}
			_, err := kind.Read(client.Event{Name: name, Payload: []byte(`[` + payload + `,{}]`)})
			return err
		}
	}
	wantWarning(t, "field=creditCents", reading(`{"creditCents":500}`))
	wantWarning(t, "field=currency", reading(`{"currency":"secret"}`))
	wantWarning(t, "field=owner", reading(`{"owner":{"cents":1}}`))
	wantWarning(t, "", reading(`{"creditCents":500}`, "creditCents"))
	wantWarning(t, "", reading(`{"credit_cents":500,"owner":null,"rate":1.50}`))
	wantWarning(t, "", reading(`{"rate":0.0}`))
}

// An orderLine replaces zero values by defaults.
type orderLine struct {
	Quantity int
	Currency string
}

func (l *orderLine) UnmarshalJSON(text []byte) error {
	type plain orderLine
	err := json.Unmarshal(text, (*plain)(l))
	*l = orderLine{max(l.Quantity, 1), cmp.Or(strings.ToUpper(l.Currency), "EUR")}
	return err
}

func TestEventType_ReadTakesAValueThatIsConvertedToTheDefault(t *testing.T) {
	for _, payload := range []string{`{"Quantity":0}`, `{"Quantity": -1}`, `{"Currency":""}`, `{"currency":"eur"}`} {
		wantWarning(t, "", func(name string) error {
			_, err := client.EventType[orderLine]{Name: name}.Read(client.Event{Name: name, Payload: []byte(payload)})
			return err
		})
	}
}

func TestEventType_NewComparesTheFirstEventsAndThenASample(t *testing.T) {
	for before, want := range map[int]string{99: "field=data.To", 100: "", 253: "", 255: "field=data.To"} {
		var payloads []string
		wantWarning(t, want, func(name string) error {
			kind := client.EventType[struct{ To asterisks }]{Name: name}
			for len(payloads) < before {
				payloads = append(payloads, string(kind.New("s", struct{ To asterisks }{"***"}).Payload))
			}
			if e := kind.New("s", struct{ To asterisks }{"secret"}); string(e.Payload) != payloads[0] {
				t.Errorf("event %d is stored as %s, %v", before, e.Payload, e.Err())
			}
			return nil
		})
	}
	floats := client.EventType[float64]{Name: uuid.NewString()}
	for range 300 {
		wantError(t, floats.New("s", math.NaN()).Err(), client.ErrInvalidArg, "NaN")
	}
}

// A method is a tagged union, whose zero value can't be encoded.
type method struct{ of fmt.Stringer }

func (m method) MarshalJSON() ([]byte, error) { return json.Marshal(m.of.String()) }

func (m *method) UnmarshalJSON(text []byte) error {
	if string(text) == `"Monday"` {
		m.of = time.Monday
	}
	return nil
}

func TestEventType_TakesATaggedUnion(t *testing.T) {
	kind := client.EventType[struct{ By method }]{Name: uuid.NewString()}
	e := kind.New("s", struct{ By method }{method{time.Monday}})
	noError(t, e.Err())
	for payload, want := range map[string]fmt.Stringer{string(e.Payload): time.Monday, `{"By":"other"}`: nil} {
		if data, err := kind.Read(client.Event{Name: kind.Name, Payload: []byte(payload)}); err != nil || data.By.of != want {
			t.Errorf("%s is read as %v, %v", payload, data.By.of, err)
		}
	}
}

func TestEventType_WarnsOfTheApplicationsOwnSchema(t *testing.T) {
	for metadata, want := range map[string]string{`{"schema":3}`: "", `{"schema":"secret"}`: "its own field schema"} {
		wantWarning(t, want, func(name string) error {
			e := client.EventType[payment]{Name: name}.New("s", payment{})
			e.Metadata = []byte(metadata)
			return e.Err()
		})
	}
}

// A fullTime stores all of its time.
type fullTime time.Time

func (s fullTime) MarshalJSON() ([]byte, error)     { return time.Time(s).MarshalJSON() }
func (s *fullTime) UnmarshalJSON(text []byte) error { return (*time.Time)(s).UnmarshalJSON(text) }

func TestEventType_NewComparesADefinedTimeAsATime(t *testing.T) {
	inLMT := time.Now().In(time.FixedZone("LMT", 3208)) // JSON drops the seconds of an offset
	wantWarning(t, "", making(struct{ At fullTime }{fullTime(time.Now())}))
	wantWarning(t, "", making(struct{ At fullTime }{fullTime(time.Now().In(time.FixedZone("EDT", -4*3600)))}))
	wantWarning(t, "field=data.At\n", making(struct{ At fullTime }{fullTime(inLMT)}))
}
