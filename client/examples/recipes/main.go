// Command recipes runs the code of aggregates.md and recipes.md in docs/guides. Give it an empty store:
//
//	recipes -address 127.0.0.1:9090
package main

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"log"
	"strings"

	"github.com/google/uuid"

	"sierradb/client"
)

const secret = "a secret of the application"

type movement struct {
	Amount int `json:"amount"`
}

var moved = client.EventType[movement]{Name: "Moved"}

type (
	name struct {
		First string `json:"first"`
		Last  string `json:"last"`
	}
	contact struct {
		Email string `json:"email"`
	}
)

var (
	contactGiven = client.EventType[contact]{Name: "ContactGiven"}
	registered   = client.EventType[name]{Name: "Registered", Schema: 2, Upcasters: map[int]client.Upcaster[name]{
		1: client.Upcast(func(old struct{ Name string }) name {
			first, last, _ := strings.Cut(old.Name, " ")
			return name{first, last}
		}),
	}}
)

var balance = client.Aggregate[int]{
	Evolve:    client.NewEvolver(client.Evolve(moved, plusAmount)).Evolve,
	Snapshots: client.Snapshots{Revision: "balance-1", Every: 100},
}

func plusAmount(sum int, e client.Typed[movement]) int { return sum + e.Data.Amount }

func withdraw(ctx context.Context, db *client.Client, account string, amount int, request uuid.UUID) error {
	decision := func(balance int) ([]client.NewEvent, error) {
		if balance < amount {
			return nil, errors.New("the balance is too low")
		}
		return []client.NewEvent{moved.New(account, movement{-amount})}, nil
	}
	_, err := client.DecideAggregate(ctx, db.OnceForRequest(request), client.StreamID{ID: account}, balance, decision)
	return err
}

func sell(ctx context.Context, db *client.Client, order string, seats ...int) (bool, error) {
	sold := client.NewEvent{Stream: "{hall}order-" + order, Name: "Sold"}
	anySeat := client.Query{Prefixes: []string{"{hall}"}}
	for _, seat := range seats {
		tag := fmt.Sprint("seat:", seat)
		sold.Tags = append(sold.Tags, tag)
		anySeat.Items = append(anySeat.Items, client.QueryItem{Tags: []string{tag}})
	}
	placed, _, err := db.Decide(ctx, "{hall}", anySeat, unlessFound(sold))
	return len(placed) > 0, err
}

func register(ctx context.Context, db *client.Client, user int, email string) (bool, error) {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(strings.ToLower(email)))
	tags := []string{fmt.Sprintf("email:%x", mac.Sum(nil))}
	personal := contactGiven.New(fmt.Sprint("{trials}personal-", user), contact{email})
	personal.Expected = client.Empty
	sameAddress := client.Query{Prefixes: []string{"{trials}user-"}, Items: []client.QueryItem{{Tags: tags}}}
	placed, _, err := db.Decide(ctx, "{trials}", sameAddress, unlessFound(
		client.NewEvent{Stream: fmt.Sprint("{trials}user-", user), Name: "TrialStarted", Tags: tags},
		personal,
	))
	return len(placed) > 0, err
}

func deletePersonalData(ctx context.Context, db *client.Client, user int) (client.Trimmed, error) {
	return db.KeepLast(ctx, client.StreamID{ID: fmt.Sprint("{trials}personal-", user)}, 0)
}

// unlessFound returns a decision that appends events if its query has found none.
func unlessFound(events ...client.NewEvent) func([]client.Event) ([]client.NewEvent, error) {
	return func(found []client.Event) ([]client.NewEvent, error) {
		if len(found) > 0 {
			return nil, nil
		}
		return events, nil
	}
}

func main() {
	address := flag.String("address", "127.0.0.1:9090", "where the server listens")
	flag.Parse()
	ctx := context.Background()
	db := must(client.New(client.Options{Addr: *address}))
	defer db.Close()
	read := func(stream string) (events []client.Event) {
		for e, err := range db.ScanStream(ctx, stream, client.ScanOptions{}) {
			events = append(events, must(e, err))
		}
		return events
	}

	must(db.Append(ctx, moved.New("account-1", movement{100})))
	request := uuid.New()
	check(withdraw(ctx, db, "account-1", 30, request))
	check(withdraw(ctx, db, "account-1", 30, request))
	account := must(client.Load(ctx, db, client.StreamID{ID: "account-1"}, balance))
	fmt.Println("balance after a repeated request:", account.State)

	must(db.Append(ctx, client.NewEvent{
		Stream: "person-1", Name: "Registered", Payload: []byte(`{"name":"Ada Lovelace"}`),
	}))
	must(db.Append(ctx, registered.New("person-2", name{"Grace", "Hopper"})))
	for _, e := range append(read("person-1"), read("person-2")...) {
		fmt.Println("last name:", must(registered.Read(e)).Last)
	}

	sale := map[bool]string{true: "sold", false: "refused"}
	fmt.Println("order a:", sale[must(sell(ctx, db, "a", 1, 2))])
	fmt.Println("order b:", sale[must(sell(ctx, db, "b", 2, 3))])
	fmt.Println("order c:", sale[must(sell(ctx, db, "c", 3, 4))])

	trial := map[bool]string{true: "registered", false: "refused"}
	fmt.Println("user 1:", trial[must(register(ctx, db, 1, "ada@example.com"))])
	must(deletePersonalData(ctx, db, 1))
	fmt.Println("events with personal data:", len(read("{trials}personal-1")))
	fmt.Println("user 2:", trial[must(register(ctx, db, 2, "Ada@example.com"))])
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
