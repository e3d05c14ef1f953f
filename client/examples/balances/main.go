// Command balances keeps a table of the balances of all accounts in a file: a projection. It
// first catches up with the events that it has not seen, then follows new ones. It reconnects
// to the node when necessary, and after a restart it continues where it was.
//
//	balances -address 127.0.0.1:9090 -file balances.json
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io/fs"
	"log"
	"os"
	"os/signal"

	"sierradb/client"
)

// A table is the projection: the balances, and the position of the last event that they include.
// Both are in one file, which is replaced as a whole. So each event counts exactly once, even if
// the program is killed.
type table struct {
	file     string
	Balances map[string]int `json:"balances"`
	Position string         `json:"position"`
}

// load reads the file. There is none at the first start.
func (t *table) load() error {
	data, err := os.ReadFile(t.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(data, t)
}

func (t *table) save() error {
	data, err := json.Marshal(t)
	if err != nil {
		return err
	}
	if err := os.WriteFile(t.file+".new", data, 0o644); err != nil {
		return err
	}
	return os.Rename(t.file+".new", t.file)
}

// apply adds an event to the balances.
func (t *table) apply(e *client.Event) error {
	t.Position = e.Position
	if e.Name == "MoneyMoved" {
		var m struct {
			Amount int `json:"amount"`
		}
		if err := json.Unmarshal(e.Payload, &m); err != nil {
			return err
		}
		t.Balances[e.Stream] += m.Amount
	}
	return t.save() // a large table need not be saved while e.More says that others follow at once
}

// follow updates the table until ctx ends.
func follow(ctx context.Context, db *client.Client, t *table) error {
	if err := t.load(); err != nil {
		return err
	}
	for e, err := range db.Follow(ctx, client.All(), t.Position) {
		if err != nil {
			return err
		}
		if err := t.apply(&e); err != nil {
			return err
		}
	}
	return nil
}

func main() {
	log.SetFlags(0)
	address := flag.String("address", "127.0.0.1:9090", "`host:port` of the node")
	file := flag.String("file", "balances.json", "where the table is kept")
	flag.Parse()
	db, err := client.New(client.Options{Addr: *address})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	err = follow(ctx, db, &table{file: *file, Balances: make(map[string]int)})
	if err != nil && ctx.Err() == nil {
		log.Print(err)
		os.Exit(1)
	}
}
