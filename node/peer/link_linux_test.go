//go:build !portable

package peer

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/core/actor"
	"sierradb/node/internal/loop"
)

func withTLS(o *Options) { o.Secret = []byte("a secret of 24 bytes ...") }

func (n *testNode) connections(other uint32) []*conn {
	r := n.remote(other)
	n.mu.Lock()
	defer n.mu.Unlock()
	return r.connected()
}

// The other tests try loops only if this holds.
func TestLink_LoopHasAllConnections(t *testing.T) {
	a, b := startNode(t, 0, withTLS), startNode(t, 1, withTLS)
	connect(a, b)
	awaitConnected(t, a, b)
	for _, c := range a.connections(1) {
		if _, secured := c.Conn.(*tls.Conn); !secured || c.link == nil {
			t.Errorf("a connection has TLS: %t, and is on a loop: %t", secured, c.link != nil)
		}
	}
}

// dribble is a connection that sends each byte in a packet of its own.
type dribble struct{ net.Conn }

func (d dribble) Write(p []byte) (int, error) {
	for i := range p {
		if _, err := d.Conn.Write(p[i : i+1]); err != nil {
			return i, err
		}
	}
	return len(p), nil
}

// A loop may find any part of a TLS record or of a frame.
func TestLink_InputArrivesInPieces(t *testing.T) {
	n := startNode(t, 0, withTLS)
	raw, err := net.Dial("tcp", n.address)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	c, binding, err := n.guard.dial(t.Context(), dribble{raw})
	if err != nil {
		t.Fatal(err)
	}
	h := handshake{self: processOf(1, 1, 1), secret: n.o.Secret, check: func(hello) refusal { return "" }}
	agreed, err := h.dial(c, binding, 0, control)
	if err != nil {
		t.Fatal(err)
	}
	for split := range 2 * frameHead {
		text := fmt.Sprint("a message that is split at byte ", split)
		f := frame{kind: kindMessage, to: replica0, from: replica1, body: []byte(text)}
		whole := append(f.appendHead(nil, agreed.seed), f.body...)
		_, err1 := c.Write(whole[:split])
		_, err2 := c.Write(whole[split:])
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		n.inbox.await(t, text, isMessage(text))
	}
}

// A node that does not read, because its actors are busy, must not take the other node for silent.
func TestLink_PauseIsNoSilence(t *testing.T) {
	t.Parallel()
	gate := make(chan struct{})
	a := startNode(t, 0, nil)
	b := startNode(t, 1, func(o *Options) { o.Inbox = gatedInbox{o.Inbox.(*testInbox), gate} })
	defer close(gate)
	connect(a, b)
	awaitConnected(t, a, b)
	a.send(1, strings.Repeat("x", 2<<10), true)
	awaitTrue(t, "a connection whose silence does not count", func() bool {
		for _, c := range b.connections(0) {
			if c.link.silence() < -time.Hour {
				return c.inbound && c.purpose == bulk
			}
		}
		return false
	})
}

type taskFunc func(loop.Turn)

func (f taskFunc) Run(turn loop.Turn) { f(turn) }

// countedConn counts the writes to a connection.
type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// The messages of all replicas that run in one round of a loop share a write.
func TestLink_OneWriteForARound(t *testing.T) {
	patient := func(o *Options) { o.SilenceMax = time.Hour } // no keep-alive is written
	a, b := startNode(t, 0, patient), startNode(t, 1, patient)
	connect(a, b)
	s := a.remote(1).senders[control]
	var w *writer
	awaitTrue(t, "the writer", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		w = s.onLoop
		return w != nil
	})
	var writes atomic.Int64
	w.mu.Lock()
	w.out.Reset(countedConn{w.c, &writes})
	w.mu.Unlock()
	// A busy machine may take the loop from the task, and then the messages leave in several writes.
	awaitTrue(t, "a round with one write", func() bool {
		writes.Store(0)
		a.inbox.loop.Post(taskFunc(func(loop.Turn) {
			for i := range 32 {
				a.Send(replica0, []actor.Send{{Node: 1, To: replica1, Body: fmt.Append(nil, "heartbeat ", i)}})
			}
		}), loop.Gathered)
		b.inbox.await(t, "the last heartbeat", isMessage("heartbeat 31"))
		return writes.Load() == 1
	})
}
