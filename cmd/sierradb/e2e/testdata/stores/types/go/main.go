// Ordinary event types and states in Go. ../README.md describes the arguments and the output.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"log"
	"math/big"
	"net/netip"
	"os"
	"time"

	"github.com/google/uuid"
	"github.com/shopspring/decimal"

	"sierradb/client"
)

type line struct {
	SKU   string `json:"sku"`
	Count int    `json:"count,omitempty"`
}

type order struct {
	ID     uuid.UUID
	At     time.Time
	Grace  time.Duration
	Lines  []line
	None   []line
	Labels map[string]string
	Photo  []byte
	Note   *string
	Raw    json.RawMessage
}

type invoice struct {
	Net    decimal.Decimal
	Tax    decimal.NullDecimal
	Wei    *big.Int
	From   netip.Addr
	Coupon sql.NullString
}

type user struct {
	Name string    `json:"name"`
	Hash string    `json:"hash"`
	Seen time.Time `json:"seen"`
}

// registered keeps the password's hash out of the event.
type registered struct {
	user
	Hash string `json:"hash,omitempty"`
}

// loggedIn stores the time as seconds.
type loggedIn struct {
	user
	Seen int64 `json:"seen"`
}

type token string

func (token) MarshalText() ([]byte, error) { return []byte("[redacted]"), nil }

type cached struct {
	Cents int
	Label string `json:"-"`
}

// settings has a default.
type settings struct {
	Retries int
	Mode    string
}

func (s *settings) UnmarshalJSON(text []byte) error {
	type plain settings
	*s = settings{Retries: 3}
	return json.Unmarshal(text, (*plain)(s))
}

var (
	ctx    = context.Background()
	db     *client.Client
	writes = os.Args[2] == "write"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func event[T any](name string, data T, unstored ...string) {
	kind := client.EventType[T]{Name: name, Unstored: unstored}
	if writes {
		if e := kind.New(name, data); e.Err() == nil {
			_, err := db.Append(ctx, e)
			check(err)
		} else {
			fmt.Println("refused", name)
		}
		return
	}
	for e, err := range db.ScanStream(ctx, name, client.ScanOptions{}) {
		check(err)
		data, err := kind.Read(e)
		check(err)
		text, err := json.Marshal(data)
		check(err)
		fmt.Println("value", name, string(text))
	}
}

func state[S any](name string, initial func() S, add func(S, uint64) S) {
	evolved := 0
	a := client.Aggregate[S]{
		Initial: initial, Snapshots: client.Snapshots{Revision: name, Every: 2},
		Evolve: func(s S, e client.Event) (S, error) {
			evolved++
			return add(s, e.Version), nil
		},
	}
	for i := 0; writes && i < 5; i++ {
		_, err := client.DecideAggregate(ctx, db, client.StreamID{ID: name}, a, func(S) ([]client.NewEvent, error) {
			return []client.NewEvent{{Stream: name, Name: "Added"}}, nil
		})
		check(err)
	}
	if !writes {
		loaded, err := client.Load(ctx, db, client.StreamID{ID: name}, a)
		check(err)
		fmt.Println("value", name, loaded.State)
		fmt.Println("evolved", name, evolved)
	}
}

func main() {
	var err error
	db, err = client.New(client.Options{Addr: os.Args[1]})
	check(err)
	defer db.Close()
	at := time.Date(2026, 3, 31, 23, 30, 0, 5, time.FixedZone("EDT", -4*3600))
	ann := user{"Ann", "a hash", at}
	event("Ordered", order{
		ID: uuid.NameSpaceURL, At: at, Grace: time.Hour, Lines: []line{{"tea", 2}, {"<é>", 0}},
		Labels: map[string]string{"b": "1", "a": "2"}, Photo: []byte{0, 255}, Raw: []byte(`{ "a": 1 }`),
	})
	event("Billed", invoice{
		Net: decimal.RequireFromString("12.30"), Wei: new(big.Int).Lsh(big.NewInt(1), 70),
		From: netip.MustParseAddr("2001:db8::1"), Coupon: sql.NullString{String: "spring", Valid: true},
	})
	event("Registered", registered{user: ann}, "Hash")
	event("LoggedIn", loggedIn{ann, at.Unix()}, "Seen")
	event("HookAdded", struct{ Token token }{"a token"}, "Token")
	event("Priced", cached{500, "5.00"}, "Label")
	event("Configured", settings{Mode: "fast"})
	event("Untyped", map[string]any{"n": 1})

	state("balance-1", func() int64 { return 0 }, func(sum int64, n uint64) int64 { return sum + int64(n) })
	state("stock-1", func() map[string][]line { return map[string][]line{} },
		func(stock map[string][]line, n uint64) map[string][]line {
			shelf := fmt.Sprint("shelf", n%2)
			stock[shelf] = append(stock[shelf], line{"tea", int(n)})
			return stock
		})
	state("visits-1", func() []time.Time { return nil }, func(times []time.Time, n uint64) []time.Time {
		return append(times, at.UTC().Add(time.Duration(n)*time.Hour))
	})
	state("total-1", func() decimal.Decimal { return decimal.New(1, 0) },
		func(sum decimal.Decimal, _ uint64) decimal.Decimal { return sum.Add(decimal.New(11, -2)) })
}
