package peer

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"sierradb/core/actor"

	"github.com/google/uuid"

	"sierradb/core/placement"
)

// FuzzFrame reads frames from any bytes. Since none of them would have a valid checksum, each
// gets one, as a node that lies could compute it. What is decoded must encode to the same bytes.
func FuzzFrame(f *testing.F) {
	add := func(fr frame) { f.Add(append(fr.appendHead(nil, 7), fr.body...)) }
	add(frame{kind: kindMessage, to: replica0, from: replica1, body: []byte("a message")})
	add(frame{kind: kindMessage, to: actor.ID{Role: actor.Session, N: 1 << 31}})
	add(frame{kind: kindKeepAlive})
	add(frame{kind: 9})
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		correctChecksum(data, 7)
		const bodyMax = 4 << 10
		r := frameReader{r: bufio.NewReader(bytes.NewReader(data)), seed: 7, bodyMax: bodyMax}
		fr, err := r.next()
		if err != nil {
			return
		}
		encoded := append(fr.appendHead(nil, 7), fr.body...)
		if len(fr.body) > bodyMax || !bytes.HasPrefix(data, encoded) {
			t.Errorf("% x was decoded as %+v, which is % x", data, fr, encoded)
		}
		for err == nil {
			_, err = r.next()
		}
	})
}

func correctChecksum(data []byte, seed uint32) {
	if len(data) < frameHead {
		return
	}
	body := data[frameHead:]
	if n := int64(binary.LittleEndian.Uint32(data)) - (frameHead - uncounted); n >= 0 && n < int64(len(body)) {
		body = body[:n]
	}
	binary.LittleEndian.PutUint32(data[4:], checksum(seed, data, body))
}

// oneWay is a connection whose other side sends fixed bytes and ignores all answers.
type oneWay struct {
	net.Conn
	io.Reader
}

func (c oneWay) Read(p []byte) (int, error) { return c.Reader.Read(p) }
func (oneWay) Write(p []byte) (int, error)  { return len(p), nil }
func (oneWay) RemoteAddr() net.Addr         { return &net.TCPAddr{IP: net.IPv6loopback} }

// FuzzHandshake plays bytes that don't depend on the answers to both sides of a handshake. They
// must not be accepted, even without a shared secret.
func FuzzHandshake(f *testing.F) {
	greeting := preamble{version: protocolVersion}.encode()
	h := hello{Node: testIdentity(1)}
	f.Add(append(append(greeting, h.encode()...), make([]byte, 34)...))
	f.Add(preamble{version: 2, security: 3}.encode())
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		h := handshake{self: testIdentity(0), check: func(hello) refusal { return "" }}
		c := oneWay{Reader: bytes.NewReader(data)}
		if _, b, err := new(guard).accept(t.Context(), c); err == nil {
			if a, err := h.accept(c, b); err == nil {
				t.Errorf("% x was accepted as %+v", data, a)
			}
		}
		c = oneWay{Reader: bytes.NewReader(data)}
		if _, b, err := new(guard).dial(t.Context(), c); err == nil {
			if a, err := h.dial(c, b, 1, control); err == nil {
				t.Errorf("% x was accepted as %+v", data, a)
			}
		}
	})
}

// FuzzHello has a node that knows the secret say anything of itself.
func FuzzHello(f *testing.F) {
	n := startNode(f, 0, func(o *Options) { o.Secret = []byte("a secret of 24 bytes ...") })
	n.remote(1).node = Node{Cluster: testCluster, ID: testIdentity(1).ID, Index: 1, Life: 5}
	add := func(h hello) { f.Add(h.encode()) }
	add(hello{Node: testIdentity(0)})
	add(hello{Node: testIdentity(1)})
	add(hello{Node: testIdentity(2), purpose: bulk})
	add(hello{Node: Node{ID: uuid.Max, Index: 1 << 31}, peer: anyNode, purpose: stream})
	add(hello{Node: testIdentity(placement.NodesMax - 1)})
	add(hello{Node: testIdentity(placement.NodesMax)})
	add(hello{Node: Node{ID: uuid.Max}, peer: anyNode, purpose: knock})
	add(hello{Node: Node{ID: uuid.Max, Index: 2}, purpose: files})
	f.Fuzz(func(t *testing.T, theirs []byte) {
		if len(theirs) != helloSize {
			return
		}
		near, far := net.Pipe()
		defer near.Close()
		defer far.Close()
		near.SetDeadline(time.Now().Add(patience))
		far.SetDeadline(time.Now().Add(patience))
		go func() { // the liar
			far.Write(theirs)
			mine := make([]byte, helloSize)
			io.ReadFull(far, mine)
			tr := transcript{secret: n.o.Secret, dialer: theirs, acceptor: mine}
			tr.sendVerdict(far, "dialer  ", "")
			tr.readVerdict(far, "acceptor")
		}()
		h := handshake{self: n.identity(), secret: n.o.Secret}
		h.check = func(them hello) refusal { return n.check(them, them.peer, 0) }
		a, err := h.accept(near, binding{})
		if err != nil {
			return
		}
		who := a.node
		switch {
		case who.Cluster != testCluster && who.Cluster != uuid.Nil, who.ID == testIdentity(0).ID, a.purpose > knock,
			a.purpose == files && who.Cluster != testCluster:
			t.Errorf("accepted: %+v", a)
		case a.purpose != stream && a.purpose != knock && (who.Index == 0 || who.Index >= placement.NodesMax ||
			who.ID == testIdentity(1).ID && who.Index == 1 && who.Life < 5):
			t.Errorf("accepted: %+v", a)
		}
	})
}
