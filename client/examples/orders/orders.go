// Package orders has a read model with one row for each order, in PostgreSQL with the driver of pgx.
// docs/guides/read-models.md explains it.
package orders

import (
	"context"
	"database/sql"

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

type order struct {
	ID       string
	Customer string
	Cents    int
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
	const get = "SELECT id, customer, cents FROM orders WHERE id = ANY($1)"
	found, err := tx.QueryContext(ctx, get, ids)
	if err != nil {
		return nil, err
	}
	defer found.Close()
	r := rows{}
	for found.Next() {
		var o order
		if err := found.Scan(&o.ID, &o.Customer, &o.Cents); err != nil {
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
	var ids, customers []string
	var cents []int
	for _, o := range r {
		ids = append(ids, o.ID)
		customers = append(customers, o.Customer)
		cents = append(cents, o.Cents)
	}
	const put = `
		WITH gone AS (DELETE FROM orders WHERE id = ANY($1))
		INSERT INTO orders (id, customer, cents)
		SELECT * FROM unnest($2::text[], $3::text[], $4::bigint[])
		ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, cents = excluded.cents`
	_, err := tx.ExecContext(ctx, put, gone, ids, customers, cents)
	return err
}

// New defines the read model.
func New(db *client.Client, pool *sql.DB) (*client.ReadModel, error) {
	p := client.Batched(cases, load, save)
	p.Exhaustive = true
	return client.NewReadModel(db, "orders", client.SQL(pool), p)
}
