package client_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/client"
)

// A limitedNode refuses the connections beyond a limit. It runs in virtual time.
type limitedNode struct {
	t           *testing.T
	limit, open atomic.Int64
	extensions  atomic.Int64
}

func (n *limitedNode) serve(nc net.Conn) {
	defer nc.Close()
	defer n.open.Add(-1)
	isRefused := n.open.Add(1) > n.limit.Load()
	c := &fakeConn{t: n.t, nc: nc}
	for cmd, ok := c.next(); ok; cmd, ok = c.next() {
		if isRefused {
			c.write("-ERR max number of clients reached\r\n")
			return
		}
		switch cmd[0] {
		case "HELLO":
			c.describe()
		case "ESUB":
			c.subscribed()
			c.message(0, of(3))
		case "EGREAD":
			job := strings.Replace(of(3), "%11", "%13", 1) + "+tries\r\n:1\r\n+receipt\r\n+r\r\n"
			c.write(fields("events", []string{job}))
		case "EGEXTEND":
			n.extensions.Add(1)
			c.write(fields("timeout_ms", 3000, "receipts", []string{"+r\r\n"}))
		case "SLOW":
			<-time.After(10 * time.Millisecond)
			c.write("+OK\r\n")
		default:
			c.write("+PONG\r\n")
		}
	}
}

// withLimit runs a test with a client of eight connections, and two nodes of which the second takes none.
func withLimit(t *testing.T, limit int64, test func(t *testing.T, db *client.Client, first, second *limitedNode)) {
	synctest.Test(t, func(t *testing.T) {
		nodes := map[string]*limitedNode{"a:1": {t: t}, "b:1": {t: t}}
		nodes["a:1"].limit.Store(limit)
		dial := func(_ context.Context, _, addr string) (net.Conn, error) {
			near, far := net.Pipe()
			go nodes[addr].serve(far)
			return near, nil
		}
		db, err := client.New(client.Options{Addr: "a:1,b:1", Connections: 8, Dial: dial})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		test(t, db, nodes["a:1"], nodes["b:1"])
	})
}

// keepBusy has 20 callers send commands that must not be repeated, and returns what ends them.
func keepBusy(t *testing.T, db *client.Client) (stop func()) {
	var callers sync.WaitGroup
	var isStopped atomic.Bool
	for range 20 {
		callers.Go(func() {
			for !isStopped.Load() {
				if _, err := db.Do(t.Context(), "SLOW"); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	<-time.After(time.Second)
	return func() {
		isStopped.Store(true)
		callers.Wait()
	}
}

func TestLimit_CallsShareTheOpenConnectionsAndMakeRoomForALoop(t *testing.T) {
	withLimit(t, 3, func(t *testing.T, db *client.Client, _, second *limitedNode) {
		defer keepBusy(t, db)()
		second.limit.Store(100)
		collect(t, db, client.Streams("s"), behind(2), 1)
		if n := second.open.Load(); n > 0 {
			t.Errorf("the client has %d connections to another node", n)
		}
	})
}

func TestLimit_LoopWaitsForAnyNode(t *testing.T) {
	withLimit(t, 0, func(t *testing.T, db *client.Client, _, second *limitedNode) {
		time.AfterFunc(10*time.Second, func() { second.limit.Store(2) })
		collect(t, db, client.Streams("s"), behind(2), 1)
	})
}

func TestLimit_WorkerWaitsAndKeepsItsLeaseWithOneConnection(t *testing.T) {
	withLimit(t, 0, func(t *testing.T, db *client.Client, first, _ *limitedNode) {
		time.AfterFunc(time.Minute, func() { first.limit.Store(1) })
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		err := db.Work(ctx, client.Worker{Group: "g", Handle: func(leased context.Context, _ client.Job) error {
			defer cancel()
			<-time.After(time.Minute)
			if n := first.extensions.Load(); leased.Err() != nil || n < 50 {
				t.Errorf("after %d extensions, the lease has the error %v", n, context.Cause(leased))
			}
			return nil
		}})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("the worker has ended with %v", err)
		}
	})
}

func TestPool_GivesBackIdleConnections(t *testing.T) {
	withLimit(t, 100, func(t *testing.T, db *client.Client, first, _ *limitedNode) {
		for _, err := range db.Follow(t.Context(), client.Streams("s"), behind(2)) {
			keepBusy(t, db)()
			busy := first.open.Load()
			<-time.After(21 * time.Second)
			if idle := first.open.Load(); err != nil || busy != 9 || idle != 2 {
				t.Errorf("with a subscription, %d connections become %d (%v), want 9 and 2", busy, idle, err)
			}
			break
		}
	})
}
