package client_test

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"sierradb/client"
	"sierradb/core/route"
	"sierradb/internal/testkit/slowtest"
)

// A countingConn counts what is read.
type countingConn struct {
	net.Conn
	read *atomic.Int64
}

func (c *countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.read.Add(int64(n))
	return n, err
}

// A loop that lags behind holds a bounded part of what the node would send.
func TestFollow_BoundedMemory(t *testing.T) {
	const size, n, held = 1 << 20, 64, 8 << 20
	node := play(t, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(0), "WINDOW", "1024")
		c.subscribed()
		payload := strings.Repeat("x", size)
		for v := range n {
			c.message(v, eventFrame("s", route.KeyOf("s"), 1, v, v, payload))
		}
		c.awaitClose()
	})
	var read atomic.Int64
	c := node.client(func(o *client.Options) {
		o.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			nc, err := new(net.Dialer).DialContext(ctx, network, addr)
			return &countingConn{nc, &read}, err
		}
	})
	got := 0
	for e, err := range c.Follow(within(t), client.Streams("s"), behind(0)) {
		if err != nil {
			t.Fatal(err)
		}
		if len(e.Payload) != size || e.Version != uint64(got) {
			t.Fatalf("event %d: version %d, %d bytes", got, e.Version, len(e.Payload))
		}
		if got == 0 { // the loop lags as far as it can
			eventually(t, func() bool {
				return read.Load() >= n*size || strings.Contains(stacks(), "[select]:\nsierradb/client.(*pushQueue).deliver(")
			})
			if ahead := read.Load(); ahead > 2*held+4*size { // the loop has one part of them, the queue another
				t.Errorf("%d bytes were read ahead of the loop", ahead)
			}
		}
		got++
		if got == n {
			break
		}
	}
}

// A node that is lost without a trace is noticed by a loop that has
// nothing to do.
func TestFollow_SilentNode(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	node := play(t, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(4), "WINDOW", "1024")
		c.subscribed()
		c.want("PING")
		c.write("+PONG\r\n")
		c.want("PING")
		c.awaitClose()
	}, func(c *fakeConn) {
		c.want("ESUB", "s", "FROM", behind(4), "WINDOW", "1024")
		c.subscribed()
		c.message(4, of(4))
		c.awaitClose()
	})
	var log strings.Builder
	c := node.client(func(o *client.Options) {
		o.ReplyTimeout = patience / 10
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	collect(t, c, client.Streams("s"), behind(4), 1)
	if told := log.String(); strings.Count(told, "\n") != 1 || !strings.Contains(told, "silent") {
		t.Errorf("logged: %q", told)
	}
}
