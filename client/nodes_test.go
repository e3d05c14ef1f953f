package client_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
)

// TestNodes_GoesOnElsewhere: the first node has lost the others of its cluster, the second dies
// between two commands. The client's calls don't notice.
func TestNodes_GoesOnElsewhere(t *testing.T) {
	first := play(t, func(c *fakeConn) {
		c.want("EAPPEND", "s", "N", "EVENT_ID", "")
		c.write("-UNAVAILABLE bucket 1: no leader is known\r\n")
		c.awaitClose()
	})
	second := play(t, func(c *fakeConn) {
		c.placed(c.want("EAPPEND", "s", "N", "EVENT_ID", ""), 0)
	})
	third := play(t, func(c *fakeConn) {
		c.placed(c.want("EAPPEND", "s", "N", "EVENT_ID", ""), 1)
		c.awaitClose()
	})
	c := open(t, first.addr+", "+second.addr+","+third.addr)
	for version := range uint64(2) {
		if a, err := c.Append(within(t), client.NewEvent{Stream: "s", Name: "N"}); err != nil || a.Version != version {
			t.Fatalf("append %d: %+v, %v", version, a, err)
		}
	}
}

// TestNodes_LeavesAfterTheCallerHasGone: callers whose deadlines are shorter than the node's never see its refusals.
func TestNodes_LeavesAfterTheCallerHasGone(t *testing.T) {
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	c := play(t, func(c *fakeConn) {
		c.want("ESVER", "s")
		cancel()
		c.want("PING")
		c.write("-UNAVAILABLE bucket 1: no leader is known\r\n+PONG\r\n")
		c.awaitClose()
	}, func(c *fakeConn) {
		c.want("ESVER", "s")
		c.write(":2\r\n")
		c.awaitClose()
	}).client()
	if _, _, err := c.StreamVersion(ctx, "s"); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want a cancellation", err)
	}
	noError(t, c.Ping(within(t)))
	if v, _, err := c.StreamVersion(within(t), "s"); err != nil || v != 2 {
		t.Errorf("the version is %d, %v", v, err)
	}
}

// TestNodes_WorkerClosesRefusedConnections: the node serves the second connection only after the first has closed.
func TestNodes_WorkerClosesRefusedConnections(t *testing.T) {
	refuse := func(reply string) func(*fakeConn) {
		return func(c *fakeConn) {
			c.want("EGREAD", "g", "", "COUNT", "", "BLOCK", "")
			c.write(reply)
			c.awaitClose()
		}
	}
	c := play(t, refuse("-UNAVAILABLE no leader is known\r\n"), refuse("-NOTFOUND no such group\r\n")).client()
	err := c.Work(within(t), client.Worker{
		Group: "g", UntilEnd: true, Handle: func(context.Context, client.Job) error { return nil },
	})
	if !errors.Is(err, client.ErrNotFound) {
		t.Errorf("got %v, want the reply on the second connection", err)
	}
}

// TestNodes_FollowGoesOnElsewhere: a loop over new events goes on at its position.
func TestNodes_FollowGoesOnElsewhere(t *testing.T) {
	key := uuid.UUID{1}
	first := play(t, func(c *fakeConn) {
		c.want("EPSUB", "1,1", "FROM", behind(5), "WINDOW", "")
		c.subscribed()
		c.message(6, eventFrame("s", key, 1, 0, 0, "a"))
		c.closed("UNAVAILABLE bucket 1: no leader is known")
		c.awaitClose()
	})
	second := play(t, func(c *fakeConn) {
		c.want("EPSUB", "1,1", "FROM", behind(6), "WINDOW", "")
		c.subscribed()
		c.message(7, eventFrame("s", key, 1, 1, 1, "b"))
		c.awaitClose()
	})
	c := open(t, first.addr+","+second.addr)
	var got string
	for e, err := range c.Follow(within(t), client.Partitions(client.PartitionID(1)), behind(5)) {
		if err != nil {
			t.Fatal(err)
		}
		got += string(e.Payload)
		if len(got) == 2 {
			break
		}
	}
	if got != "ab" {
		t.Errorf("got the events %q, want ab", got)
	}
}

// TestNodes_LeavesCutOffNode: a node stops to answer, and another one returns TIMEOUT. The append goes to the third,
// with the id that it had.
func TestNodes_LeavesCutOffNode(t *testing.T) {
	t.Parallel()
	ids := make(chan string, 3)
	silent := play(t, func(c *fakeConn) {
		ids <- option(c.want("EAPPEND", "s", "N", "EVENT_ID", ""), "EVENT_ID")
		c.awaitClose()
	})
	late := play(t, func(c *fakeConn) {
		ids <- option(c.want("EAPPEND", "s", "N", "EVENT_ID", ""), "EVENT_ID")
		c.write("-TIMEOUT the append did not complete in time\r\n")
		c.awaitClose()
	})
	third := play(t, func(c *fakeConn) {
		cmd := c.want("EAPPEND", "s", "N", "EVENT_ID", "")
		ids <- option(cmd, "EVENT_ID")
		c.placed(cmd, 0)
		c.awaitClose()
	})
	c := open(t, silent.addr+","+late.addr+","+third.addr, func(o *client.Options) { o.ReplyTimeout = patience / 10 })
	a, err := c.Append(within(t), client.NewEvent{Stream: "s", Name: "N"})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		if id := <-ids; id != a.ID.String() {
			t.Errorf("node %d got the id %s, want %s", i, id, a.ID)
		}
	}
}

// playEach starts a node that talks to all connections at the same time, the first of which has number 0. stop ends it.
func playEach(t *testing.T, script func(i int, c *fakeConn)) (addr string, stop func()) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var conns sync.WaitGroup
	conns.Go(func() {
		for i := 0; ; i++ {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			conns.Go(func() {
				defer nc.Close()
				if c := (&fakeConn{t: t, nc: nc}); c.hello() {
					script(i, c)
				}
			})
		}
	})
	return ln.Addr().String(), func() {
		ln.Close()
		conns.Wait()
	}
}

// TestNodes_WaitsForSlowNode: a node answers late, but talks to new connections meanwhile. It is not left.
func TestNodes_WaitsForSlowNode(t *testing.T) {
	t.Parallel()
	asked := make(chan struct{})
	slow, stop := playEach(t, func(i int, c *fakeConn) {
		if i == 0 {
			cmd := c.want("EAPPEND", "s", "N", "EVENT_ID", "")
			<-asked
			c.placed(cmd, 7)
			c.awaitClose()
		} else if i == 1 {
			close(asked)
		}
	})
	other := play(t, func(c *fakeConn) { t.Error("the client has left a node that answers") })
	c := open(t, slow+","+other.addr, func(o *client.Options) { o.ReplyTimeout = patience / 10 })
	if a, err := c.Append(within(t), client.NewEvent{Stream: "s", Name: "N"}); err != nil || a.Version != 7 {
		t.Errorf("%+v, %v", a, err)
	}
	c.Close()
	stop()
}
