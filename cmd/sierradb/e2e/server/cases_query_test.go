package server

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

// A caseDecider is the function of a decision.
type caseDecider struct {
	*caseStep
	ctx  context.Context
	seen []uint64
}

func (d *caseDecider) byEvents(events []client.Event) ([]client.NewEvent, error) {
	return d.byCount(len(events))
}

func (d *caseDecider) byCount(count int) ([]client.NewEvent, error) {
	if d.Do == "decide" && len(d.seen) == 0 && d.Stream != nil {
		if _, err := d.db.KeepLast(d.ctx, client.StreamID{ID: string(*d.Stream)}, 0); err != nil {
			return nil, err
		}
	}
	if len(d.seen) < len(d.Rivals) {
		if _, err := d.db.Append(d.ctx, d.Rivals[len(d.seen)].toAppend()); err != nil {
			return nil, err
		}
	}
	d.seen = append(d.seen, uint64(count))
	switch {
	case d.Count == nil || count < *d.Count:
		return d.toAppend(), nil
	case d.Refuses:
		return nil, &client.Error{Code: "REFUSED"}
	}
	return nil, nil
}

// result returns what the step gives.
func (d *caseDecider) result(outcome client.Outcome, err error) (map[string][]uint64, error) {
	versions, err := d.versionsIn(outcome, err)
	result := map[string][]uint64{"seen": append([]uint64{}, d.seen...), "versions": versions}
	if d.Cache != "" {
		result["folded"] = append([]uint64{}, d.cache().folded...)
		d.cache().folded = nil
	}
	return result, err
}

// plainResult is result for a call that is not one of Once.
func (d *caseDecider) plainResult(placed []client.Appended, _ string, err error) (map[string][]uint64, error) {
	return d.result(client.Outcome{Events: placed}, err)
}

func (s *caseStep) decide(ctx context.Context, db *client.Client) (any, error) {
	d, q := &caseDecider{caseStep: s, ctx: ctx}, *s.Query
	switch view := s.ownView(); {
	case view != nil && s.Cache != "":
		return d.result(client.DecideCachedOnce(ctx, view, s.Key, q, s.cache().Cache, d.byCount))
	case view != nil && s.Last != nil:
		return d.result(view.DecideLast(ctx, s.Key, q, *s.Last, d.byEvents))
	case view != nil:
		return d.result(view.Decide(ctx, s.Key, q, d.byEvents))
	case s.Cache != "":
		return d.plainResult(client.DecideCached(ctx, db, s.Key, q, s.cache().Cache, d.byCount))
	case s.Last != nil:
		return d.plainResult(db.DecideLast(ctx, s.Key, q, *s.Last, d.byEvents))
	}
	return d.plainResult(db.Decide(ctx, s.Key, q, d.byEvents))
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
func losingFirstAppend(t *testing.T, address string, o client.Options) *client.Client {
	var used atomic.Bool
	o.Addr = address
	o.Logger = nil
	o.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		return &losingConn{Conn: c, used: &used}, err
	}
	db, err := client.New(o)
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
	// The client sends its first command without waiting for the reply to CLIENT COMMIT-TIMES.
	if c.losing.Load() && string(p[:n]) != "+OK\r\n" {
		return 0, net.ErrClosed
	}
	return n, err
}
