package tcp

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"

	"sierradb/commands"
)

// Commands, TLS and HTTP share a port, so that there is one address to open, to protect and to remember.

// handshakeRecord is the first byte of TLS. No command begins with it.
const handshakeRecord = 0x16

// httpBeginnings are those of requests that read. Any other is refused as a command, so no web page can append.
var httpBeginnings = [][]byte{[]byte("GET /"), []byte("HEAD /"), []byte("OPTIONS /")}

var errNoTLS = commands.Errorf(commands.Err, "this node has no certificate: connect without TLS, or set tls.cert")

// serve finds out what a connection is, and serves it or hands it on.
func (c *conn) serve() {
	first, isHTTP := c.readFirst()
	if len(first) > 0 && first[0] == handshakeRecord {
		if c.shakeHands(first) {
			first, isHTTP = c.readFirst()
		} else {
			first = nil
		}
	}
	if isHTTP && c.s.browse(c) {
		c.s.o.HTTP.hand(&HTTPConn{begun{c.nc, first}, c})
		return
	}
	defer c.s.end(c)
	defer func() { c.raw.Close() }() // a loop may adopt it
	if len(first) == 0 || isHTTP {
		return
	}
	if err := c.s.connect(c); err != nil {
		turnAway(c.nc, err)
		return
	}
	c.read(first)
	c.raw.Close() // so that the session does not wait in a write
	c.db.Disconnect(c.id)
}

// readFirst reads until it is known whether a request of HTTP begins. It returns nothing if the connection ends before.
func (c *conn) readFirst() (first []byte, isHTTP bool) {
	first = make([]byte, 0, slabMin)
	for mayBe := true; mayBe; {
		n, err := c.nc.Read(first[len(first):cap(first)])
		if n == 0 && err != nil {
			return nil, false
		}
		first, mayBe = first[:len(first)+n], false
		for _, beginning := range httpBeginnings {
			if bytes.HasPrefix(first, beginning) {
				return first, c.s.o.HTTP != nil
			}
			mayBe = mayBe || bytes.HasPrefix(beginning, first)
		}
	}
	return first, false
}

// shakeHands puts TLS on the connection, and reports whether that has worked.
func (c *conn) shakeHands(first []byte) bool {
	if c.s.o.TLS == nil {
		c.s.warn("a client wants TLS, but tls.cert is not set", c.raw)
		turnAway(c.raw, errNoTLS)
		return false
	}
	c.encrypted.Store(true)
	ctx, cancel := context.WithTimeout(context.Background(), c.s.o.LoginTimeout)
	defer cancel()
	below := &belowTLS{begun{c.raw, first}, c, &handshake{ctx: ctx, all: c.s.shaking}}
	secured := tls.Server(below, c.s.o.TLS)
	err := secured.HandshakeContext(ctx)
	below.handshake.release()
	below.handshake = nil
	if errors.Is(err, net.ErrClosed) {
		err = errors.New("the client had not finished it when its time ran out or its place was needed")
	}
	if err != nil {
		c.s.warn("TLS handshake with a client failed", c.raw, "error", err)
		return false
	}
	c.nc = secured
	return true
}

// begun is a connection whose first bytes were read already.
type begun struct {
	net.Conn
	first []byte
}

func (b *begun) Read(p []byte) (int, error) {
	if len(b.first) == 0 {
		b.first = nil
		return b.Conn.Read(p)
	}
	n := copy(p, b.first)
	b.first = b.first[n:]
	return n, nil
}

// belowTLS is the socket as TLS sees it. Once the connection has a session, TLS sees only memory: see [records].
type belowTLS struct {
	begun
	c         *conn
	handshake *handshake // nil once that has ended
}

func (b *belowTLS) Read(p []byte) (int, error) {
	if b.handshake != nil {
		return b.handshake.read(&b.begun, p)
	}
	if b.c.records != nil && len(b.first) == 0 {
		return 0, errNoInput
	}
	return b.begun.Read(p)
}

func (b *belowTLS) Write(p []byte) (int, error) {
	if h := b.handshake; h != nil {
		h.release()
		h.isAnswered = true
	}
	if b.c.records == nil {
		return b.Conn.Write(p)
	}
	b.c.records.addOutput(p)
	return len(p), nil
}

// HTTPConn is a connection that speaks HTTP. It has one of the server's slots until it is closed.
type HTTPConn struct {
	begun
	c *conn
}

// Encrypted reports whether the client uses TLS.
func (h *HTTPConn) Encrypted() bool { return h.c.encrypted.Load() }

// Refusal returns what a command would get on this connection before any login, or nil.
func (h *HTTPConn) Refusal() error {
	db := h.c.s.db.Load()
	if db == nil {
		return errLoading
	}
	return h.c.s.screen(h.c, db)
}

// Welcome says that the client may ask what it has asked. Others lose their slots first.
func (h *HTTPConn) Welcome() {
	h.c.s.mu.Lock()
	defer h.c.s.mu.Unlock()
	h.c.s.advance(h.c, welcomed)
}

// Close implements [net.Conn].
func (h *HTTPConn) Close() error {
	defer h.c.s.end(h.c)
	return h.Conn.Close()
}
