package client

import (
	"context"
	"sync"
	"sync/atomic"
)

// ticks keeps causes before their effects for a client that appends at several nodes. Each append names the highest
// tick that the client has got, and its reply has a new one. Other replies and pushes have none, so after those the
// client asks its current node for a tick before it appends elsewhere.
type ticks struct {
	mu      sync.Mutex // guards the next two fields
	highest uint64
	below   uint64 // the highest of the ticks that have come since, and were lower

	received  backlog       // replies and pushes that highest may not stand for
	atLeaders backlog       // appends that the current node may not have heard of
	asking    chan struct{} // a lock: holds an element while a goroutine asks for a tick
}

// A backlog counts what has happened, and how much of it an exchange of ticks has covered.
type backlog struct{ noted, covered atomic.Uint64 }

func (b *backlog) note() { b.noted.Add(1) }

func (t *ticks) get() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.highest
}

// note takes the tick of a reply, which replaces the one that its command has named. So a tick that no clock will
// reach, as after a restore, does not slow down all later appends.
func (t *ticks) note(named, got uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.below = max(got, t.below)
	if got > t.highest || named == t.highest {
		t.highest, t.below = t.below, 0
	}
}

// noteReceived is called before the program gets a reply or a push without a tick.
func (c *Client) noteReceived() {
	if c.o.AppendToLeaders {
		c.ticks.received.note()
	}
}

func newTickRequest() *command {
	cmd := newCommand("ETICK")
	cmd.takesTick = true
	return cmd
}

// doAfterTick is [conn.do] for a command that names the highest tick.
func (n *conn) doAfterTick(ctx context.Context, cmd *command) (v Value, sent bool, err error) {
	named := n.c.ticks.get()
	v, sent, err = n.do(ctx, cmd.afterTick(named))
	if tick, ok := v.Get("tick"); ok {
		n.c.ticks.note(named, uint64(max(tick.Int, 0)))
	}
	return v, sent, err
}

// readWithTick sends a read and ETICK together. A node takes that tick when it sends the reply, so the tick covers the
// events that were read, and costs no round trip.
func (n *conn) readWithTick(ctx context.Context, cmd *command) (Value, error) {
	cmd.hasTick = true
	reply, err := n.begin(ctx, cmd)
	if err != nil {
		return Value{}, err
	}
	request := newCommand("ETICK")
	request.hasTick = true
	answer, err := n.ask(ctx, request)
	r := fieldReader{v: answer, err: err}
	tick := r.count("tick")
	if r.err != nil {
		return Value{}, r.err
	}
	n.c.ticks.note(0, tick)
	v, _, err := n.await(ctx, reply)
	if err == nil && v.IsError() {
		err = parseError(v.Text())
	}
	return v, err
}

// askForTick gets a tick for all that the client has received, unless it has one, and reports whether it has one then.
// Concurrent appends share the request. It neither dials nor retries, since an append can take the usual way instead.
func (c *Client) askForTick(ctx context.Context) bool {
	received := &c.ticks.received
	needed := received.noted.Load()
	if received.covered.Load() >= needed {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	select {
	case c.ticks.asking <- struct{}{}:
		defer func() { <-c.ticks.asking }()
	case <-ctx.Done():
		return false
	}
	if received.covered.Load() >= needed {
		return true
	}
	noted := received.noted.Load()
	n := c.pool.leastBusy()
	if n == nil {
		return false
	}
	if _, err := n.ask(ctx, newTickRequest()); err != nil {
		return false
	}
	received.covered.Store(noted)
	return true
}

// tellTick lets the current node catch up with the appends at other nodes. It precedes the commands that name
// no tick and may be appends: those of pipelines and of [Client.Do].
func (c *Client) tellTick(ctx context.Context) error {
	appends := &c.ticks.atLeaders
	noted := appends.noted.Load()
	if appends.covered.Load() >= noted {
		return nil
	}
	if _, _, err := c.run(ctx, retryRead, newTickRequest()); err != nil {
		return err
	}
	appends.covered.Store(noted)
	return nil
}
