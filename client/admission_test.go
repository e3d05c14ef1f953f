package client_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/client"
)

// slowClient returns a client of a node that answers 100 commands in a second of the simulated clock.
func slowClient(t *testing.T) *client.Client {
	var node sync.WaitGroup
	dial := func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		node.Go(func() {
			c := &fakeConn{t: t, nc: far}
			c.hello()
			for _, ok := c.next(); ok; _, ok = c.next() {
				<-time.After(10 * time.Millisecond)
				c.write("+PONG\r\n")
			}
		})
		return near, nil
	}
	db, err := client.New(client.Options{Addr: "127.0.0.1:9090", Connections: 1, Dial: dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		db.Close()
		node.Wait()
	})
	return db
}

// pingEvery begins calls on a schedule, and returns how many were answered within 3 seconds.
func pingEvery(db *client.Client, calls int, interval time.Duration) int64 {
	var answered atomic.Int64
	var running sync.WaitGroup
	for range calls {
		<-time.After(interval)
		running.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
			defer cancel()
			if _, err := db.Do(ctx, "PING"); err == nil {
				answered.Add(1)
			}
		})
	}
	running.Wait()
	return answered.Load()
}

func TestAdmission_AnOverloadedNodeStaysUseful(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := slowClient(t)
		if got := pingEvery(db, 3000, time.Second/300); got < 700 {
			t.Errorf("%d calls were answered in an overload of 10 seconds, want at least 700", got)
		}
		if got := pingEvery(db, 200, time.Microsecond); got != 200 {
			t.Errorf("%d calls of a burst were answered, although all 200 fit into their deadline", got)
		}
	})
}

func TestAdmission_SendsWhatCanSucceedBehindABulkLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := slowClient(t)
		var bulk sync.WaitGroup
		for range 200 { // a backlog of 2 seconds
			bulk.Go(func() {
				for range 8 {
					db.Do(context.Background(), "PING")
				}
			})
		}
		if got := pingEvery(db, 10, time.Second); got != 10 {
			t.Errorf("%d of 10 calls were answered", got)
		}
		bulk.Wait()
	})
}
