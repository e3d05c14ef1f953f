package client_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/client/clienttest"
	"sierradb/commands"
	"sierradb/node"
)

// TestReadModels in cmd/sierradb/e2e/clients has the cases that need a database driver.

func ExampleNewReadModel() {
	db, ctx, stop := exampleClient()
	defer stop()
	pool, err := sql.Open("pgx", "dbname=shop") // the program imports its driver
	if err != nil {
		log.Fatal(err)
	}
	cases := client.NewProjection([]string{"bus-"},
		client.On(SeatTaken, func(_ context.Context, q *client.Queue[*sql.Tx], e client.Typed[Seat]) error {
			q.Queue("INSERT INTO sales VALUES ($1, $2)", e.Stream, e.Data.Row)
			return nil
		}),
		client.Ignore[*client.Queue[*sql.Tx]](client.Forgotten), // or delete the stream's rows
	)
	sales, err := client.NewReadModel(db, "sales", client.SQL(pool), client.Queued(cases))
	if err != nil {
		log.Fatal(err)
	}
	go func() { log.Print(sales.Run(ctx)) }()
	err = sales.Wait(ctx) // the table now has all that was acknowledged before
	fmt.Println(err)
}

func ExampleClient_Forget() {
	db, ctx, stop := exampleClient()
	defer stop()
	if _, err := db.Append(ctx, client.NewEvent{Stream: "customer-7", Name: "Registered"}); err != nil {
		log.Fatal(err)
	}
	proof, err := db.Forget(ctx, client.StreamID{ID: "customer-7"})
	fmt.Println(proof.Done, err)
	for e, err := range db.ScanStream(ctx, "customer-7", client.ScanOptions{}) {
		fmt.Println(e.Name, err)
	}
	// Output:
	// true <nil>
	// Forgotten <nil>
}

func TestForget_StrictVersioning(t *testing.T) {
	db := clienttest.NewWith(t, node.Options{Session: commands.Options{Strict: true}})
	ctx, stream := t.Context(), client.StreamID{ID: "s"}
	if _, err := db.Append(ctx, client.NewEvent{Stream: "s", Name: "Registered", Expected: client.Empty}); err != nil {
		t.Fatal(err)
	}
	if erased, err := db.EraseSnapshots(ctx, stream); err != nil || erased.Count != 1 {
		t.Fatalf("EraseSnapshots() = %+v, %v; want a count of 1", erased, err)
	}
	if proof, err := db.Forget(ctx, stream); err != nil || !proof.Done {
		t.Fatalf("Forget() = %+v, %v; want a proof", proof, err)
	}
	page, err := db.StreamPage(ctx, "s", client.ScanOptions{})
	if err != nil || len(page.Events) != 1 || page.Events[0].Name != client.ForgottenName {
		t.Errorf("StreamPage() = %+v, %v; want only the notice", page, err)
	}
}

func TestBatched_KeepsOnForgotten(t *testing.T) {
	type rows = map[string]bool
	p := client.NewProjection([]string{"bus-"}, client.Ignore[rows](client.Forgotten))
	p.OnForgotten = func(_ context.Context, r rows, notice client.Event) error {
		delete(r, notice.Stream)
		return nil
	}
	table := rows{"bus-1": true}
	batched := client.Batched(p,
		func(context.Context, *sql.Tx, []client.Event) (rows, error) { return table, nil },
		func(context.Context, *sql.Tx, rows, []client.Event) error { return nil })
	err := batched.ApplyBatch(t.Context(), nil, []client.Event{{Stream: "bus-1", Name: client.ForgottenName}})
	if err != nil || len(table) != 0 {
		t.Errorf("ApplyBatch() = %v, and leaves the rows %v; want none", err, table)
	}
}

func TestNewReadModel_ErrInvalidArg(t *testing.T) {
	type projection = client.Projection[*sql.Tx]
	db, in := clienttest.New(t), client.SQL(new(sql.DB))
	apply := func(context.Context, *sql.Tx, client.Event) error { return nil }
	f := func(name string, in client.Database[*sql.Tx], p projection, want string) {
		t.Helper()
		_, err := client.NewReadModel(db, name, in, p)
		if !errors.Is(err, client.ErrInvalidArg) || !strings.Contains(err.Error(), want) {
			t.Errorf("NewReadModel(%q) = %v, want INVALIDARG with %q", name, err, want)
		}
	}
	f("", in, projection{Apply: apply}, "name")
	f("sales", client.Database[*sql.Tx]{}, projection{Apply: apply}, "database")
	f("sales", in, projection{}, "either Apply or ApplyBatch")
	f("sales", in, projection{Apply: apply}, "OnForgotten")
	f("sales", in, projection{Apply: apply, OnForgotten: apply, IgnoreForgotten: true}, "either OnForgotten")
	f("sales", in, projection{Apply: apply, IgnoreForgotten: true, IdleTimeout: 10}, "IdleTimeout")
	tagged := client.NewProjection(nil, client.Ignore[*sql.Tx](client.Forgotten))
	tagged.Query.Items = []client.QueryItem{{Tags: []string{"eu"}}}
	f("sales", in, tagged, "IgnoreOthers")
}
