// Command orders takes orders, and counts them. Each order is a stream of events that several writers extend at the
// same time; the count is a read model in a file. Both can be killed at any moment, and so can the server.
//
//	orders -address 127.0.0.1:9090 take 1000      add 1,000 lines to orders
//	orders -address 127.0.0.1:9090 count file     keep in a file how many lines each order has
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"sierradb/client"
)

const (
	orders  = 200
	writers = 16
)

// take adds lines to orders. A line belongs behind the last one that its writer has seen: so it asks for that version.
func take(ctx context.Context, db *client.Client, lines int) error {
	last := make(map[string]client.Expected)
	for n := range lines {
		order := fmt.Sprintf("order-%d", rand.N(orders))
		for {
			expected, known := last[order]
			if !known {
				expected = client.Empty
			}
			placed, err := db.Append(ctx, client.NewEvent{
				Stream: order, Name: "LineAdded", Expected: expected, Payload: []byte(strconv.Itoa(n)),
			})
			if err == nil {
				last[order] = client.Exactly(placed.Version)
				break
			}
			if !errors.Is(err, client.ErrWrongVersion) {
				return err
			}
			version, found, err := db.StreamVersion(ctx, order) // somebody was faster: look again
			if err != nil {
				return err
			}
			delete(last, order)
			if found {
				last[order] = client.Exactly(version)
			}
		}
	}
	return nil
}

// counts is the read model. The position stands in the same file: so each event counts once.
type counts struct {
	Position string         `json:"position"`
	Lines    map[string]int `json:"lines"` // by order
}

func (c *counts) save(file string) error {
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file+".new", data, 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

func count(ctx context.Context, db *client.Client, file string) error {
	c := counts{Lines: make(map[string]int)}
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &c)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	saved := time.Now()
	for e, err := range db.Follow(ctx, client.All(), c.Position) {
		if err != nil {
			return err
		}
		c.Position = e.Position
		if strings.HasPrefix(e.Stream, "order-") {
			c.Lines[e.Stream]++
		}
		if !e.More || time.Since(saved) > 50*time.Millisecond { // the last event of a burst may be the last one for hours
			if err := c.save(file); err != nil {
				return err
			}
			saved = time.Now()
		}
	}
	return nil
}

func main() {
	log.SetFlags(0)
	address := flag.String("address", "127.0.0.1:9090", "`host:port` of the node")
	flag.Parse()
	db, err := client.New(client.Options{Addr: *address})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	ctx := context.Background()
	switch flag.Arg(0) {
	case "count":
		err = count(ctx, db, flag.Arg(1))
	case "take":
		lines, wrong := strconv.Atoi(flag.Arg(1))
		if wrong != nil {
			log.Fatal(wrong)
		}
		var all sync.WaitGroup
		failed := make([]error, writers)
		for w := range writers {
			all.Go(func() { failed[w] = take(ctx, db, lines/writers) })
		}
		all.Wait()
		err = errors.Join(failed...)
	default:
		log.Fatal("orders: expected take or count")
	}
	if err != nil {
		log.Fatal(err)
	}
}
