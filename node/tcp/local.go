package tcp

import (
	"context"
	"net"
	"sync"
)

// Local is a listener for clients in the same process. They need no port and no socket:
//
//	ln := tcp.NewLocal()
//	server := tcp.Serve(db, ln, tcp.Options{})
//	c, err := client.New(client.Options{Addr: "local:0", Dial: ln.Dial})
//
// It is safe for concurrent use.
type Local struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// NewLocal returns a listener that nobody has connected to.
func NewLocal() *Local { return &Local{conns: make(chan net.Conn), closed: make(chan struct{})} }

// Dial connects a client. The address does not matter.
func (l *Local) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	server, client := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// hand gives the listener a connection that another one has accepted.
func (l *Local) hand(c net.Conn) {
	select {
	case l.conns <- c:
	case <-l.closed:
		c.Close()
	}
}

// Accept implements [net.Listener].
func (l *Local) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements [net.Listener].
func (l *Local) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements [net.Listener].
func (l *Local) Addr() net.Addr { return localAddr{} }

type localAddr struct{}

func (localAddr) Network() string { return "local" }
func (localAddr) String() string  { return "local" }
