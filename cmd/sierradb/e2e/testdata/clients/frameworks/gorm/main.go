// This program runs the read model of the recipe for GORM, and serves requests if it gets an address.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"

	"sierradb/client"
)

type Payment struct {
	Cents int `json:"cents"`
}

var Paid = client.EventType[Payment]{Name: "Paid"}

type Total struct {
	Stream string `gorm:"primaryKey"`
	Cents  int
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	db := must(client.New(client.Options{Addr: os.Getenv("EVENTS")}))
	model := must(sales(db, must(gorm.Open(postgres.Open("sslmode=disable")))))
	if len(os.Args) > 1 {
		orm := must(gorm.Open(postgres.Open("sslmode=disable")))
		http.HandleFunc("/{stream}", func(w http.ResponseWriter, r *http.Request) {
			total := Total{Stream: r.PathValue("stream")}
			must(0, orm.Exec("INSERT INTO requests DEFAULT VALUES").Error)
			must(db.Append(r.Context(), Paid.New(total.Stream, Payment{1})))
			must(0, model.Wait(r.Context()))
			must(0, orm.First(&total).Error)
			fmt.Fprint(w, total.Cents)
		})
		go func() { log.Fatal(http.ListenAndServe(os.Args[1], nil)) }()
	}
	log.Fatal(model.Run(context.Background()))
}
