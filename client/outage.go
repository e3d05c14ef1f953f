package client

import (
	"sync"
	"time"
)

const (
	// outageQuiet is how long a loop waits without a word.
	outageQuiet = 5 * time.Second
	// outageOverAfter is a time without a failure that is longer than a try takes.
	outageOverAfter = 20 * time.Second
)

// An outage is what the loops of one client have logged: one line while no node serves them, and one afterwards.
type outage struct {
	mu       sync.Mutex // also guards each loopWait
	isLogged bool
	failedAt time.Time
}

// A loopWait says since when the requests of a worker, a read model or a subscription have failed.
type loopWait struct{ since time.Time }

// noteFailure does nothing for a call outside a loop, whose wait is nil.
func (c *Client) noteFailure(w *loopWait, err error) {
	if w == nil {
		return
	}
	o := &c.outage
	o.mu.Lock()
	o.failedAt = time.Now()
	if w.since.IsZero() {
		w.since = o.failedAt
	}
	isNews := !o.isLogged && o.failedAt.Sub(w.since) >= outageQuiet
	o.isLogged = o.isLogged || isNews
	o.mu.Unlock()
	if isNews {
		c.log().Warn("still waiting for a server that answers", "error", err)
	}
}

func (c *Client) noteReply(w *loopWait) {
	if w == nil {
		return
	}
	o := &c.outage
	o.mu.Lock()
	// A loop that has not waited may only need other buckets than those that do.
	isOver := o.isLogged && (!w.since.IsZero() || time.Since(o.failedAt) > outageOverAfter)
	o.isLogged = o.isLogged && !isOver
	w.since = time.Time{}
	o.mu.Unlock()
	if isOver {
		c.log().Warn("a server answers again")
	}
}
