package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/node"
	"sierradb/node/tcp"
)

type Seat struct {
	Row int `json:"row"`
}

var SeatTaken = client.EventType[Seat]{Name: "SeatTaken"}

func Example() {
	addr, stop := exampleNode()
	defer stop()

	db, err := client.New(client.Options{Addr: addr})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	placed, err := db.Append(ctx, SeatTaken.New("bus-1", Seat{Row: 7}))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("version %d\n", placed.Version)

	for e, err := range db.ScanStream(ctx, "bus-1", client.ScanOptions{}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(SeatTaken.Read(e))
	}
	// Output:
	// version 0
	// {7} <nil>
}

func ExampleUpcast() {
	type Deposit struct{ Cents int }
	Deposited := client.EventType[Deposit]{Name: "Deposited", Schema: 2, Upcasters: map[int]client.Upcaster[Deposit]{
		1: client.Upcast(func(old struct{ Euros int }) Deposit { return Deposit{old.Euros * 100} }),
	}}
	fmt.Println(Deposited.Read(client.Event{Name: "Deposited", Payload: []byte(`{"Euros":5}`)}))
	// Output:
	// {500} <nil>
}

func ExampleClient_Decide() {
	db, ctx, stop := exampleClient()
	defer stop()

	const seats = 2
	for _, student := range []string{"student:1", "student:2", "student:3"} {
		course := client.Query{Prefixes: []string{"{school}"}, Items: []client.QueryItem{{Tags: []string{"course:1"}}}}
		_, _, err := db.Decide(ctx, "{school}", course, func(joined []client.Event) ([]client.NewEvent, error) {
			if len(joined) >= seats {
				return nil, errors.New("the course is full")
			}
			return []client.NewEvent{{Stream: "{school}log", Name: "Joined", Tags: []string{"course:1", student}}}, nil
		})
		fmt.Println(student, err)
	}
	// Output:
	// student:1 <nil>
	// student:2 <nil>
	// student:3 the course is full
}

// Two decide from the same state; one of them has to decide again.
func ExampleClient_Append_conflict() {
	db, ctx, stop := exampleClient()
	defer stop()

	reserve := func(name string) error {
		_, err := db.Append(ctx, client.NewEvent{
			Stream:   "seat-12",
			Name:     "Taken",
			Expected: client.Empty,
			Payload:  []byte(name),
		})
		var wrong *client.VersionError
		switch {
		case errors.Is(err, client.ErrUnknown):
			return err // it may have been appended: look before trying again
		case errors.As(err, &wrong):
			return fmt.Errorf("the seat is taken, at version %d", wrong.Version)
		}
		return err
	}

	fmt.Println(reserve("alice"))
	fmt.Println(reserve("mallory"))
	// Output:
	// <nil>
	// the seat is taken, at version 0
}

func ExampleClient_AppendAll() {
	db, ctx, stop := exampleClient()
	defer stop()

	placed, err := db.AppendAll(ctx,
		client.NewEvent{Stream: "order-{7}", Name: "OrderPlaced", Expected: client.Empty},
		client.NewEvent{Stream: "invoice-{7}", Name: "InvoiceIssued", Payload: []byte(`{"total":99}`)},
	)
	if err != nil {
		log.Fatal(err)
	}
	for _, p := range placed {
		fmt.Println(p.Stream, p.Version)
	}
	_, err = db.AppendAll(ctx, client.NewEvent{Stream: "order-{7}", Name: "Paid"},
		client.NewEvent{Stream: "stock", Name: "Sold"})
	fmt.Println(errors.Is(err, client.ErrInvalidArg))
	// Output:
	// order-{7} 0
	// invoice-{7} 0
	// true
}

func ExampleClient_AppendTransaction() {
	db, ctx, stop := exampleClient()
	defer stop()

	key := uuid.MustParse("550e8400-e29b-41d4-a716-446655440000")
	placed, err := db.AppendTransaction(ctx, key,
		client.NewEvent{Stream: "order-7", Name: "OrderPlaced", Expected: client.Empty},
		client.NewEvent{Stream: "stock", Name: "Reserved", Payload: []byte(`{"laptop":1}`)},
	)
	if err != nil {
		log.Fatal(err)
	}
	for _, p := range placed {
		fmt.Println(p.Sequence, p.Stream, p.Version)
	}
	// Output:
	// 0 order-7 0
	// 1 stock 0
}

func ExampleClient_Follow_stream() {
	db, ctx, stop := exampleClient()
	defer stop()
	for _, name := range []string{"Opened", "Filled", "Closed"} {
		if _, err := db.Append(ctx, client.NewEvent{Stream: "box", Name: name}); err != nil {
			log.Fatal(err)
		}
	}

	for e, err := range db.Follow(ctx, client.Streams("box"), client.Start) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(e.Version, e.Name)
		if e.Name == "Closed" {
			break
		}
	}
	// Output:
	// 0 Opened
	// 1 Filled
	// 2 Closed
}

func ExampleClient_Follow() {
	db, ctx, stop := exampleClient()
	defer stop()
	for range 3 {
		if _, err := db.Append(ctx, client.NewEvent{Stream: "box", Name: "Filled"}); err != nil {
			log.Fatal(err)
		}
	}

	count, saved := 0, client.Start // keep both in one file, or in one transaction
	for e, err := range db.Follow(ctx, client.All(), saved) {
		if err != nil {
			log.Fatal(err)
		}
		count, saved = count+1, e.Position
		if count == 3 {
			break
		}
	}
	fmt.Println(count, "events")
	// Output:
	// 3 events
}

