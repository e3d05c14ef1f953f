package client

import (
	"context"
	"sync/atomic"
	"time"
)

// admission holds back calls that would be answered only after their deadline. A command can't be withdrawn from a
// shared connection, so the node would go on working for callers who have left, and new calls would time out behind
// that work long after a peak.
type admission struct {
	each atomic.Int64 // the nanoseconds that one command of a backlog has taken lately
}

const (
	// backlogMin is from how many commands on a connection has a backlog. The command that makes it so many is always
	// sent, so the estimate can't stay too high.
	backlogMin = 8
	// backlogPauseMin is the first pause of a call that is held back.
	backlogPauseMin = 5 * time.Millisecond
)

// note takes the time of a command that was sent behind others. Replies come in batches, so one time says little.
func (a *admission) note(ahead int64, took time.Duration) {
	a.each.Store((3*a.each.Load() + int64(took)/(ahead+1)) / 4)
}

// fits reports whether so many commands take at most half of a caller's patience.
func (a *admission) fits(ahead int64, patience time.Duration) bool {
	return ahead <= backlogMin || time.Duration(ahead*a.each.Load()) <= patience/2
}

// connection returns the least busy connection, as soon as that can answer a command before the deadline of ctx, and
// before the command is late, unless lateAfter is 0. The pauses grow, so recent calls go first, which can still succeed.
func (p *pool) connection(ctx context.Context, lateAfter time.Duration) (*conn, error) {
	for pause := backlogPauseMin; ; pause *= 2 {
		n, err := p.pickSlot().get(ctx, p.c)
		deadline, hasDeadline := ctx.Deadline()
		if err != nil || !hasDeadline {
			return n, err
		}
		patience := time.Until(deadline)
		if lateAfter > 0 {
			patience = min(patience, lateAfter)
		}
		if p.admission.fits(n.load.Load(), patience) {
			return n, nil
		}
		pause = max(min(pause, patience/4), backlogPauseMin) // the backlog lasts twice as long, so the node stays busy
		if err := p.c.wait(ctx, pause); err != nil {
			return nil, err
		}
	}
}
