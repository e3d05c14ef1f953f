package client_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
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

// wantRefusal expects an error with a text and without data, or none for "".
func wantRefusal(t *testing.T, want string, err error) {
	t.Helper()
	got := fmt.Sprint(err)
	if (err != nil) != (want != "") || !strings.Contains(got, want) || strings.Contains(got, "secret") {
		t.Errorf("got %v, want the refusal %q", err, want)
	}
}

func making[T any](data T, unstored ...string) error {
	return client.EventType[T]{Name: "N", Unstored: unstored}.New("s", data).Err()
}

func reading[T any](payload string, kind client.EventType[T]) error {
	kind.Name = "N"
	_, err := kind.Read(client.Event{Name: kind.Name, Payload: []byte(payload)})
	return err
}

func TestEventType_NewNamesTheFieldThatChanges(t *testing.T) {
	type order struct {
		ID string `json:"id"`
		member
		Cache string `json:"-"`
	}
	wantRefusal(t, "data.member.ID ", making(order{member: member{uuid.New()}}))
	wantRefusal(t, "", making(order{ID: "7"}))
	wantRefusal(t, "data.Cache ", making(order{Cache: "secret"}))
	wantRefusal(t, "", making(timing{time.Now().In(time.FixedZone("EDT", -4*3600))}))
	wantRefusal(t, "", making(struct {
		Until time.Time `json:",omitzero"`
	}{time.Time{}.In(time.FixedZone("EDT", -4*3600))}))
	wantRefusal(t, "", making(map[string]*big.Rat{"a": new(big.Rat), "b": big.NewRat(4, 2)}))
	wantRefusal(t, "", making(struct{ Raw json.RawMessage }{[]byte(`{ "a": "<" }`)}))
	wantRefusal(t, "data.At ", making(inSeconds{time.Unix(1, 5)}))
	linked := new(receipt)
	linked.Self = linked
	wantRefusal(t, "", making(linked))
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

func TestEventType_NewRefusesWhatAnEncoderChanges(t *testing.T) {
	wantRefusal(t, "data.Net ", making(struct{ Net inCents }{1.0 / 3}))
	wantRefusal(t, "data[] ", making([]lowerCase{"Ann@example.com"}))
	wantRefusal(t, "data.Token ", making(login{"ann", "secret"}))
	wantRefusal(t, "", making(bigAmount{}))
	wantRefusal(t, "data.n.abs ", making(bigAmount{big.NewInt(5)}))
	wantRefusal(t, "", making(&sharedCounts{counts: map[string]int{}}))
	wantRefusal(t, "data.To ", making(struct{ To asterisks }{"secret"}))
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
	wantRefusal(t, "", making(struct{ In currency }{}))
	wantRefusal(t, "data.Off.In ", making(offer{Off: discount{0, "EUR"}}))
	wantRefusal(t, "", making(offer{Until: new(time.Time)}))
	type hiding struct {
		offer
		Off string
	}
	hidden := hiding{offer: offer{Off: discount{5, "EUR"}}}
	wantRefusal(t, "data.offer.Off.Cents ", making(hidden))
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

func TestEventType_NewRefusesADefaultInPlaceOfFalseOr0(t *testing.T) {
	wantRefusal(t, "", making(reminder{IsOn: true, Tries: 1}))
	wantRefusal(t, "data.IsOn ", making(reminder{Tries: 1}))
	wantRefusal(t, "data.Tries ", making(reminder{IsOn: true}))
	wantRefusal(t, "data.Of.IsOn ", making(struct{ Of reminder }{}))
}

func TestEventType_NewTakesAChangeThatIsDeclared(t *testing.T) {
	type session struct {
		Logins []login
		Cache  string `json:"-"`
	}
	data := session{[]login{{"ann", "secret"}}, "secret"}
	wantRefusal(t, "add the field to the type's option Unstored", making(data))
	wantRefusal(t, "data.Cache ", making(data, "Token"))
	wantRefusal(t, "data.Logins[].Token ", making(data, "Cache"))
	wantRefusal(t, "", making(data, "Cache", "Token"))
}

func TestEventType_ReadRefusesAGeneratedDefault(t *testing.T) {
	const id, day = `"id":"550e8400-e29b-41d4-a716-446655440000"`, `"day":"secret"`
	var plain client.EventType[receipt]
	wantRefusal(t, "", reading(`{"cents":0,`+id+`,`+day+`}`, plain))
	wantRefusal(t, "receipt.ID gets a new value", reading(`{"cents":5,`+day+`}`, plain))
	wantRefusal(t, "receipt.ID gets a new value", reading(`[{}]`, client.EventType[[]*receipt]{Unread: []string{"*"}}))
	wantRefusal(t, "", reading(`{`+id+`}`, plain))

	upcast := client.Upcast(func(old payment) member {
		if old.Cents == 500 {
			return member{uuid.New()}
		}
		return member{}
	})
	later := client.EventType[member]{Schema: 2, Upcasters: map[int]client.Upcaster[member]{1: upcast}}
	for cents := range 500 {
		wantRefusal(t, "", reading(fmt.Sprintf(`{"cents":%d}`, cents), later))
	}
	wantRefusal(t, "data.ID gets a new value", reading(`{"cents":500}`, later))
}

func TestEventType_ReadRefusesTwoValuesForOneField(t *testing.T) {
	wantRefusal(t, "has the field cents,", reading(`{"cents":1,"Cents":2}`, client.EventType[payment]{}))
}

// A signed writes a field that it does not read, with a new value each time.
type signed struct{ Cents int }

func (s signed) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"Cents": s.Cents, "nonce": uuid.New()})
}