func ExampleSelection_UntilEnd() {
	db, ctx, stop := exampleClient()
	defer stop()
	for _, name := range []string{"Opened", "Filled"} {
		if _, err := db.Append(ctx, client.NewEvent{Stream: "box", Name: name}); err != nil {
			log.Fatal(err)
		}
	}
	position := client.Start
	for e, err := range db.Follow(ctx, client.All().UntilEnd(), position) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(e.Stream, e.Name)
		position = e.Position
	}
	// Output:
	// box Opened
	// box Filled
}

func ExampleClient_Pages() {
	db, ctx, stop := exampleClient()
	defer stop()
	for _, name := range []string{"Opened", "Filled"} {
		if _, err := db.Append(ctx, client.NewEvent{Stream: "box", Name: name}); err != nil {
			log.Fatal(err)
		}
	}
	save := func(events []client.Event, _ string) { fmt.Println(len(events), "events and one position") }
	position := client.Start
	for page, err := range db.Pages(ctx, client.All().UntilEnd(), position) {
		if err != nil {
			log.Fatal(err)
		}
		save(page.Events, page.Position)
	}
	// Output:
	// 2 events and one position
}

func ExampleSelection_Events() {
	db, ctx, stop := exampleClient()
	defer stop()
	if _, err := db.Append(ctx, client.NewEvent{Stream: "order-7", Name: "OrderPlaced"}); err != nil {
		log.Fatal(err)
	}
	_, written, err := db.Commit(ctx, client.NewEvent{Stream: "order-7", Name: "OrderSent"})
	if err != nil {
		log.Fatal(err)
	}
	position := client.Start
	store := func(p string) error {
		position = p
		return nil
	}
	orders := client.All().Prefix("order-").Events("OrderPlaced", "OrderPaid").OnPassed(store)
	for e, err := range db.Follow(ctx, orders.UntilEnd(), position) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(e.Name)
		position = e.Position
	}
	done, err := client.Reached(position, written)
	fmt.Println(done, err)
	// Output:
	// OrderPlaced
	// true <nil>
}

// exampleNode serves a new database on a loopback port.
func exampleNode() (addr string, stop func()) {
	dir, err := os.MkdirTemp("", "sierradb-client")
	if err != nil {
		log.Fatal(err)
	}
	db, err := node.Open(dir, node.Options{})
	if err != nil {
		log.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	server := tcp.Serve(db, ln, tcp.Options{})
	return ln.Addr().String(), func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := errors.Join(server.Shutdown(ctx), db.Close(), os.RemoveAll(dir)); err != nil {
			log.Fatal(err)
		}
	}
}

// exampleClient is a client of an exampleNode.
func exampleClient() (*client.Client, context.Context, func()) {
	addr, stop := exampleNode()
	db, err := client.New(client.Options{Addr: addr})
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	return db, ctx, func() {
		cancel()
		db.Close()
		stop()
	}
}

func ExampleDecideAggregate() {
	db, ctx, stop := exampleClient()
	defer stop()
	request := uuid.New()

	count := client.NewEvolver(client.Evolve(SeatTaken, func(n int, _ client.Typed[Seat]) int { return n + 1 }))
	seatsTaken := client.Aggregate[int]{
		Evolve:    count.Evolve,
		Snapshots: client.Snapshots{Revision: "seats-1", Every: 100}, // optional; change the revision with Evolve
	}
	book := func(taken int) ([]client.NewEvent, error) {
		if taken >= 50 {
			return nil, errors.New("the bus is full")
		}
		return []client.NewEvent{SeatTaken.New("bus-1", Seat{Row: 7})}, nil
	}
	bus := client.StreamID{ID: "bus-1"}
	_, err := client.DecideAggregate(ctx, db.OnceForRequest(request), bus, seatsTaken, book)
	if err != nil {
		log.Fatal(err)
	}
	loaded, err := client.Load(ctx, db, bus, seatsTaken)
	fmt.Println(loaded.State, loaded.Version, err)
	// Output:
	// 1 0 <nil>
}

func ExampleClient_Work() {
	db, ctx, stop := exampleClient()
	defer stop()
	if _, err := db.Append(ctx, SeatTaken.New("bus-1", Seat{Row: 7})); err != nil {
		log.Fatal(err)
	}
	const delay = time.Millisecond
	ReminderDue := client.EventType[Seat]{Name: "ReminderDue"}

	remind := client.NewHandler(client.On(SeatTaken, func(ctx context.Context, j client.Job, e client.Typed[Seat]) error {
		_, err := db.Once(j).Commit(ctx, ReminderDue.New(e.Stream, e.Data))
		return err
	}))
	err := db.CreateGroup(ctx, client.Group{
		Name: "remind", From: client.Beginning, Prefix: "bus-", Events: remind.Names(), After: delay,
	})
	if err != nil {
		log.Fatal(err)
	}
	err = db.Work(ctx, client.Worker{Group: "remind", Handle: remind.Handle, UntilEnd: true})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(db.StreamVersion(ctx, "bus-1"))
	// Output:
	// 1 true <nil>
}
