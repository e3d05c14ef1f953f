package client

import (
	"context"
	"errors"
	"slices"
	"time"
)

// errSilent is the error of a connection on which the node owes a reply and sends nothing.
var errSilent = errors.New("the node is silent")

// setDeadline extends the read deadline if a reply is owed, and removes it otherwise.
func (n *conn) setDeadline() {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case len(n.waiting) > 0:
		n.expectReply(0)
	case n.hasDeadline:
		n.hasDeadline = false
		n.nc.SetReadDeadline(time.Time{})
	}
}

// expectReply sets a read deadline for a reply that is owed after a delay. The caller holds mu.
func (n *conn) expectReply(delay time.Duration) {
	n.hasDeadline, n.silentSince = true, time.Now().Add(delay)
	n.nc.SetReadDeadline(n.silentSince.Add(n.patience()))
}

// silence returns for how long the node has owed a reply without moving any bytes. owes is false if it owes none.
func (n *conn) silence() (_ time.Duration, owes bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Since(n.silentSince), n.hasDeadline && len(n.waiting) > 0
}

// hasOwedFor reports whether the node has been silent for so long.
func (n *conn) hasOwedFor(d time.Duration) bool {
	silence, owes := n.silence()
	return owes && silence >= d
}

// untilLate returns a context that ends with errLate after a limit, or later for as long as bytes move.
func (n *conn) untilLate(ctx context.Context, limit time.Duration) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var look func()
	look = func() {
		if silence, owes := n.silence(); owes && silence < limit && ctx.Err() == nil {
			time.AfterFunc(limit-silence, look)
		} else {
			cancel(errLate)
		}
	}
	first := time.AfterFunc(limit, look)
	return ctx, func() {
		first.Stop()
		cancel(nil)
	}
}

// patience is how long the node may be silent before staysSilent is asked.
func (n *conn) patience() time.Duration {
	if len(n.c.nodes.addrs) > 1 {
		return n.c.o.quiet()
	}
	return n.c.firstTimeout
}

// staysSilent decides after a read deadline whether the connection is lost. A node that is only slow answers on a new
// connection. With a single address that proves nothing, since a load balancer may choose another node.
func (n *conn) staysSilent() bool {
	n.mu.Lock()
	limit := n.c.firstTimeout
	if slices.ContainsFunc(n.waiting, func(c *call) bool { return !c.isHasty }) {
		limit = n.c.o.ReplyTimeout
	}
	left := limit - time.Since(n.silentSince)
	n.mu.Unlock()
	if left <= 0 || len(n.c.nodes.addrs) > 1 && !n.c.answers(n.addr) {
		return true
	}
	n.nc.SetReadDeadline(time.Now().Add(min(left, n.patience())))
	return false
}
