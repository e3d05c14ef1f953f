package peer

import (
	"context"
	"errors"
	"net"
	"sync/atomic"

	"github.com/google/uuid"
)

// callee says whom a node dials, and why.
type callee struct {
	address string
	node    uint32 // or anyNode
	purpose purpose
	isHeard *atomic.Bool // unless nil, it is set when the first byte arrives
	// search, unless it is nil, ends when the address is outdated. That ends the handshake, too, since the kernel takes
	// connections for a process that hangs.
	search context.Context
	// isQuiet says that the caller only wants to know who is there: a refusal has no further effect.
	isQuiet bool
}

// dialAny connects to whoever is at an address. The end of ctx ends only the wait for a connection.
func (t *Transport) dialAny(ctx context.Context, address string, want uint32, p purpose) (net.Conn, agreed, error) {
	return t.call(ctx, callee{address: address, node: want, purpose: p})
}

// call tries each secret, since a handshake has room for only one proof.
func (t *Transport) call(ctx context.Context, to callee) (net.Conn, agreed, error) {
	c, a, err := t.callWith(ctx, to, t.o.Secret)
	if errors.Is(err, errSecret) && len(t.o.OldSecret) > 0 {
		return t.callWith(ctx, to, t.o.OldSecret)
	}
	return c, a, err
}

func (t *Transport) callWith(ctx context.Context, to callee, secret []byte) (c net.Conn, a agreed, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.o.SilenceMax)
	defer cancel()
	raw, err := t.o.Dial(ctx, "tcp", to.address)
	if err != nil {
		return nil, a, err
	}
	if to.isHeard != nil {
		raw = heardConn{raw, to.isHeard}
	}
	raw = newLink(raw)
	if to.search != nil {
		defer context.AfterFunc(to.search, func() { raw.Close() })()
	}
	h := handshake{secret: secret}
	h.check = func(them hello) refusal { return t.check(them, to.node, them.Index) }
	c, err = t.greet(raw, &h, func(ctx context.Context) (net.Conn, error) {
		c, b, err := t.guard.dial(ctx, raw)
		if err != nil {
			return nil, err
		}
		h.self = t.identity()
		a, err = h.dial(c, b, to.node, to.purpose)
		return c, err
	})
	if !to.isQuiet {
		t.heed(err, &h, to.address)
	}
	isStranger := h.other.ID != uuid.Nil && (h.other.Index != to.node || h.other.Cluster != h.self.Cluster)
	if errors.As(err, new(refusal)) && !isStranger {
		err = refusedError{err}
	}
	return c, a, err
}

// A refusedError says that the node which was dialed runs, but one of the two nodes refuses the other.
type refusedError struct{ error }

func (e refusedError) Unwrap() error { return e.error }

// Refused lets the reporter recognize the error.
func (refusedError) Refused() {}

// DialStream opens a connection to whatever node of the cluster is at an address, for another
// protocol. The other node finds it in Streams.
func (t *Transport) DialStream(address string) (net.Conn, error) {
	c, a, err := t.dialAny(t.ctx, address, anyNode, stream)
	if err == nil && t.isCopy(a.node) { // its gossip would replace the address of the original
		closeNow(c)
		return nil, stillConnected(a.node.Index)
	}
	return c, err
}
