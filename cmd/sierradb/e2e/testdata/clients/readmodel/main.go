// Command readmodel runs read models for the tests. clients/cases/README.md has its contract.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"

	"sierradb/client"
	"sierradb/client/examples/orders"
)

type request struct {
	Do, Address, Database, Model, Prefix, Handler, Stream, SQL string
	Key, ID                                                    uuid.UUID
	Names, Tags, Streams, Cases, Ignored                       []string
	Erased, Notices, Stray                                     bool
	AllowDeleted                                               bool `json:"allow_deleted"`
	IgnoreOthers                                               bool `json:"ignore_others"`
	WithoutOnForgotten                                         bool `json:"without_on_forgotten"`
	Millis                                                     time.Duration

	hasFailed bool
	other     *sql.DB // through which a stray handler writes
}

type pools struct {
	sql *sql.DB
	pgx *pgxpool.Pool
}

var (
	ctx       = context.Background()
	usesPgx   = os.Args[1] == "pgx"
	db        *client.Client
	databases = map[string]pools{}
	models    = map[string]*client.ReadModel{}
	stops     = map[string]func(){}
)

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var r request
		if in.Decode(&r) != nil {
			return
		}
		if result, err := r.serve(); err != nil {
			out.Encode(map[string]any{"error": err.Error()})
		} else {
			out.Encode(map[string]any{"gives": result})
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func (r *request) serve() (result any, err error) {
	model := models[r.Model]
	switch r.Do {
	case "connect":
		db, err = client.New(client.Options{Addr: r.Address})
	case "close":
		err = db.Close()
	case "define":
		if r.Model == "orders" {
			models[r.Model], err = r.defineOrders()
			return nil, err
		}
		if usesPgx {
			return nil, define(r, client.Pgx(r.pools().pgx))
		}
		err = define(r, client.SQL(r.pools().sql))
	case "start":
		running, cancel := context.WithCancel(ctx)
		ended := make(chan error, 1)
		go func() { ended <- model.Run(running) }()
		stops[r.Model] = func() {
			cancel()
			<-ended
		}
	case "stop":
		stops[r.Model]()
	case "run":
		err = model.Run(ctx)
	case "catch_up":
		err = model.CatchUp(ctx)
	case "wait":
		limited, cancel := context.WithTimeout(ctx, r.Millis*time.Millisecond)
		defer cancel()
		if r.Stream != "" {
			return nil, model.WaitStream(limited, client.StreamID{ID: r.Stream, PartitionKey: r.Key})
		}
		err = model.Wait(limited)
	case "skip":
		err = model.Skip(ctx, r.ID)
	case "lag":
		lag, err := model.Lag(ctx)
		return lag.Seconds(), err
	case "forget":
		_, err = db.Forget(ctx, client.StreamID{ID: r.Stream, PartitionKey: r.Key})
	case "forget_all":
		var streams []client.StreamID
		for _, id := range r.Streams {
			streams = append(streams, client.StreamID{ID: id})
		}
		_, err = db.ForgetAll(ctx, streams...)
	case "execute":
		_, err = r.pools().sql.Exec(r.SQL)
	case "query":
		err = r.pools().sql.QueryRow(r.SQL).Scan(&result)
	case "loop":
		err = r.loop()
	default:
		log.Fatal("unknown request ", r.Do)
	}
	return result, err
}

func (r *request) pools() pools {
	if _, isOpen := databases[r.Database]; !isOpen {
		databases[r.Database] = pools{must(sql.Open("pgx", r.Database)), must(pgxpool.New(ctx, r.Database))}
	}
	return databases[r.Database]
}

func define[Tx any](r *request, in client.Database[Tx]) (err error) {
	p := client.Projection[Tx]{Erased: r.Erased, IdleTimeout: r.Millis * time.Millisecond}
	p.IgnoreForgotten = !r.Notices && !r.WithoutOnForgotten
	if r.Prefix != "" {
		p.Query.Prefixes = []string{r.Prefix}
	}
	if len(r.Names)+len(r.Tags) > 0 {
		p.Query.Items = []client.QueryItem{{Names: r.Names, Tags: r.Tags}}
	}
	if r.Stray {
		r.other = r.pools().sql
	}
	if r.Handler == "" {
		p.Apply = func(_ context.Context, tx Tx, e client.Event) error {
			if err := r.apply(tx, []client.Event{e}); err != nil {
				panic(err) // counts as an error, which the other handler returns
			}
			return nil
		}
	} else {
		p.ApplyBatch = func(_ context.Context, tx Tx, events []client.Event) error { return r.apply(tx, events) }
	}
	if r.Notices {
		p.OnForgotten = func(_ context.Context, tx Tx, e client.Event) error {
			return execute(tx, fmt.Sprintf("DELETE FROM %s WHERE stream = '%s'", r.Model, e.Stream))
		}
	}
	if r.Cases != nil {
		p = typed[Tx](r)
	}
	p.AllowDeleted = r.AllowDeleted
	models[r.Model], err = client.NewReadModel(db, r.Model, in, p)
	return err
}

func typed[Tx any](r *request) client.Projection[Tx] {
	if r.Handler == "queued" {
		return client.Queued(projectionOf(r, func(q *client.Queue[Tx], e client.Event) error { return enqueue(r, q, e) }))
	}
	if r.Handler == "" {
		return projectionOf(r, func(tx Tx, e client.Event) error { return r.apply(tx, []client.Event{e}) })
	}
	collect := func(rows *[]client.Event, e client.Event) error {
		*rows = append(*rows, e)
		return nil
	}
	return client.Batched(projectionOf(r, collect),
		func(context.Context, Tx, []client.Event) (*[]client.Event, error) { return new([]client.Event), nil },
		func(_ context.Context, tx Tx, rows *[]client.Event, _ []client.Event) error {
			return r.apply(tx, *rows)
		})
}

func enqueue[Tx any](r *request, q *client.Queue[Tx], e client.Event) error {
	statement, values := "INSERT INTO %s VALUES ($1, $2, $3)", []any{e.Stream, e.Version, e.Name}
	switch e.Name {
	case "Count":
		tx, err := q.Connection()
		if err != nil {
			return err
		}
		return execute(tx, fmt.Sprintf("INSERT INTO %s SELECT 'a', 0, 'Saw' || count(*) FROM %[1]s", r.Model))
	case "Hide":
		q.Connection()
		return nil
	case "Rename":
		statement, values = "UPDATE %s SET name = name || '+' WHERE stream = $1", []any{e.Stream}
	case "Refused":
		values = []any{"secret", 0, "Poison"}
	case client.ForgottenName:
		statement, values = "DELETE FROM %s WHERE stream = $1", []any{e.Stream}
	}
	q.Queue(fmt.Sprintf(statement, r.Model), values...)
	values[len(values)-1] = "Poison"
	return nil
}

func projectionOf[C any](r *request, handle func(C, client.Event) error) client.Projection[C] {
	cases := []client.Case[C]{client.Ignore[C](client.Forgotten)}
	handled := r.Cases
	if r.Notices && r.Handler == "queued" {
		cases, handled = nil, append(handled, client.ForgottenName)
	}
	if r.IgnoreOthers {
		cases = append(cases, client.IgnoreOthers[C]())
	}
	for _, name := range r.Ignored {
		cases = append(cases, client.Ignore[C](client.EventType[struct{}]{Name: name}))
	}
	for _, name := range handled {
		cases = append(cases, client.On(client.EventType[struct{}]{Name: name},
			func(_ context.Context, c C, e client.Typed[struct{}]) error { return handle(c, e.Event) }))
	}
	return client.NewProjection([]string{r.Prefix}, cases...)
}

func (r *request) defineOrders() (*client.ReadModel, error) {
	if r.Handler == "orders" {
		return orders.New(db, r.pools().sql)
	}
	if r.Handler == "simple" {
		return orders.NewSimple(db, r.pools().sql)
	}
	p := client.NewProjection([]string{"order-"}, client.Ignore[*sql.Tx](orders.Viewed, client.Forgotten),
		client.On(orders.Placed, func(_ context.Context, tx *sql.Tx, e client.Typed[orders.Placement]) error {
			_, err := tx.Exec("INSERT INTO orders VALUES ($1, $2, 0)", e.Stream, e.Data.Customer)
			return err
		}),
		client.On(orders.ItemAdded, func(_ context.Context, tx *sql.Tx, e client.Typed[orders.Item]) error {
			_, err := tx.Exec("UPDATE orders SET cents = cents + $1 WHERE id = $2", e.Data.Cents, e.Stream)
			return err
		}))
	return client.NewReadModel(db, "orders", client.SQL(r.pools().sql), p)
}

func (r *request) apply(tx any, events []client.Event) error {
	if r.Stray {
		tx = r.other
	}
	if r.Handler == "count" {
		return execute(tx, fmt.Sprintf("INSERT INTO %s VALUES ('', %d, '')", r.Model, len(events)))
	}
	var rows []string
	for _, e := range events {
		if e.Name == "Change" {
			e.Payload[1]++
			if !r.hasFailed || e.Payload[1] != '2' {
				r.hasFailed = true
				panic("the first try, or changed data")
			}
		}
		if e.Name == "Execute" {
			execute(tx, string(e.Payload))
		} else {
			rows = append(rows, fmt.Sprintf("('%s', %d, '%s')", e.Stream, e.Version, e.Name))
		}
	}
	if len(rows) == 0 {
		return nil
	}
	return execute(tx, "INSERT INTO "+r.Model+" VALUES "+strings.Join(rows, ","))
}

func execute(tx any, statement string) (err error) {
	switch tx := tx.(type) {
	case pgx.Tx:
		_, err = tx.Exec(ctx, statement)
	case *sql.Tx:
		_, err = tx.Exec(statement)
	case *sql.DB:
		_, err = tx.Exec(statement)
	}
	return err
}

func (r *request) loop() error {
	for page, err := range db.Pages(ctx, client.All().UntilEnd(), client.Start) {
		if err != nil {
			return err
		}
		err = pgx.BeginFunc(ctx, r.pools().pgx, func(tx pgx.Tx) error {
			if err := r.apply(tx, page.Events); err != nil {
				return err
			}
			return execute(tx, "UPDATE by_hand SET position = '"+page.Position+"'")
		})
		if err != nil {
			return err
		}
	}
	return nil
}