func TestEventType_NewRefusesWhatItsOwnTypeCouldNotRead(t *testing.T) {
	wantRefusal(t, "would be unreadable, because it has the field nonce,", making(signed{1}))
	kind := client.EventType[signed]{Name: "N", Skippable: []string{"nonce"}}
	_, err := kind.Read(clienttest.Given(t, kind.New("s", signed{1}))[0])
	noError(t, err)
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

func TestEventType_ReadRefusesAFieldThatItsDecoderDoesNotRead(t *testing.T) {
	f := func(want, payload string, unread ...string) {
		t.Helper()
		wantRefusal(t, want, reading(`[{},`+payload+`]`, client.EventType[[]account]{Unread: unread}))
	}
	f("field creditCents,", `{"creditCents":500}`)
	f("field currency,", `{"currency":"secret"}`)
	f("field owner,", `{"owner":{"cents":1}}`)
	f("field fee,", `{"fee":0}`)
	f("", `{"creditCents":500}`, "creditCents")
	f("", `{"credit_cents":500,"owner":null,"rate":1.50}`)
	f("", `{"credit_cents":0,"rate":0.0}`)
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
		wantRefusal(t, "", reading(payload, client.EventType[orderLine]{}))
	}
}

func TestEventType_NewComparesEachEvent(t *testing.T) {
	for range 300 {
		wantRefusal(t, "", making(struct{ To asterisks }{"***"}))
		wantRefusal(t, "data.To ", making(struct{ To asterisks }{"secret"}))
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

// A fullTime stores all of its time.
type fullTime time.Time

func (s fullTime) MarshalJSON() ([]byte, error)     { return time.Time(s).MarshalJSON() }
func (s *fullTime) UnmarshalJSON(text []byte) error { return (*time.Time)(s).UnmarshalJSON(text) }

func TestEventType_NewComparesADefinedTimeAsATime(t *testing.T) {
	inLMT := time.Now().In(time.FixedZone("LMT", 3208)) // JSON drops the seconds of an offset
	wantRefusal(t, "", making(struct{ At fullTime }{fullTime(time.Now())}))
	wantRefusal(t, "", making(struct{ At fullTime }{fullTime(time.Now().In(time.FixedZone("EDT", -4*3600)))}))
	wantRefusal(t, "data.At ", making(struct{ At fullTime }{fullTime(inLMT)}))
	wantRefusal(t, "data[][].At ", making(map[string][]*timing{"a": {{}, {inLMT}}}))
}
