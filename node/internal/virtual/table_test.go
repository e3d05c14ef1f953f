package virtual

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"sierradb/client"
)

// table is the database of a read model, with the methods of pgx. Some commits fail, and some lose their reply.
type table struct {
	rowLock chan struct{} // of the checkpoint

	mu         sync.Mutex // guards the fields below
	checkpoint string
	rows       []client.Event
}

func newTable() *table { return &table{rowLock: make(chan struct{}, 1)} }

func (t *table) model(db *client.Client) *client.ReadModel {
	apply := func(_ context.Context, tx *transaction, e client.Event) error {
		tx.rows = append(tx.rows, e)
		return nil
	}
	m, err := client.NewReadModel(db, "orders", client.Pgx[*transaction, affected, row](t),
		client.Projection[*transaction]{Query: orders, Apply: apply, IgnoreForgotten: true})
	if err != nil {
		panic(err)
	}
	return m
}

func (t *table) project(ctx context.Context, db *client.Client) error { return t.model(db).Run(ctx) }

func (t *table) events() []client.Event {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clip(t.rows)
}

func (t *table) Reset()                                                 {}
func (t *table) Begin(context.Context) (*transaction, error)            { return &transaction{table: t}, nil }
func (t *table) Exec(context.Context, string, ...any) (affected, error) { return 0, nil }

func (t *table) QueryRow(context.Context, string, ...any) row {
	t.mu.Lock()
	defer t.mu.Unlock()
	return row(t.checkpoint)
}

type affected int64

func (n affected) RowsAffected() int64 { return int64(n) }

type row string

func (r row) Scan(to ...any) error {
	*to[0].(*string) = string(r)
	return nil
}

type transaction struct {
	table      *table
	hasLock    bool
	checkpoint string
	rows       []client.Event
}

// Exec understands the statements that insert and update a checkpoint, by the places of their literals.
func (tx *transaction) Exec(ctx context.Context, sql string, _ ...any) (affected, error) {
	parts := strings.Split(sql, "'")
	if len(parts) == 1 {
		return 0, nil
	}
	if !tx.hasLock {
		tx.table.rowLock <- struct{}{}
		tx.hasLock = true
		tx.checkpoint = string(tx.table.QueryRow(ctx, ""))
	}
	switch isInsert := strings.HasPrefix(sql, "INSERT"); {
	case isInsert && tx.checkpoint != "":
		return 0, errors.New("duplicate key")
	case isInsert:
		tx.checkpoint = parts[3]
	case tx.checkpoint == parts[5]:
		tx.checkpoint = parts[1]
	default:
		return 0, nil
	}
	return 1, nil
}

func (tx *transaction) Commit(ctx context.Context) error {
	defer tx.Rollback(ctx)
	time.Sleep(rand.N(100 * time.Millisecond))
	if rand.N(8) == 0 {
		return errors.New("the connection broke before the commit")
	}
	t := tx.table
	t.mu.Lock()
	defer t.mu.Unlock()
	if tx.hasLock {
		t.checkpoint = tx.checkpoint
	}
	t.rows = append(t.rows, tx.rows...)
	if rand.N(8) == 0 {
		return errors.New("the connection broke after the commit")
	}
	return nil
}

func (tx *transaction) Rollback(context.Context) error {
	if tx.hasLock {
		<-tx.table.rowLock
	}
	tx.hasLock = false
	return nil
}
