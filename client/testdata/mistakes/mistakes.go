// Package mistakes must get an error from the compiler for each line that is marked as wrong, and for no other.
package mistakes

import (
	"context"
	"database/sql"

	"sierradb/client"
)

type (
	Seat  struct{ Row int }
	Price struct{ Cents int }
)

var (
	Reserved = client.EventType[Seat]{Name: "Reserved"}
	count    = client.Evolve(Reserved, func(n int, _ client.Typed[Seat]) int { return n + 1 })
	name     = client.Evolve(Reserved, func(_ string, e client.Typed[Seat]) string { return e.Name })
	insert   = client.On(Reserved, func(context.Context, *sql.Tx, client.Typed[Seat]) error { return nil })
	toPrice  = client.Upcast(func(Seat) Price { return Price{} })
	_, _     = client.NewReadModel(nil, "seats", client.SQL(nil), client.NewProjection(nil, insert))
	_        = client.NewCache(func() int { return 0 }, client.NewEvolver(count).Evolve)
)

var (
	_ = Reserverd.New("s", Seat{})                                                   // wrong: a misspelt type
	_ = Reserved.New("s", Price{})                                                   // wrong: the data of another type
	_ = client.Evolve(Reserved, func(n int, _ client.Typed[Price]) int { return n }) // wrong: another type's handler
	_ = client.Evolve(Reserved, func(int, client.Typed[Seat]) {})                    // wrong: no state is returned
	_ = client.NewEvolver(count, name)                                               // wrong: two kinds of state
	_ = client.Aggregate[string]{Evolve: client.NewEvolver(count).Evolve}            // wrong: another state's evolver
	_ = client.NewHandler(insert)                                                    // wrong: a projection's case
	_ = client.Ignore[int]("Reserved")                                               // wrong: a name in place of a type
	_ = client.EventType[Seat]{Upcasters: map[int]client.Upcaster[Seat]{1: toPrice}} // wrong: another type's upcaster
)
