package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/route"
)

// Appends are clients that append to streams of their own, each event once the one before it is there.
type Appends struct {
	db      *client.Client
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	slow   time.Duration // the longest request since somebody asked
	Counts [appenders]int
}

const (
	appenders     = 8
	AppendsPrefix = "upgrade-" // of their streams
)

func StartAppends(t *testing.T, c *Cluster) *Appends {
	t.Helper()
	return new(Appends).Resume(t, c)
}

// Resume returns appends that go on in the streams of l, which has stopped.
func (l *Appends) Resume(t *testing.T, c *Cluster) *Appends {
	t.Helper()
	addresses := []string{c.Nodes[0].Addr, c.Nodes[1].Addr, c.Nodes[2].Addr}
	db, err := client.New(client.Options{Addr: strings.Join(addresses, ",")})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	counts := l.Counts
	l = &Appends{db: db, cancel: cancel, Counts: counts}
	t.Cleanup(l.Stop)
	for i := range appenders {
		l.running.Go(func() {
			size := 1
			if i == 0 {
				size = 4 // such a transaction is packed for the nodes that know that form
			}
			for n := counts[i]; ctx.Err() == nil; n += size {
				began := time.Now()
				a, err := appendNumbered(db, fmt.Sprint(AppendsPrefix, i), n, size)
				if err != nil || a.Version != uint64(n) {
					t.Errorf("event %d of stream %d is appended as version %d: %v", n, i, a.Version, err)
					return
				}
				l.mu.Lock()
				l.slow, l.Counts[i] = max(l.slow, time.Since(began)), n+size
				l.mu.Unlock()
			}
		})
	}
	return l
}

// appendNumbered appends events whose payloads count from first, and returns the result of the first one. The client
// repeats what has failed, for 30 seconds.
func appendNumbered(db *client.Client, stream string, first, count int) (client.Appended, error) {
	events := make([]client.NewEvent, count)
	for i := range events {
		events[i] = client.NewEvent{Stream: stream, Name: "Appended", Payload: fmt.Append(nil, first+i)}
	}
	if count == 1 {
		return db.Append(context.Background(), events[0])
	}
	placed, err := db.AppendTransaction(context.Background(), route.HomeOf(stream), events...)
	if err != nil {
		return client.Appended{}, err
	}
	return placed[0], nil
}

// Longest returns how long the longest request since the last call took.
func (l *Appends) Longest() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	slow := l.slow
	l.slow = 0
	return slow.Round(time.Millisecond)
}

func (l *Appends) Stop() {
	l.cancel()
	l.running.Wait()
	l.db.Close()
}

// Check reads all streams at a node: each event that was acknowledged is there once, and no other.
func (l *Appends) Check(t *testing.T, s *Server) {
	t.Helper()
	db, err := client.New(client.Options{Addr: s.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for i, count := range l.Counts {
		n := 0
		for ev, err := range db.ScanStream(context.Background(), fmt.Sprint(AppendsPrefix, i), client.ScanOptions{}) {
			if err != nil || string(ev.Payload) != fmt.Sprint(n) {
				t.Fatalf("event %d of stream %d at %s is %q, %v", n, i, s.Addr, ev.Payload, err)
			}
			n++
		}
		if n != count || n == 0 {
			t.Errorf("stream %d has %d events at %s, want %d", i, n, s.Addr, count)
		}
	}
}

// Total returns how many events were acknowledged.
func (l *Appends) Total() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, count := range l.Counts {
		n += count
	}
	return n
}
