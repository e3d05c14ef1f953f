package main

import (
	"os"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	upsert = "INSERT INTO orders VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET cents = orders.cents + excluded.cents"
	tagged = "SELECT position, id, stream, version, name, time, payload FROM events WHERE tag = $1 ORDER BY position"
)

var pool = sync.OnceValue(func() *pgxpool.Pool { return must(pgxpool.New(ctx, os.Getenv("BENCH_POSTGRES"))) })

// rows are the cents of some orders.
type rows map[string]int

func loadRows(tx pgx.Tx, streams []string) rows {
	var id string
	var cents int
	loaded := rows{}
	found := must(tx.Query(ctx, "SELECT id, cents FROM orders WHERE id = ANY($1)", streams))
	must(pgx.ForEachRow(found, []any{&id, &cents}, func() error {
		loaded[id] = cents
		return nil
	}))
	return loaded
}

func saveRows(tx pgx.Tx, changed rows) {
	const save = `INSERT INTO orders SELECT * FROM unnest($1::text[], $2::int[])
		ON CONFLICT (id) DO UPDATE SET cents = excluded.cents`
	var ids []string
	var cents []int
	for id, n := range changed {
		ids = append(ids, id)
		cents = append(cents, n)
	}
	must(tx.Exec(ctx, save, ids, cents))
}

// measureTable times calls that fill the empty table of orders. The result is the sum of its cents.
func (r request) measureTable(call func(i int)) {
	must(pool().Exec(ctx, "TRUNCATE orders"))
	timed(func() (sum int) {
		for i := range r.Calls {
			call(i)
		}
		check(pool().QueryRow(ctx, "SELECT sum(cents) FROM orders").Scan(&sum))
		return sum
	})
}
