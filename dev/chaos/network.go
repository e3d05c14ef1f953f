package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// A network is what lies between the nodes of a cluster: for each ordered pair a proxy, which the
// one node dials to reach the other. What a connection carries passes only while the link in its
// direction lets it. A link that is cut loses nothing: TCP sends it again, so it arrives when the link
// is whole again, and so does the end of a connection.
type network struct {
	ctx     context.Context // ends with close
	cancel  context.CancelFunc
	targets []string
	proxies [][]*proxy // by dialer and target; nil for a node and itself

	mu      sync.Mutex
	links   [][]link      // by sender and receiver
	changed chan struct{} // closed and replaced when a link changes
	conns   map[net.Conn]int
}

// link is the way from one node to another.
type link struct {
	cut   bool
	delay time.Duration // of each piece that is sent
}

// proxy listens where a node believes another one to be.
type proxy struct {
	from, to int
	target   string
	net.Listener
}

// newNetwork connects nodes that listen at the given addresses.
func newNetwork(targets []string) (*network, error) {
	n := &network{targets: targets, changed: make(chan struct{}), conns: make(map[net.Conn]int)}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	for from := range targets {
		n.links = append(n.links, make([]link, len(targets)))
		n.proxies = append(n.proxies, make([]*proxy, len(targets)))
		for to, target := range targets {
			if from == to {
				continue
			}
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				n.close()
				return nil, fmt.Errorf("listen for node %d: %w", from, err)
			}
			p := &proxy{from, to, target, ln}
			n.proxies[from][to] = p
		}
	}
	for _, row := range n.proxies {
		for _, p := range row {
			if p != nil {
				go n.serve(p)
			}
		}
	}
	return n, nil
}

// addresses are where a node finds all nodes, in their order.
func (n *network) addresses(of int) []string {
	list := slices.Clone(n.targets)
	for i, p := range n.proxies[of] {
		if p != nil {
			list[i] = p.Addr().String()
		}
	}
	return list
}

// detours returns the value of servertest.DetoursVariable for a node.
func (n *network) detours(of int) string {
	var pairs []string
	for i, address := range n.addresses(of) {
		pairs = append(pairs, n.targets[i]+"="+address)
	}
	return strings.Join(pairs, ",")
}

func (n *network) serve(p *proxy) {
	for {
		c, err := p.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			go n.connect(p, c)
		}
	}
}

// connect joins a connection to the node that it is meant for, once both links let it.
func (n *network) connect(p *proxy, dialer net.Conn) {
	n.add(dialer, p.from)
	defer n.remove(dialer)
	if !n.pass(p.from, p.to) || !n.pass(p.to, p.from) {
		return
	}
	target, err := net.DialTimeout("tcp", p.target, time.Second)
	if err != nil {
		return // nobody is there
	}
	n.add(target, p.to)
	defer n.remove(target)
	ended := make(chan struct{}, 2)
	go n.carry(dialer, target, p.from, p.to, ended)
	go n.carry(target, dialer, p.to, p.from, ended)
	<-ended
}

// carry moves what a node sends until the connection ends.
func (n *network) carry(from, to net.Conn, sender, receiver int, ended chan<- struct{}) {
	defer func() { ended <- struct{}{} }()
	buffer := make([]byte, 32<<10)
	for {
		size, err := from.Read(buffer)
		if !n.pass(sender, receiver) || err != nil {
			return
		}
		if _, err := to.Write(buffer[:size]); err != nil {
			return
		}
	}
}

// pass waits until the link lets something through, or returns false when the network is closed.
func (n *network) pass(from, to int) bool {
	for {
		n.mu.Lock()
		l, changed := n.links[from][to], n.changed
		n.mu.Unlock()
		var late <-chan time.Time
		switch {
		case l.cut:
		case l.delay == 0:
			return n.ctx.Err() == nil
		default:
			late = time.After(l.delay)
		}
		select {
		case <-changed:
		case <-late:
			return true
		case <-n.ctx.Done():
			return false
		}
	}
}

// change changes the links from some nodes to others.
func (n *network) change(from, to []int, change func(*link)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, i := range from {
		for _, j := range to {
			if i != j {
				change(&n.links[i][j])
			}
		}
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

// heal makes all links whole.
func (n *network) heal() {
	var all []int
	for i := range n.links {
		all = append(all, i)
	}
	n.change(all, all, func(l *link) { *l = link{} })
}

// reset breaks all connections that end at a node.
func (n *network) reset(node int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c, end := range n.conns {
		if end == node {
			c.Close()
		}
	}
}

func (n *network) add(c net.Conn, end int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns[c] = end
}

func (n *network) remove(c io.Closer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c.(net.Conn))
	c.Close()
}

func (n *network) close() {
	n.cancel()
	for _, row := range n.proxies {
		for _, p := range row {
			if p != nil {
				p.Close()
			}
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		c.Close()
	}
}
