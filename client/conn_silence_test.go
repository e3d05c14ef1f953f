package client

import (
	"net"
	"testing"
	"time"
)

// A load balancer closes the connection to a silent node before the client's own timeout has passed.
func TestConn_LeavesANodeThatWasSilentBeforeTheEnd(t *testing.T) {
	c, err := New(Options{Addr: "127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for waiting, want := range []bool{false, true} {
		near, far := net.Pipe()
		far.Close()
		n := &conn{
			c: c, nc: near,
			waiting: make([]*call, waiting), hasDeadline: true, silentSince: time.Now().Add(-10 * time.Second),
		}
		if err := n.readReplies(); saysLeave(err) != want {
			t.Errorf("with %d commands unanswered, the error is %v", waiting, err)
		}
	}
}
