package upgrade

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// A follower follows all partitions of a cluster, at whichever node is there, and keeps what it gets of [appends].
type follower struct {
	mu     sync.Mutex
	events []client.Event
	err    error // with which it has ended
}

func startFollower(t *testing.T, c *e2e.Cluster) *follower {
	t.Helper()
	addresses := []string{c.Nodes[0].Addr, c.Nodes[1].Addr, c.Nodes[2].Addr}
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
			if strings.HasPrefix(e.Stream, e2e.AppendsPrefix) {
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
	e2e.Eventually(t, fmt.Sprintf("the follower has %d events", count), func() bool {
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

// wantEachOnce wants a reader to have all events that were appended, and those of a stream in order.
func wantEachOnce(t *testing.T, l *e2e.Appends, reader string, events []client.Event) {
	t.Helper()
	next := make(map[string]uint64)
	for _, e := range events {
		if e.Version != next[e.Stream] {
			t.Fatalf("%s gets version %d of %s where %d is due", reader, e.Version, e.Stream, next[e.Stream])
		}
		next[e.Stream]++
	}
	if len(events) != l.Total() {
		t.Errorf("%s gets %d events, want %d", reader, len(events), l.Total())
	}
}

// wantResumed goes on at a node behind the events that a reader has had, by pages and by a subscription. Unlike the
// follower, these know only the position, so the client can't drop an event that the node repeats.
func wantResumed(t *testing.T, l *e2e.Appends, s *e2e.Server, had []client.Event) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*e2e.Patience)
	defer cancel()
	db := e2e.Connect(t, s)
	for name, what := range map[string]client.Selection{"EPREAD": client.All().UntilEnd(), "EPSUB": client.All()} {
		events := had
		for e, err := range db.Follow(ctx, what, had[len(had)-1].Position) {
			if err != nil {
				t.Fatalf("%s from a stored position at %s: %v", name, s.Addr, err)
			}
			if strings.HasPrefix(e.Stream, e2e.AppendsPrefix) {
				events = append(events, e)
			}
			if len(events) == l.Total() {
				break
			}
		}
		wantEachOnce(t, l, name+" from a stored position", events)
	}
}
