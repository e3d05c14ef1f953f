package client

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// A pool holds the connections that commands share.
type pool struct {
	loop      *loopWait // nil unless the pool serves a loop
	c         *Client
	slots     []slot
	admission *admission
	fallback  *pool // lends its connection if a node has no room for one of this pool; may be nil
}

// A slot holds one connection of a pool and opens a new one when it is lost.
type slot struct {
	current atomic.Pointer[conn]
	kind    atomic.Int32  // the callKind of its latest command
	dialing chan struct{} // a lock: holds an element while a goroutine dials
	dialErr error         // of the last dial; guarded by dialing, as are the fields below
	backoff backoff
	retryAt time.Time // after dialErr, don't dial before
	// keeps says that the connections are those of a worker, and so must never be idle.
	keeps bool
}

func newPool(c *Client, n int) pool {
	p := pool{c: c, slots: make([]slot, n), admission: new(admission)}
	for i := range p.slots {
		p.slots[i].dialing = make(chan struct{}, 1)
		p.slots[i].backoff = c.o.Retry.forever()
	}
	return p
}

// do sends a command on a connection for its kind, and returns its reply.
func (p *pool) do(ctx context.Context, cmd *command) (r result) {
	var lateAfter time.Duration
	if cmd.late >= 0 && len(p.c.nodes.addrs) > 1 {
		lateAfter = 2 * p.c.o.quiet() << cmd.late
	}
	n, err := p.connection(ctx, cmd.kind, lateAfter)
	if err != nil {
		return result{err: err}
	}
	if lateAfter > 0 {
		limited, stop := n.untilLate(ctx, lateAfter)
		defer stop()
		ctx = limited
	}
	ahead := n.load.Load()
	began := time.Now()
	r.v, r.sent, r.err = cmd.sendOn(ctx, n)
	p.admission.note(ahead, began, r.err)
	if errors.Is(r.err, errLate) {
		cmd.late++
		p.c.nodes.leave(n.turn)
	}
	return r
}

// hastyKey marks the context of an attempt that can be repeated with the full Options.ReplyTimeout.
type hastyKey struct{}

// run sends a command on the pool, and retries it until it succeeds or fails for good.
func (p *pool) run(ctx context.Context, k retryMode, cmd *command) (Value, attempts, error) {
	began := time.Now()
	return p.c.runBy(ctx, k, p.loop, func() (Value, bool, error) {
		ctx := ctx
		if k != retryUnsent && time.Since(began) < p.c.firstTimeout/2 {
			ctx = context.WithValue(ctx, hastyKey{}, true)
		}
		r := p.do(ctx, cmd)
		return r.v, r.sent, r.err
	})
}

// errLate is the error of an append that goes on at another node. A leader that is cut off from the others keeps it for
// append.timeout_ms, and each time the client waits twice as long, so that a slow cluster is not flooded.
var errLate = fmt.Errorf("%w: %w about an append", ErrConnection, errSilent)

// get returns the connection for a command. If the node has no room for another one, that is an open one.
func (p *pool) get(ctx context.Context, kind callKind) (*conn, error) {
	if p.c.wasFullLately() {
		if n := p.leastBusy(); n != nil {
			return n, nil
		}
	}
	n, err := p.pickSlot(kind).get(ctx, p)
	if err != nil && isFull(err) {
		if n := p.leastBusy(); n != nil {
			return n, nil
		}
	}
	return n, err
}

// get returns the slot's connection. If it is lost, get opens a new one.
func (s *slot) get(ctx context.Context, p *pool) (*conn, error) {
	c := p.c
	if n := s.alive(c); n != nil {
		return n, nil
	}
	select {
	case s.dialing <- struct{}{}:
		defer func() { <-s.dialing }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-c.life.Done():
		return nil, ErrClosed
	}
	if n := s.alive(c); n != nil {
		return n, nil
	}
	if s.dialErr != nil && time.Now().Before(s.retryAt) {
		return nil, s.dialErr
	}
	if old := s.current.Swap(nil); old != nil && old.leases.Load() == 0 {
		old.retire() // before the dial, since the node may have no room for both
	}
	n, err := c.dial(ctx, nil, p)
	if err != nil {
		s.dialErr = nil
		if errors.Is(err, ErrConnection) {
			pause, _ := s.backoff.next()
			s.dialErr, s.retryAt = err, time.Now().Add(pause)
		}
		return nil, err
	}
	s.backoff.reset()
	s.dialErr = nil
	n.pooled.Store(true)
	if s.keeps {
		go n.pingWhileIdle()
	}
	if len(p.slots) > 1 { // the pool of a loop or a worker has one
		go n.whenIdle(func() {
			if n != p.first() {
				n.retire()
			}
		})
	}
	s.current.Store(n)
	return n, nil
}

// holdOpen keeps the connection of the last command open even if it is replaced, because the leases of the jobs that
// it has read end with it. Call letGo once for each of these jobs. Nobody may use the slot during holdOpen.
func (s *slot) holdOpen(jobs int) (letGo func()) {
	n := s.current.Load()
	if n == nil {
		return func() {}
	}
	n.leases.Add(int64(jobs))
	return func() {
		if n.leases.Add(-1) == 0 && n != s.current.Load() {
			n.close(ErrClosed)
		}
	}
}

// alive returns the slot's connection, or nil if it is lost, retired or leads to a node that was left.
func (s *slot) alive(c *Client) *conn {
	n := s.current.Load()
	if n == nil || n.turn != c.nodes.turn.Load() || n.retired.Load() || n.isDead() {
		return nil
	}
	return n
}

func (n *conn) isDead() bool {
	select {
	case <-n.dead:
		return true
	default:
		return false
	}
}
