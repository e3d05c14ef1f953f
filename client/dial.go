package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"
)

// dial opens a connection to the first node that can be reached. Of several nodes, those that don't answer at once get
// their full time only if no other one does. The connection is for a subscription with the queue f, or for the pool p.
func (c *Client) dial(ctx context.Context, f *pushQueue, p *pool) (n *conn, err error) {
	limits := []time.Duration{c.o.quiet(), c.o.DialTimeout}
	if len(c.nodes.addrs) == 1 || c.o.DialTimeout <= limits[0] {
		limits = limits[1:]
	}
	for _, limit := range limits {
		var passing, refusal error
		first := c.nodes.turn.Load()
		for i := range uint64(len(c.nodes.addrs)) {
			addr, turn := c.nodes.at(first+i), first+i
			if n, err = c.dialNode(ctx, addr, turn, limit, f, nil); err == nil {
				c.leaders.noteUsualNode(&n.node)
				for passed := first; passed < turn; passed++ {
					c.nodes.leave(passed)
				}
				return n, nil
			}
			if !errors.Is(err, ErrConnection) || ctx.Err() != nil {
				return nil, err
			}
			if isFull(err) { // the client keeps its connections to this node until another node takes one
				c.noteFull()
				if p != nil && p.leastBusy() != nil || c.makeRoom() {
					return nil, err
				}
			} else if len(c.nodes.addrs) > 1 { // else the present connections are the best there are
				c.nodes.leave(turn)
			}
			c.leaders.dropAll() // they may be why a node has no room for another connection
			if isRefusal(err) {
				refusal = err
			} else {
				passing = err
			}
		}
		if passing == nil {
			return nil, refusal
		}
		if refusal != nil { // The node that is away may come back and serve, so the refusal is only quoted.
			err = fmt.Errorf("%w; %s", passing, refusal.Error())
		}
	}
	return nil, err
}

// answers reports whether a node says anything on a new connection.
func (c *Client) answers(addr string) bool {
	ctx, cancel := context.WithTimeout(c.life, c.o.quiet())
	defer cancel()
	nc, err := c.open(ctx, addr)
	if err != nil {
		return false
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	if _, err = nc.Write(newCommand("HELLO", "3").appendTo(nil)); err == nil {
		_, err = nc.Read(make([]byte, 1))
	}
	return err == nil
}

// dialNode opens a connection to a node and sends HELLO. If vet is not nil, it has to accept the connection first.
func (c *Client) dialNode(
	ctx context.Context, addr string, turn uint64, limit time.Duration, f *pushQueue,
	vet func(context.Context, *conn) error,
) (*conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, &connError{addr, errors.New("no answer in time")})
	defer cancel()
	defer context.AfterFunc(c.life, cancel)()
	nc, err := c.open(ctx, addr)
	if err != nil {
		return nil, c.dialError(ctx, addr, err)
	}
	n, err := newConn(c, nc, addr, turn, f)
	if err != nil {
		return nil, err
	}
	if vet != nil {
		if err := vet(ctx, n); err != nil {
			n.close(err)
			return nil, err
		}
	}
	hello := []string{"HELLO", "3", "SETNAME", cmp.Or(c.name, c.o.Name)}
	if c.o.User != "" || c.o.Password != "" {
		hello = append(hello, "AUTH", cmp.Or(c.o.User, "default"), c.o.Password)
	}
	v, err := n.ask(ctx, newCommand(hello...))
	if err == nil {
		n.node, err = nodeFrom(v)
	}
	if err == nil || codeOf(err) == "LOADING" || isFull(err) {
		c.reached.Store(true)
	}
	if err == nil && !n.node.isPreviousRelease() {
		err = n.askForCommitTimes()
	}
	if err != nil {
		n.close(err)
		if !isFull(err) || c.pool.first() == nil {
			c.noteUnserved(ctx, addr, nc)
		}
		return nil, c.dialError(ctx, addr, err)
	}
	return n, nil
}

// dialError returns the error of a failed dial: that of a context that has ended, or that of
// the node or the network.
func (c *Client) dialError(ctx context.Context, addr string, err error) error {
	// The network may see the deadline before the context does. The caller's deadline says nothing about the node.
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done()
	}
	switch code := codeOf(err); {
	case c.life.Err() != nil:
		return ErrClosed
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case code == "NOPROTO" || code == "WRONGPASS" || code == "NOAUTH" || code == "INVALIDARG" ||
		errors.Is(err, ErrConnection) ||
		errors.Is(err, ErrReply):
		return err
	}
	return &connError{addr, err} // this includes ERR, the answer of a node that has too many connections
}

// open opens a network connection, with TLS if that is configured.
func (c *Client) open(ctx context.Context, addr string) (net.Conn, error) {
	dial := c.o.Dial
	if h := c.nodes.hosts[addr]; h != nil {
		dial = h.dial
	}
	nc, err := dial(ctx, "tcp", addr)
	if err != nil || c.o.TLS == nil {
		return nc, err
	}
	config := c.o.TLS
	if config.ServerName == "" && !config.InsecureSkipVerify {
		config = config.Clone()
		config.ServerName, _, err = net.SplitHostPort(addr)
		if err != nil {
			nc.Close()
			return nil, err
		}
	}
	secured := tls.Client(nc, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		nc.Close()
		c.noteUnserved(ctx, addr, nc)
		if errors.As(err, new(*tls.CertificateVerificationError)) {
			err = fmt.Errorf("%w: %w", ErrCertificate, err)
		}
		return nil, err
	}
	return secured, nil
}

// noteUnserved takes a connection that was accepted but not served. The next one goes to another IP address of the
// name, unless it was the caller who gave up.
func (c *Client) noteUnserved(ctx context.Context, addr string, nc net.Conn) {
	if h := c.nodes.hosts[addr]; h != nil && (ctx.Err() == nil || errors.Is(context.Cause(ctx), ErrConnection)) {
		h.leaveIfAt(nc.RemoteAddr().String())
	}
}
