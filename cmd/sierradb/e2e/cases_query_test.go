package e2e

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"
	"testing"

	"sierradb/client"
)

// runWithQuery does a step of the shared cases that has a key and a query.
func (s *caseStep) runWithQuery(t *testing.T, db *client.Client) (any, error) {
	ctx, from := t.Context(), uint64(0)
	if s.From != nil {
		from = uint64(*s.From)
	}
	switch s.Do {
	case "find":
		found, err := s.find(ctx, db, from)
		if found.NextSequence != s.Next {
			t.Errorf("the search ended at %d, want %d", found.NextSequence, s.Next)
		}
		return found.Events, err
	case "append_unless":
		placed, _, err := db.AppendUnless(ctx, s.Key, *s.Query, from, s.toAppend()...)
		return versionsOf(placed), err
	}
	return s.decide(ctx, db)
}

func (s *caseStep) find(ctx context.Context, db *client.Client, from uint64) (client.Found, error) {
	if s.Last != nil {
		return db.FindLast(ctx, s.Key, *s.Query, *s.Last)
	}
	return db.Find(ctx, s.Key, *s.Query, from)
}

func (s *caseStep) decide(ctx context.Context, db *client.Client) (any, error) {
	var seen []uint64
	byCount := func(count int) ([]client.NewEvent, error) {
		if len(seen) == 0 && s.Stream != nil {
			if _, err := s.db.Trim(ctx, client.StreamID{ID: string(*s.Stream)}, 0); err != nil {
				return nil, err
			}
		}
		if len(seen) < len(s.Rivals) {
			if _, err := s.db.Append(ctx, s.Rivals[len(seen)].toAppend()); err != nil {
				return nil, err
			}
		}
		seen = append(seen, uint64(count))
		if s.Count > 0 && count >= s.Count {
			return nil, nil
		}
		return s.toAppend(), nil
	}
	byEvents := func(matching []client.Event) ([]client.NewEvent, error) { return byCount(len(matching)) }
	var placed []client.Appended
	var err error
	result := make(map[string][]uint64)
	switch {
	case s.Cache != "":
		cache := s.cache()
		cache.folded = []uint64{}
		placed, _, err = client.DecideCached(ctx, db, s.Key, *s.Query, cache.Cache, byCount)
		result["folded"] = cache.folded
	case s.Last != nil:
		placed, _, err = db.DecideLast(ctx, s.Key, *s.Query, *s.Last, byEvents)
	default:
		placed, _, err = db.Decide(ctx, s.Key, *s.Query, byEvents)
	}
	result["seen"] = seen
	result["versions"] = versionsOf(placed)
	return result, err
}

// A caseCache counts events, and notes their sequences.
type caseCache struct {
	*client.Cache[int]
	folded []uint64
}

type caseSnapshot struct {
	State      int
	Checkpoint string
}

// cache returns the one that the step names.
func (s *caseStep) cache() *caseCache {
	if s.caches[s.Cache] == nil {
		c := new(caseCache)
		c.Cache = client.NewCache(func() int { return 0 }, func(count int, e client.Event) (int, error) {
			c.folded = append(c.folded, e.Sequence)
			return count + 1, nil
		})
		s.caches[s.Cache] = c
	}
	return s.caches[s.Cache]
}

func (s *caseStep) snapshot() (saved map[string]any, err error) {
	if s.Snapshot != nil {
		if err := s.cache().Restore(s.Snapshot.State, s.Snapshot.Checkpoint); err != nil {
			return nil, err
		}
	}
	err = s.cache().Save(func(state int, checkpoint string) error {
		saved = map[string]any{"state": state, "checkpoint": checkpoint}
		return nil
	})
	return saved, err
}

// losingFirstAppend returns a client whose connection breaks when the node answers its first append.
func losingFirstAppend(t *testing.T, address string, strict bool) *client.Client {
	var used atomic.Bool
	db, err := client.New(client.Options{
		Addr: address, Strict: strict,
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := new(net.Dialer).DialContext(ctx, network, addr)
			return &losingConn{Conn: c, used: &used}, err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		db.Close()
		if !used.Load() {
			t.Error("no reply was lost")
		}
	})
	return db
}

type losingConn struct {
	net.Conn
	used   *atomic.Bool // by any connection of the client
	losing atomic.Bool
}

func (c *losingConn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("APPEND")) && c.used.CompareAndSwap(false, true) {
		c.losing.Store(true)
	}
	return c.Conn.Write(p)
}

func (c *losingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.losing.Load() {
		return 0, net.ErrClosed
	}
	return n, err
}
