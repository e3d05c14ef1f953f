package main

import (
	"context"
	"database/sql"
	"errors"
	"strings"

	"github.com/google/uuid"

	"sierradb/client"
)

var tables = []string{
	"CREATE TABLE courses (id text PRIMARY KEY, title text, seats integer, cents integer, taken integer)",
	"CREATE TABLE IF NOT EXISTS customers (id text PRIMARY KEY, name text, email text)",
	client.CheckpointTableSQL,
}

// projection fills the tables. The runner gives it each event once, in the transaction that moves the checkpoint.
var projection = client.NewProjection([]string{coursePrefix, customersKey},
	client.On(courseOpened, func(ctx context.Context, tx *sql.Tx, e client.Typed[offer]) error {
		const insert = "INSERT INTO courses VALUES ($1, $2, $3, $4, 0)"
		return exec(ctx, tx, insert, e.Stream, e.Data.Title, e.Data.Seats, e.Data.Cents)
	}),
	client.On(courseResized, func(ctx context.Context, tx *sql.Tx, e client.Typed[size]) error {
		return exec(ctx, tx, "UPDATE courses SET seats = $2 WHERE id = $1", e.Stream, e.Data.Seats)
	}),
	client.On(seatReserved, func(ctx context.Context, tx *sql.Tx, e client.Typed[booking]) error {
		return exec(ctx, tx, "UPDATE courses SET taken = taken + 1 WHERE id = $1", e.Stream)
	}),
	client.On(seatReleased, func(ctx context.Context, tx *sql.Tx, e client.Typed[seat]) error {
		return exec(ctx, tx, "UPDATE courses SET taken = taken - 1 WHERE id = $1", e.Stream)
	}),
	client.On(customerRegistered, func(ctx context.Context, tx *sql.Tx, e client.Typed[contact]) error {
		return exec(ctx, tx, "INSERT INTO customers VALUES ($1, $2, $3)", e.Stream, e.Data.Name, e.Data.Email)
	}),
	client.On(client.Forgotten, func(ctx context.Context, tx *sql.Tx, e client.Typed[struct{}]) error {
		return exec(ctx, tx, "DELETE FROM customers WHERE id = $1", e.Stream)
	}),
	client.Ignore[*sql.Tx](seatPaid),
)

// exec runs a statement whose $1 is the id of a stream, without its prefix.
func exec(ctx context.Context, tx *sql.Tx, statement, stream string, values ...any) error {
	_, id, _ := strings.Cut(stream, "-")
	_, err := tx.ExecContext(ctx, statement, append([]any{id}, values...)...)
	return err
}

// A catalog answers queries. Each first waits for the read model, so that a caller sees its own writes.
type catalog struct {
	model *client.ReadModel
	pool  *sql.DB
}

type courseView struct {
	ID uuid.UUID `json:"id"`
	offer
	Taken int `json:"taken"`
}

type customerView struct {
	ID uuid.UUID `json:"id"`
	contact
}

var errNoCustomer = errors.New("there is no such customer")

func (c *catalog) courses(ctx context.Context) ([]courseView, error) {
	if err := c.model.Wait(ctx); err != nil {
		return nil, err
	}
	const query = "SELECT id, title, seats, cents, taken FROM courses ORDER BY title, id LIMIT 100"
	rows, err := c.pool.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	views := []courseView{}
	for rows.Next() {
		var v courseView
		if err := rows.Scan(&v.ID, &v.Title, &v.Seats, &v.Cents, &v.Taken); err != nil {
			return nil, err
		}
		views = append(views, v)
	}
	return views, rows.Err()
}

func (c *catalog) customer(ctx context.Context, id uuid.UUID) (customerView, error) {
	v := customerView{ID: id}
	if err := c.model.Wait(ctx); err != nil {
		return v, err
	}
	err := c.pool.QueryRowContext(ctx, "SELECT name, email FROM customers WHERE id = $1", id).Scan(&v.Name, &v.Email)
	if errors.Is(err, sql.ErrNoRows) {
		return v, errNoCustomer
	}
	return v, err
}
