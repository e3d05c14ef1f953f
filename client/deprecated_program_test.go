package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"sierradb/client"
)

// An oldTable is a projection as programs have it that were written for subscriptions: sums, and the positions up to
// which they are right, in one file.
type oldTable struct {
	file     string
	Sums     map[string]int    `json:"sums"`
	Position []client.Position `json:"position"`
}

func (t *oldTable) Load(context.Context) ([]client.Position, error) {
	data, err := os.ReadFile(t.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(data, t)
	return t.Position, err
}

func (t *oldTable) Store(_ context.Context, position []client.Position) error {
	t.Position = position
	data, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return os.WriteFile(t.file, data, 0o644)
}

// TestSubscription_Program runs such a program again and again, with restarts of the node, until each event has counted
// once.
func TestSubscription_Program(t *testing.T) {
	node := serve(t)
	db := open(t, node.addr)
	ctx := within(t)
	want := make(map[string]int)
	add := func(from, to int) {
		t.Helper()
		for i := from; i < to; i++ {
			stream := fmt.Sprint("account-", i%7)
			_, err := db.Append(ctx, client.NewEvent{Stream: stream, Name: "MoneyMoved", Payload: fmt.Append(nil, i)})
			if err != nil {
				t.Fatal(err)
			}
			want[stream] += i
		}
	}
	add(0, 200)
	file, counted := filepath.Join(t.TempDir(), "sums.json"), 0
	for run := 1; counted < 300; run++ {
		table := &oldTable{file: file, Sums: make(map[string]int)}
		sub := db.SubscribeAll(client.SubscribeOptions{From: client.Start, Positions: table, Window: 16})
		n := 0
		for e, err := range sub.Events(ctx) {
			if err != nil {
				t.Fatal(err)
			}
			if n == 10*run {
				break // this one is not finished: it comes again
			}
			var amount int
			if err := json.Unmarshal(e.Payload, &amount); err != nil {
				t.Fatal(err)
			}
			table.Sums[e.Stream] += amount
			counted++
			n++
			if counted == 300 {
				sub.Ack()
				break
			}
		}
		if run == 3 {
			node.stop()
			node.start()
			add(200, 300)
		}
	}
	last := &oldTable{file: file}
	if _, err := last.Load(ctx); err != nil || !maps.Equal(last.Sums, want) {
		t.Errorf("got %v, %v; want %v", last.Sums, err, want)
	}
}

// TestSubscription_Reads asks in place of a subscription, and chooses where to begin as programs do.
func TestSubscription_Reads(t *testing.T) {
	db := open(t, serve(t).addr)
	ctx := within(t)
	put := func(name string) client.Appended {
		t.Helper()
		a, err := db.Append(ctx, client.NewEvent{Stream: "box", Name: name})
		if err != nil {
			t.Error(err)
		}
		return a
	}
	at := put("Opened")
	page, err := db.ReadStream(ctx, "box", client.ReadOptions{Block: 5 * time.Second})
	if err != nil || len(page.Events) != 1 || page.Events[0].Name != "Opened" {
		t.Errorf("got %+v, %v", page, err)
	}
	page, err = db.ReadPartition(ctx, at.Partition, client.ReadOptions{From: 1, Block: time.Millisecond})
	if err != nil || len(page.Events) > 0 {
		t.Errorf("nothing is there: got %+v, %v", page, err)
	}
	begun := make(chan struct{})
	go func() {
		defer close(begun)
		put("Filled")
	}()
	page, err = db.ReadPartition(ctx, at.Partition, client.ReadOptions{From: 1, Block: -1})
	if err != nil || len(page.Events) != 1 || page.Events[0].Name != "Filled" {
		t.Errorf("waited for %+v, %v", page, err)
	}
	<-begun

	from := client.Latest
	if at.Version == 0 {
		from = client.At(at.Version + 1)
	}
	positions := []client.Position{{Stream: "box", Next: 1}}
	for _, where := range []client.From{from, client.AtPositions(positions), client.AtPositions(nil).Default(1)} {
		if got := finish(t, db.SubscribeStream("box", client.SubscribeOptions{From: where}), 1); got[0].Name != "Filled" {
			t.Errorf("from %v: got %+v", where, got)
		}
	}
	for _, err := range db.SubscribeStream("box", client.SubscribeOptions{From: 5}).Events(ctx) {
		if !errors.Is(err, client.ErrInvalidArg) {
			t.Errorf("from a bare number: %v", err)
		}
	}
}
