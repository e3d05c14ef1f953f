package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// admission holds back calls that would be answered only after their deadline. A command can't be withdrawn from a
// shared connection, so the node would go on working for callers who have left, and new calls would time out behind
// that work long after a peak.
type admission struct {
	mu       sync.Mutex
	each     time.Duration // that one command of a backlog has taken lately
	slowAt   time.Time     // when such a command last took slowReply, timed out, or was held back
	missedAt time.Time     // when one last timed out
}

const (
	// backlogMin is from how many commands on a connection has a backlog. The next command is always sent, so the
	// estimate can't stay too high.
	backlogMin = 8
	// The estimate can't tell a backlog from a distant node. So it counts only above harmlessBacklog, and only for
	// overloadLasts after a slow reply.
	harmlessBacklog = 250 * time.Millisecond
	slowReply       = 500 * time.Millisecond
	overloadLasts   = 5 * time.Second
	// missedMargin is how many times a backlog must fit into the patience of a call, while other calls time out.
	missedMargin = 4
	// heldPauseMin is the first pause of a call that is held back.
	heldPauseMin = 20 * time.Millisecond
)

// note takes the outcome of a command that was sent behind so many others.
func (a *admission) note(ahead int64, began time.Time, err error) {
	if ahead < backlogMin {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	took := now.Sub(began)
	each := took / time.Duration(ahead+1)
	switch {
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errLate):
		a.slowAt, a.missedAt = now, now
		a.each = max(a.each, each) // or only the quick replies would count
	case err == nil:
		a.each = (3*a.each + each) / 4 // replies come in batches, so one time says little
		if took >= slowReply {
			a.slowAt = now
		}
	}
}

// fits reports whether a call should be sent on a connection.
func (a *admission) fits(n *conn, patience time.Duration) bool {
	if n.load.Load() <= backlogMin {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	ahead := n.load.Load() // many calls may have been sent while this one waited for the lock
	if time.Since(a.missedAt) < overloadLasts {
		patience /= missedMargin
	}
	if time.Since(a.slowAt) > overloadLasts || time.Duration(ahead)*a.each <= max(patience, harmlessBacklog) {
		return true
	}
	a.slowAt = time.Now() // while all calls are held back, none can report that the node is still slow
	return false
}

// connection returns the least busy connection, as soon as that can answer a command before the deadline of ctx. If
// the command would go to another node after lateAfter, it first waits for a backlog that is shorter than that. The
// pauses grow, so recent calls go first, which can still succeed.
func (p *pool) connection(ctx context.Context, kind callKind, lateAfter time.Duration) (*conn, error) {
	var held time.Duration
	for {
		n, err := p.get(ctx, kind)
		deadline, hasDeadline := ctx.Deadline()
		if err != nil || !hasDeadline {
			return n, err
		}
		patience := time.Until(deadline)
		if lateAfter > 0 {
			patience = min(patience, max(lateAfter, held/2))
		}
		if p.admission.fits(n, patience) {
			return n, nil
		}
		backlog := max(patience/missedMargin, harmlessBacklog) // at least, so the node stays busy during the pause
		pause := min(heldPauseMin+held, backlog/2)
		if err := p.c.wait(ctx, pause); err != nil {
			return nil, fmt.Errorf("%w (the command was not sent, because the node is still busy with earlier ones)", err)
		}
		held += pause
	}
}
