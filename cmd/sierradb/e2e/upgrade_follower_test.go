package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"sierradb/client"
)

// A follower follows all partitions of a cluster, at whichever node is there, and keeps what it gets of [appends].
type follower struct {
	mu     sync.Mutex
	events []client.Event
	err    error // with which it has ended
}

func startFollower(t *testing.T, c *cluster) *follower {
	t.Helper()
	addresses := []string{c.nodes[0].addr, c.nodes[1].addr, c.nodes[2].addr}
	db, err := client.New(client.Options{Addr: strings.Join(addresses, ",")})
	if err != nil {
		t.Fatal(err)
	}
	f := new(follower)
	var running sync.WaitGroup
	running.Go(func() {
		for e, err := range db.Follow(t.Context(), client.All(), client.Start) {
			f.mu.Lock()
			f.err = err
			if strings.HasPrefix(e.Stream, appendsPrefix) {
				f.events = append(f.events, e)
			}
			f.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		running.Wait()
		db.Close()
	})
	return f
}

// await waits until the follower has some events, and returns all that it has.
func (f *follower) await(t *testing.T, count int) (events []client.Event) {
	t.Helper()
	var err error
	eventually(t, fmt.Sprintf("the follower has %d events", count), func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		events, err = f.events, f.err
		return len(events) >= count || err != nil
	})
	if err != nil {
		t.Fatalf("the follower has ended after %d events: %v", len(events), err)
	}
	return events[:len(events):len(events)]
}

// total returns how many events were acknowledged.
func (l *appends) total() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, count := range l.counts {
		n += count
	}
	return n
}

// wantEachOnce wants a reader to have all events that were appended, and those of a stream in order.
func (l *appends) wantEachOnce(t *testing.T, reader string, events []client.Event) {
	t.Helper()
	next := make(map[string]uint64)
	for _, e := range events {
		if e.Version != next[e.Stream] {
			t.Fatalf("%s gets version %d of %s where %d is due", reader, e.Version, e.Stream, next[e.Stream])
		}
		next[e.Stream]++
	}
	if len(events) != l.total() {
		t.Errorf("%s gets %d events, want %d", reader, len(events), l.total())
	}
}

// wantResumed goes on at a node behind the events that a reader has had, by pages and by a subscription. Unlike the
// follower, these know only the position, so the client can't drop an event that the node repeats.
func (l *appends) wantResumed(t *testing.T, s *server, had []client.Event) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	defer cancel()
	db := connect(t, s)
	for name, what := range map[string]client.Selection{"EPREAD": client.All().UntilEnd(), "EPSUB": client.All()} {
		events := had
		for e, err := range db.Follow(ctx, what, had[len(had)-1].Position) {
			if err != nil {
				t.Fatalf("%s from a stored position at %s: %v", name, s.addr, err)
			}
			if strings.HasPrefix(e.Stream, appendsPrefix) {
				events = append(events, e)
			}
			if len(events) == l.total() {
				break
			}
		}
		l.wantEachOnce(t, name+" from a stored position", events)
	}
}
