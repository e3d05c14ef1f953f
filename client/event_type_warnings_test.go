package client_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log"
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
	wantError(t, newOf(order{member: member{uuid.New()}}).Err(), client.ErrInvalidArg, "the data.member.ID of N")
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
	wantWarning(t, "field=data.n", making(bigAmount{}))
	wantWarning(t, "", making(&sharedCounts{counts: map[string]int{}}))
	wantError(t, newOf(struct{ To asterisks }{"secret"}).Err(), client.ErrInvalidArg, "the data.To of N")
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
	wantWarning(t, "field=data.In", making(struct{ In currency }{}))
	wantWarning(t, "field=data.Off.In", making(offer{Off: discount{0, "EUR"}}))
	wantWarning(t, "field=data.Until", making(offer{Until: new(time.Time)}))
	type hiding struct {
		offer
		Off string
	}
	hidden := hiding{offer: offer{Off: discount{5, "EUR"}}}
	wantError(t, newOf(hidden).Err(), client.ErrInvalidArg, "the data.offer.Off.Cents of N")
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
	wantWarning(t, "a new value at each read", reading(`{"cents":5,`+id+`}`, plain))
	wantWarning(t, "field=cents", reading(`{`+id+`,`+day+`}`, plain))
	wantWarning(t, "", reading(`{`+id+`,`+day+`}`, client.EventType[receipt]{Unread: []string{"cents"}}))
	upcast := client.Upcast(func(old payment) receipt { return receipt{Cents: old.Cents, ID: uuid.New()} })
	later := client.EventType[receipt]{Schema: 2, Upcasters: map[int]client.Upcaster[receipt]{1: upcast}}
	wantWarning(t, "field=data.ID", reading(`{"cents":5}`, later))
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
