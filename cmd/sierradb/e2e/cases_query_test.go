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
		found, err := db.Find(ctx, s.Key, *s.Query, from)
		if found.NextSequence != s.Next {
			t.Errorf("the search ended at %d, want %d", found.NextSequence, s.Next)
		}
		return found.Events, err
	case "append_unless":
		placed, _, err := db.AppendUnless(ctx, s.Key, *s.Query, from, s.toAppend()...)
		return versionsOf(placed), err
	}
	var seen []uint64
	placed, _, err := db.Decide(ctx, s.Key, *s.Query, func(matching []client.Event) ([]client.NewEvent, error) {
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
		seen = append(seen, uint64(len(matching)))
		if s.Count > 0 && len(matching) >= s.Count {
			return nil, nil
		}
		return s.toAppend(), nil
	})
	return map[string][]uint64{"seen": seen, "versions": versionsOf(placed)}, err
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
