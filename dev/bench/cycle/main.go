// Cycle is the Go application of the benchmark's table of cycles. cycle.py and cycle.cjs do the same.
//
// BENCH_URL names SierraDB or PostgreSQL. For each stream in a line of its input, the program loads the events, parses
// their payloads to count the orders in euros, and appends one more at the version that it has read. It then prints the
// sum of the counts. With BENCH_TYPED=1, it uses an event type.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"

	"sierradb/client"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

const (
	load   = "SELECT position, id, stream, version, name, time, payload FROM events WHERE stream = $1 ORDER BY version"
	insert = "INSERT INTO events (id, stream, version, name, payload) VALUES ($1, $2, $3, $4, $5)"
)

var (
	note  = strings.Repeat("x", 200)
	order = []byte(`{"currency":"EUR","note":"` + note + `"}`)
)

type orderData struct {
	Currency string `json:"currency"`
	Note     string `json:"note"`
}

var recorded = client.EventType[orderData]{
	Name: "Recorded", Unread: []string{"correlation_id", "customer", "items", "channel", "version"},
}

// A cycle returns the state on which it has decided.
type cycle func(stream string) (count int, err error)

func main() {
	url := os.Getenv("BENCH_URL")
	connect := withSierra
	if strings.HasPrefix(url, "postgres") {
		connect = withPostgres
	}
	run, err := connect(context.Background(), url)
	if err != nil {
		log.Fatal(err)
	}
	input := bufio.NewReader(os.Stdin)
	for {
		line, err := input.ReadString('\n')
		if err != nil {
			return
		}
		sum := 0
		for stream := range strings.FieldsSeq(line) {
			count, err := run(stream)
			if err != nil {
				log.Fatal(err)
			}
			sum += count
		}
		fmt.Println(sum)
	}
}

func evolve(count int, e client.Event) (int, error) {
	var data struct{ Currency string }
	err := json.Unmarshal(e.Payload, &data)
	if data.Currency == "EUR" {
		count++
	}
	return count, err
}

func evolveTyped(count int, e client.Typed[orderData]) int {
	if e.Data.Currency == "EUR" {
		count++
	}
	return count
}

func withSierra(ctx context.Context, url string) (cycle, error) {
	db, err := client.New(client.Options{Addr: url})
	orders := client.Aggregate[int]{Evolve: evolve}
	newOrder := func(stream string) client.NewEvent {
		return client.NewEvent{Stream: stream, Name: "Recorded", Payload: order}
	}
	if os.Getenv("BENCH_TYPED") == "1" {
		orders.Evolve = client.NewEvolver(client.Evolve(recorded, evolveTyped)).Evolve
		newOrder = func(stream string) client.NewEvent { return recorded.New(stream, orderData{"EUR", note}) }
	}
	return func(stream string) (count int, err error) {
		decide := func(state int) ([]client.NewEvent, error) {
			count = state
			return []client.NewEvent{newOrder(stream)}, nil
		}
		_, err = client.DecideAggregate(ctx, db, client.StreamID{ID: stream}, orders, decide)
		return count, err
	}, err
}

func withPostgres(ctx context.Context, url string) (cycle, error) {
	db, err := pgx.Connect(ctx, url)
	return func(stream string) (count int, _ error) {
		rows, err := db.Query(ctx, load, stream)
		if err != nil {
			return 0, err
		}
		var e client.Event
		var position, version int64
		columns := []any{&position, (*[16]byte)(&e.ID), &e.Stream, &version, &e.Name, &e.Time, &e.Payload}
		_, err = pgx.ForEachRow(rows, columns, func() (err error) {
			count, err = evolve(count, e)
			return err
		})
		if err == nil {
			_, err = db.Exec(ctx, insert, [16]byte(uuid.New()), stream, version+1, "Recorded", order)
		}
		return count, err
	}, err
}
