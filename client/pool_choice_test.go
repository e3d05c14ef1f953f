package client_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/client"
	"sierradb/node"
	"sierradb/node/tcp"
)

// A delayingConn holds up the replies behind some requests, and may lose the connection instead.
type delayingConn struct {
	net.Conn
	fate  func(requests string) (delay time.Duration, isCut bool)
	delay atomic.Int64
	isCut atomic.Bool
}

func (c *delayingConn) Write(p []byte) (int, error) {
	delay, isCut := c.fate(string(p))
	c.delay.Add(int64(delay))
	c.isCut.CompareAndSwap(false, isCut)
	return c.Conn.Write(p)
}

func (c *delayingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	<-time.After(time.Duration(c.delay.Swap(0)))
	if c.isCut.Load() {
		c.Close()
		return 0, net.ErrClosed
	}
	return n, err
}

// withDelays runs a test with a real node in virtual time.
func withDelays(
	t *testing.T, fate func(string) (time.Duration, bool), test func(*testing.T, *client.Client, *atomic.Int64),
) {
	synctest.Test(t, func(t *testing.T) {
		store, err := node.OpenMemory(node.Options{SegmentSize: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		ln := tcp.NewLocal()
		defer tcp.Serve(store, ln, tcp.Options{Loops: tcp.NoLoops}).Shutdown(context.Background())
		var dials atomic.Int64
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			dials.Add(1)
			conn, err := ln.Dial(ctx, network, addr)
			return &delayingConn{Conn: conn, fate: fate}, err
		}
		db, err := client.New(client.Options{Addr: "local:0", Dial: dial})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		test(t, db, &dials)
	})
}

// callsOfEachKind return the error of a call for a stream.
var callsOfEachKind = map[string]func(context.Context, *client.Client, string) error{
	"append": func(ctx context.Context, db *client.Client, stream string) error {
		_, err := db.Append(ctx, client.NewEvent{Stream: stream, Name: "Paid"})
		return err
	},
	"read": func(ctx context.Context, db *client.Client, stream string) error {
		_, err := db.StreamPage(ctx, stream, client.ScanOptions{})
		return err
	},
	"raw": func(ctx context.Context, db *client.Client, stream string) error {
		_, err := db.Do(ctx, "ESVER", stream)
		return err
	},
}

func delaySlowStream(requests string) (time.Duration, bool) {
	if strings.Contains(requests, "slow") {
		return 100 * time.Millisecond, false
	}
	return 0, false
}

func TestPool_NoCallWaitsForReadsOrAppendsOfAnotherKind(t *testing.T) {
	for _, slow := range []string{"append", "read"} {
		withDelays(t, delaySlowStream, func(t *testing.T, db *client.Client, _ *atomic.Int64) {
			var callers sync.WaitGroup
			defer callers.Wait()
			for range 20 {
				callers.Go(func() {
					if err := callsOfEachKind[slow](t.Context(), db, "slow"); err != nil {
						t.Error(err)
					}
				})
				synctest.Wait()
			}
			for kind, call := range callsOfEachKind {
				if kind == slow {
					continue
				}
				began := time.Now()
				if err := call(t.Context(), db, "quick"); err != nil || time.Since(began) >= 50*time.Millisecond {
					t.Errorf("beside each slow %s, one %s has taken %v: %v", slow, kind, time.Since(began), err)
				}
			}
		})
	}
}

func TestPool_OneCallerUsesOneConnection(t *testing.T) {
	withDelays(t, delaySlowStream, func(t *testing.T, db *client.Client, dials *atomic.Int64) {
		for _, call := range callsOfEachKind {
			if err := call(t.Context(), db, "s"); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if dials.Load() != 1 {
			t.Errorf("the client has opened %d connections", dials.Load())
		}
	})
}

func TestPool_KeepsCallsApartUnderFaults(t *testing.T) {
	for seed := range uint64(8) {
		var mu sync.Mutex
		random := rand.New(rand.NewPCG(seed, 0))
		fate := func(string) (time.Duration, bool) {
			mu.Lock()
			defer mu.Unlock()
			return time.Duration(random.IntN(20)) * time.Millisecond, random.IntN(25) == 0
		}
		withDelays(t, fate, func(t *testing.T, db *client.Client, _ *atomic.Int64) {
			var callers sync.WaitGroup
			for i := range uint64(16) {
				c := faultyCaller{db: db, stream: fmt.Sprint("s", i), random: rand.New(rand.NewPCG(seed, i+1))}
				callers.Go(func() {
					for step := range 25 {
						if err := c.step(t.Context(), fmt.Sprint(c.stream, "-", step)); err != nil {
							t.Errorf("seed %d, step %d of %s: %v", seed, step, c.stream, err)
							return
						}
					}
				})
			}
			callers.Wait()
		})
	}
}

// A faultyCaller appends to a stream of its own, reads it, and abandons some calls.
type faultyCaller struct {
	db           *client.Client
	stream       string
	random       *rand.Rand
	acknowledged []string // the names of its events
}

func (c *faultyCaller) step(ctx context.Context, name string) (err error) {
	isImpatient := c.random.IntN(4) == 0
	if isImpatient {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(1+c.random.IntN(15))*time.Millisecond)
		defer cancel()
	}
	switch c.random.IntN(3) {
	case 0:
		err = c.append(ctx, name)
	case 1:
		err = c.read(ctx)
	default:
		_, err = c.db.Do(ctx, "EAPPEND", c.stream, name) // it has no id, so a repeat would show
		if err == nil {
			c.acknowledged = append(c.acknowledged, name)
		} else if errors.Is(err, client.ErrConnection) {
			return nil
		}
	}
	if isImpatient && errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

func (c *faultyCaller) append(ctx context.Context, name string) error {
	payload := make([]byte, 1<<c.random.IntN(17))
	placed, err := c.db.AppendAll(ctx, client.NewEvent{Stream: c.stream, Name: name, Payload: payload})
	if err != nil {
		return err
	}
	c.acknowledged = append(c.acknowledged, name)
	if placed[0].Stream != c.stream {
		return fmt.Errorf("an append has got the reply for %s", placed[0].Stream)
	}
	return nil
}

func (c *faultyCaller) read(ctx context.Context) error {
	var stored []string
	for e, err := range c.db.ScanStream(ctx, c.stream, client.ScanOptions{}) {
		if err != nil {
			return err
		}
		if !strings.HasPrefix(e.Name, c.stream+"-") || slices.Contains(stored, e.Name) {
			return fmt.Errorf("a read has got %s behind %q", e.Name, stored)
		}
		stored = append(stored, e.Name)
	}
	isUnknown := func(name string) bool { return !slices.Contains(c.acknowledged, name) }
	if known := slices.DeleteFunc(stored, isUnknown); !slices.Equal(known, c.acknowledged) {
		return fmt.Errorf("a read has got %q, want %q", known, c.acknowledged)
	}
	return nil
}
