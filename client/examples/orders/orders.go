// Package orders has a read model with one row for each order, in PostgreSQL with the driver of pgx.
// docs/guides/read-models.md explains it.
package orders

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sierradb/client"
)

// A Placement begins an order.
type Placement struct {
	Customer string `json:"customer"`
}

// An Item is a line of an order.
type Item struct {
	Cents int `json:"cents"`
}

// The event types of an order.
var (
	Placed    = client.EventType[Placement]{Name: "Placed"}
	ItemAdded = client.EventType[Item]{Name: "ItemAdded"}
	Viewed    = client.EventType[struct{}]{Name: "Viewed"}
)

// NewSimple defines the read model with a statement for each event.
func NewSimple(db *client.Client, pool *sql.DB) (*client.ReadModel, error) {
	type queue = *client.Queue[*sql.Tx]
	p := client.NewProjection([]string{"order-"},
		client.On(Placed, func(_ context.Context, q queue, e client.Typed[Placement]) error {
			const insert = "INSERT INTO orders (id, customer, cents) VALUES ($1, $2, 0)"
			q.Queue(insert, e.Stream, e.Data.Customer)
			return nil
		}),
		client.On(ItemAdded, func(_ context.Context, q queue, e client.Typed[Item]) error {
			const add = "UPDATE orders SET cents = cents + $1, last_item_at = $2 WHERE id = $3"
			q.Queue(add, e.Data.Cents, e.Time, e.Stream)
			return nil
		}),
		client.On(client.Forgotten, func(_ context.Context, q queue, e client.Typed[struct{}]) error {
			q.Queue("DELETE FROM orders WHERE id = $1", e.Stream)
			return nil
		}),
		client.Ignore[queue](Viewed),
	)
	return client.NewReadModel(db, "orders", client.SQL(pool), client.Queued(p))
}

type order struct {
	ID         string
	Customer   string
	Cents      int
	LastItemAt sql.NullTime
}

type rows map[string]*order

var cases = client.NewProjection([]string{"order-"},
	client.On(Placed, func(_ context.Context, r rows, e client.Typed[Placement]) error {
		r[e.Stream] = &order{ID: e.Stream, Customer: e.Data.Customer}
		return nil
	}),
	client.On(ItemAdded, func(_ context.Context, r rows, e client.Typed[Item]) error {
		if o := r[e.Stream]; o != nil {
			o.Cents += e.Data.Cents
			o.LastItemAt = sql.NullTime{Time: e.Time, Valid: true}
		}
		return nil
	}),
	client.On(client.Forgotten, func(_ context.Context, r rows, e client.Typed[struct{}]) error {
		delete(r, e.Stream)
		return nil
	}),
	client.Ignore[rows](Viewed),
)

func load(ctx context.Context, tx *sql.Tx, events []client.Event) (rows, error) {
	var ids []string
	for _, e := range events {
		ids = append(ids, e.Stream)
	}
	const get = "SELECT id, customer, cents, last_item_at FROM orders WHERE id = ANY($1)"
	found, err := tx.QueryContext(ctx, get, ids)
	if err != nil {
		return nil, err
	}
	defer found.Close()
	r := rows{}
	for found.Next() {
		var o order
		if err := found.Scan(&o.ID, &o.Customer, &o.Cents, &o.LastItemAt); err != nil {
			return nil, err
		}
		r[o.ID] = &o
	}
	return r, found.Err()
}

func save(ctx context.Context, tx *sql.Tx, r rows, events []client.Event) error {
	var gone []string
	for _, e := range events {
		if r[e.Stream] == nil {
			gone = append(gone, e.Stream)
		}
	}
	if _, err := tx.ExecContext(ctx, "DELETE FROM orders WHERE id = ANY($1)", gone); err != nil {
		return err
	}
	// A statement takes only so many parameters.
	for some := range slices.Chunk(slices.Collect(maps.Values(r)), 100) {
		var lists []string
		var values []any
		for _, o := range some {
			n := len(values)
			lists = append(lists, fmt.Sprintf("($%d, $%d, $%d, $%d)", n+1, n+2, n+3, n+4))
			values = append(values, o.ID, o.Customer, o.Cents, o.LastItemAt)
		}
		put := `
			INSERT INTO orders (id, customer, cents, last_item_at)
			VALUES ` + strings.Join(lists, ", ") + `
			ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, cents = excluded.cents,
				last_item_at = excluded.last_item_at`
		if _, err := tx.ExecContext(ctx, put, values...); err != nil {
			return err
		}
	}
	return nil
}

// New defines the read model.
func New(db *client.Client, pool *sql.DB) (*client.ReadModel, error) {
	return client.NewReadModel(db, "orders", client.SQL(pool), client.Batched(cases, load, save))
}
