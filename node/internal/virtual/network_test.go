package virtual

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// network is TCP in memory: bytes arrive late, in order, and in any pieces. It opens no socket.
type network struct {
	delay time.Duration

	mu        sync.Mutex // guards the fields below, and all hosts and connections
	listeners map[string]*listener
	conns     map[*conn]bool // the ends that are open
}

func newNetwork(delay time.Duration) *network {
	return &network{delay: delay, listeners: map[string]*listener{}, conns: map[*conn]bool{}}
}

// host is one process, as the network sees it.
type host struct {
	net      *network
	ip       net.IP
	isNode   bool
	isDead   bool      // nothing leaves it, and nobody answers at its ports
	cutUntil time.Time // until then, no bytes pass between it and other nodes
	site     *site
}

// site is the part of the network in which a machine stands.
type site struct {
	unreachable map[*site]time.Time // until when no bytes pass between the two
	hasFirewall bool                // other nodes can't dial it
	blocked     []*site             // those that it can't dial
}

func (s *site) canDial(other *site) bool {
	return !other.hasFirewall && !slices.Contains(s.blocked, other)
}

// separate cuts the links between two groups of machines for a while, also for processes that start later.
func (n *network) separate(some, others []*machine, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range some {
		for _, b := range others {
			a.site.unreachable[b.site] = time.Now().Add(d)
			b.site.unreachable[a.site] = time.Now().Add(d)
		}
	}
}

func (h *host) address(port int) *net.TCPAddr { return &net.TCPAddr{IP: h.ip, Port: port} }

// arrival returns when bytes that are sent now reach another host.
func (h *host) arrival(to *host) time.Time {
	wait := h.net.delay
	if h.isNode && to.isNode {
		wait = max(wait, time.Until(h.cutUntil), time.Until(to.cutUntil), time.Until(h.site.unreachable[to.site]))
	}
	return time.Now().Add(wait)
}

// cut separates a node from the other nodes for a while. Its clients still reach it.
func (h *host) cut(d time.Duration) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.cutUntil = time.Now().Add(d)
}

// silence takes a host off the network for good. The other ends of its connections are not told.
func (h *host) silence() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.isDead = true
}

// release does what the kernel does for a dead process: it resets its connections, and refuses new ones.
func (h *host) release() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for c := range h.net.conns {
		if c.other.host == h {
			c.reset()
		}
	}
	for address, l := range h.net.listeners {
		if l.host == h {
			delete(h.net.listeners, address)
		}
	}
}

// eachConn calls f for each open end of a connection, under the lock.
func (n *network) eachConn(f func(*conn)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		f(c)
	}
}

type listener struct {
	host    *host
	port    int
	backlog chan *conn
	closed  chan struct{}
	closing sync.Once
}

func (h *host) listen(port int) *listener {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	l := &listener{host: h, port: port, backlog: make(chan *conn, 1024), closed: make(chan struct{})}
	h.net.listeners[l.Addr().String()] = l
	return l
}

func (l *listener) Addr() net.Addr { return l.host.address(l.port) }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	n := l.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	l.closing.Do(func() { close(l.closed) })
	if address := l.Addr().String(); n.listeners[address] == l && !l.host.isDead {
		delete(n.listeners, address)
	}
	return nil
}

// dial repeats its request each second while nobody answers, as TCP does.
func (h *host) dial(ctx context.Context, _, address string) (net.Conn, error) {
	for pause := 2 * h.net.delay; ; pause = time.Second {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Err: ctx.Err()}
		}
		if c, err := h.connect(address); c != nil || err != nil {
			return c, err
		}
	}
}

