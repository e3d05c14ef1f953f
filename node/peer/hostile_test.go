package peer

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"sierradb/core/actor"
	"sierradb/internal/testkit/slowtest"
)

// Connections that say nothing don't keep nodes out, however many there are.
func TestHostile_Flood(t *testing.T) {
	a, b := startNode(t, 0, nil), startNode(t, 1, nil)
	for range 3 * pendingMax {
		c, err := net.Dial("tcp", b.address)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	a.SetAddress(1, b.address)
	sendUntil(t, a, b, 1, "through the flood")
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.pending); n > pendingMax {
		t.Errorf("%d connections are in their handshake, more than %d", n, pendingMax)
	}
}

// A stranger that sends a byte now and then is thrown out.
func TestHostile_SlowHandshake(t *testing.T) {
	n := startNode(t, 0, func(o *Options) { o.SilenceMax = 100 * time.Millisecond })
	c, err := net.Dial("tcp", n.address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		io.Copy(io.Discard, c)
	}()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	late := time.After(patience)
	slow := preamble{version: protocolVersion}.encode()
	slow = append(slow, make([]byte, helloSize-1)...)
	for i := 0; ; i++ {
		select {
		case <-ended:
			return
		case <-tick.C:
			c.Write(slow[i%len(slow):][:1])
		case <-late:
			t.Fatal("a slow handshake goes on and on")
		}
	}
}

// liar connects to a node as a member of its cluster.
func liar(t *testing.T, n *testNode, self Node) (net.Conn, agreed) {
	t.Helper()
	c, err := net.Dial("tcp", n.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(patience))
	if _, _, err := new(guard).dial(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	h := handshake{self: self, check: func(hello) refusal { return "" }}
	a, err := h.dial(c, binding{}, n.o.Self.Index, control)
	if err != nil {
		t.Fatal(err)
	}
	return c, a
}

// What a member sends can end its connection, and nothing else.
func TestHostile_LyingMember(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	n := startNode(t, 0, nil)
	message := frame{kind: kindMessage, to: replica0, from: replica1}
	f := func(f frame, spoil func([]byte), text string) {
		t.Helper()
		n.resetLog()
		c, a := liar(t, n, processOf(1, 1, 1))
		b := append(f.appendHead(nil, a.seed), f.body...)
		if spoil != nil {
			spoil(b)
		}
		c.Write(b)
		n.awaitLog(t, text)
		c.Close()
		_, before := n.inbox.await(t, "the loss", func(p posted) bool { return p.Kind == actor.PeerLost && p.to == replica1 })
		for _, ev := range before {
			if ev.Kind != actor.PeerLost {
				t.Errorf("%s: actors got %+v", text, ev)
			}
		}
	}
	f(frame{kind: kindMessage, to: actor.ID{Role: actor.Session, N: 7}, from: replica1}, nil, "to=session-7")
	f(frame{kind: kindMessage, to: actor.ID{Role: 99}}, nil, "to=role(99)-0")
	f(frame{kind: 4}, nil, "unknown kind 4")
	f(frame{kind: kindTicked, body: make([]byte, tickSize)}, nil, "a frame has the tick 0")
	f(frame{kind: kindKeepAlive, body: []byte("x")}, nil, "a keep-alive frame has content")
	f(message, func(b []byte) { binary.LittleEndian.PutUint32(b, 1<<32-1) }, "a frame announces a body")
	f(message, func(b []byte) { binary.LittleEndian.PutUint32(b, 3) }, "a frame announces a body of -9 bytes")
	f(message, func(b []byte) { b[12]++ }, "wrong checksum")

	// A frame of another connection is none of this one.
	c1, a1 := liar(t, n, processOf(1, 1, 1))
	c1.Write(message.appendHead(nil, a1.seed))
	n.inbox.await(t, "a message", isKind(actor.Received))
	n.resetLog()
	c2, _ := liar(t, n, processOf(1, 1, 1))
	c2.Write(message.appendHead(nil, a1.seed))
	n.awaitLog(t, "wrong checksum")
}

// A large body that is only announced costs little memory.
func TestFrame_AnnouncedBodies(t *testing.T) {
	large := frame{kind: kindMessage, body: make([]byte, 80<<20)}
	head := large.appendHead(nil, 0)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	r := frameReader{r: bufio.NewReader(strings.NewReader(string(head) + "some bytes")), bodyMax: 80 << 20}
	_, err := r.next()
	runtime.ReadMemStats(&after)
	if err != io.ErrUnexpectedEOF {
		t.Errorf("half a frame gave %v", err)
	}
	if n := after.TotalAlloc - before.TotalAlloc; n > 2*bodyStep {
		t.Errorf("10 bytes of a body that has 80 MiB took %d bytes of memory", n)
	}
}

func TestLimitedLog(t *testing.T) {
	var l limitedLog
	at := time.Unix(1000, 0)
	f := func(after time.Duration, kind, reason string, ok bool, dropped int) {
		t.Helper()
		at = at.Add(after)
		if d, got := l.admit(kind, reason, logRepeat, at); got != ok || d != dropped {
			t.Errorf("%s, %s: %t with %d lines left out, want %t with %d", kind, reason, got, d, ok, dropped)
		}
	}
	f(0, "refused", "a", true, 0)
	f(0, "dropped", "a", true, 0) // another kind
	f(999*time.Millisecond, "refused", "b", false, 0)
	f(time.Millisecond, "refused", "b", true, 1)
	f(30*time.Second, "refused", "b", false, 0) // the same again
	f(time.Second, "refused", "a", true, 1)
	f(time.Minute, "refused", "a", true, 0)
}
