package client

import (
	"errors"
	"strings"
	"time"
)

const (
	// fullFor is how long the pools make do with their open connections after a node has refused another one.
	fullFor = 5 * time.Second
	// roomWait is how long a caller waits for the place of a retired connection before it tries other nodes.
	roomWait = time.Second
	// idleAfter is how long a connection that the client can do without stays open at least.
	idleAfter = 10 * time.Second
)

// isFull reports whether a node has refused a connection because of its own limit, or that of the user.
func isFull(err error) bool {
	var e *Error
	return errors.As(err, &e) && strings.HasPrefix(e.Text, "max number of clients reached")
}

func (c *Client) noteFull() { c.fullAt.Store(new(time.Now())) }

func (c *Client) wasFullLately() bool {
	at := c.fullAt.Load()
	return at != nil && time.Since(*at) < fullFor
}

// makeRoom gives up a shared connection for a caller that has none, and reports whether that caller can hope for its
// place. The place is free only once the commands on that connection have their replies.
func (c *Client) makeRoom() bool {
	if c.probes.shrink() || c.pool.shrink() {
		c.shrunkAt.Store(new(time.Now()))
	}
	at := c.shrunkAt.Load()
	return at != nil && time.Since(*at) < roomWait
}

// shrink retires a connection unless that is the only one, and reports whether it has done so.
func (p *pool) shrink() bool {
	for i := len(p.slots) - 1; i > 0; i-- {
		if n := p.slots[i].alive(p.c); n != nil && n != p.first() {
			n.retire()
			return true
		}
	}
	return false
}

// first returns the open connection that the pool never gives back, or nil.
func (p *pool) first() *conn {
	for i := range p.slots {
		if n := p.slots[i].alive(p.c); n != nil {
			return n
		}
	}
	return nil
}

// leastBusy returns the open connection with the fewest commands, or nil.
func (p *pool) leastBusy() (best *conn) {
	for i := range p.slots {
		if n := p.slots[i].alive(p.c); n != nil && (best == nil || n.load.Load() < best.load.Load()) {
			best = n
		}
	}
	if best == nil && p.fallback != nil {
		return p.fallback.leastBusy()
	}
	return best
}

// whenIdle calls f whenever the connection has got no command for idleAfter, until the connection is closed.
func (n *conn) whenIdle(f func()) {
	var before uint64
	for tick := time.Tick(idleAfter); ; {
		select {
		case <-n.dead:
			return
		case <-tick:
		}
		n.mu.Lock()
		queued := n.queued
		n.mu.Unlock()
		if queued == before && n.load.Load() == 0 {
			f()
		}
		before = queued
	}
}