// connect returns neither a connection nor an error if nobody answers.
func (h *host) connect(address string) (net.Conn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address]
	if l == nil || h.isDead {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	if l.host.isDead || time.Until(h.arrival(l.host)) > n.delay || h.isNode && !h.site.canDial(l.host.site) {
		return nil, nil
	}
	c := &conn{host: h, port: 32768 + rand.N(32768), changed: sync.NewCond(&n.mu)}
	c.other = &conn{host: l.host, port: l.port, changed: sync.NewCond(&n.mu), other: c}
	n.conns[c] = true
	n.conns[c.other] = true
	l.backlog <- c.other
	return c, nil
}

// packet has bytes, or the error that ends the input.
type packet struct {
	arrival time.Time
	data    []byte
	err     error
}

// conn is one end of a connection. Its writes never block.
type conn struct {
	host     *host
	port     int
	other    *conn
	changed  *sync.Cond
	input    []packet
	deadline time.Time
	isClosed bool
	isSilent bool // what it sends is lost
}

func (c *conn) Read(p []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if len(p) > 1 && rand.N(8) == 0 {
		p = p[:1+rand.N(min(len(p), 200))]
	}
	for {
		switch {
		case c.isClosed:
			return 0, net.ErrClosed
		case !c.deadline.IsZero() && time.Until(c.deadline) <= 0:
			return 0, os.ErrDeadlineExceeded
		case !c.hasInput():
			c.await()
		case c.input[0].err != nil:
			return 0, c.input[0].err
		default:
			return c.take(p), nil
		}
	}
}

func (c *conn) hasInput() bool { return len(c.input) > 0 && time.Until(c.input[0].arrival) <= 0 }

func (c *conn) take(p []byte) (n int) {
	for n < len(p) && c.hasInput() && c.input[0].err == nil {
		first := &c.input[0]
		taken := copy(p[n:], first.data)
		n += taken
		first.data = first.data[taken:]
		if len(first.data) == 0 {
			c.input = c.input[1:]
		}
	}
	return n
}

// await waits for a change, the next packet, or the deadline.
func (c *conn) await() {
	next := c.deadline
	if len(c.input) > 0 && (next.IsZero() || c.input[0].arrival.Before(next)) {
		next = c.input[0].arrival
	}
	if !next.IsZero() {
		defer time.AfterFunc(time.Until(next), func() { c.change(func() {}) }).Stop()
	}
	c.changed.Wait()
}

// change calls f under the lock, and wakes the reader.
func (c *conn) change(f func()) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	f()
	c.changed.Broadcast()
	return nil
}

func (c *conn) Write(p []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.isClosed {
		return 0, net.ErrClosed
	}
	if len(p) > 0 {
		c.send(packet{data: bytes.Clone(p)})
	}
	return len(p), nil
}

func (c *conn) send(p packet) {
	if c.host.isDead || c.isSilent || c.other.isClosed {
		return
	}
	p.arrival = c.host.arrival(c.other.host)
	c.other.input = append(c.other.input, p)
	c.other.changed.Broadcast()
}

// silence loses all further bytes in both directions, as a firewall does that has dropped the connection.
func (c *conn) silence() {
	c.isSilent = true
	c.other.isSilent = true
}

// reset breaks a connection, and loses what is under way.
func (c *conn) reset() {
	c.silence()
	for _, end := range []*conn{c, c.other} {
		end.input = []packet{{err: &net.OpError{Op: "read", Err: syscall.ECONNRESET}}}
		end.changed.Broadcast()
	}
}

func (c *conn) Close() error {
	return c.change(func() {
		c.send(packet{err: io.EOF})
		c.isClosed = true
		delete(c.host.net.conns, c)
	})
}

func (c *conn) CloseWrite() error                 { return c.change(func() { c.send(packet{err: io.EOF}) }) }
func (c *conn) SetReadDeadline(t time.Time) error { return c.change(func() { c.deadline = t }) }
func (c *conn) SetDeadline(t time.Time) error     { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error  { return nil }
func (c *conn) LocalAddr() net.Addr               { return c.host.address(c.port) }
func (c *conn) RemoteAddr() net.Addr              { return c.other.LocalAddr() }
