package client_test

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/internal/testkit/slowtest"
)

// The pauses before the tenth attempt add up to more than the 2 s after which other calls give up.
func TestDial_OnlyWaitForClusterWaitsForAServerThatIsNotUpYet(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	addr := serve(t).addr
	late := func() *client.Client {
		var attempts atomic.Int32
		return open(t, addr, func(o *client.Options) {
			o.Retry = client.Retry{For: time.Hour, Min: 500 * time.Millisecond, Max: 500 * time.Millisecond}
			o.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if attempts.Add(1) < 10 {
					return nil, syscall.ECONNREFUSED
				}
				return new(net.Dialer).DialContext(ctx, network, addr)
			}
		})
	}
	if err := late().Ping(within(t)); !errors.Is(err, client.ErrConnection) {
		t.Errorf("Ping: got %v, want the error of the connection", err)
	}
	noError(t, late().WaitForCluster(within(t)))
}

func TestWaitForCluster_OutwaitsLoadingButNotARefusal(t *testing.T) {
	c := play(t, func(c *fakeConn) {
		c.want("PING")
		c.write("-LOADING the database is being opened\r\n")
		c.awaitClose()
	}, func(c *fakeConn) {
		c.want("PING")
		c.write("-NOAUTH log in first\r\n")
		c.awaitClose()
	}).client()
	if err := c.WaitForCluster(within(t)); !errors.Is(err, client.ErrNoAuth) {
		t.Errorf("got %v, want NOAUTH", err)
	}
}

func TestWaitForCluster_EndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	c := open(t, "db1:1", func(o *client.Options) {
		o.Dial = func(context.Context, string, string) (net.Conn, error) {
			cancel()
			return nil, syscall.ECONNREFUSED
		}
	})
	if err := c.WaitForCluster(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the error of the context", err)
	}
}

// overdue is a context whose deadline has passed, and whose timer has yet to fire.
type overdue struct{ context.Context }

func (overdue) Deadline() (time.Time, bool) { return time.Unix(1, 0), true }

func TestDial_TheCallersDeadlineLeavesNoNode(t *testing.T) {
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	var dialed []string
	c := open(t, "first:1,second:1", func(o *client.Options) {
		o.Dial = func(_ context.Context, _, addr string) (net.Conn, error) {
			dialed = append(dialed, addr)
			time.AfterFunc(10*time.Millisecond, cancel)
			return nil, os.ErrDeadlineExceeded
		}
	})
	if err := c.Ping(overdue{ctx}); !errors.Is(err, context.Canceled) || len(dialed) != 1 {
		t.Errorf("got %v after dialing %v, want the error of the context after one node", err, dialed)
	}
}

func TestConn_SurvivesACanceledCall(t *testing.T) {
	ctx, cancel := context.WithCancel(within(t))
	returned := make(chan struct{})
	c := play(t, func(c *fakeConn) {
		c.want("PING")
		cancel()
		<-returned
		c.want("PING")
		c.write("+LATE\r\n+PONG\r\n")
		c.awaitClose()
	}).client()
	if err := c.Ping(ctx); !errors.Is(err, context.Canceled) || errors.Is(err, client.ErrConnection) {
		t.Errorf("got %v, want the error of the context", err)
	}
	close(returned)
	noError(t, c.Ping(within(t)))
}
