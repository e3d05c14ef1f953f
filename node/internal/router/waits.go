package router

import "sierradb/core/actor"

// Reads that wait for events: their replicas answer them when there are some. The router ends the wait when the time is
// up, or the node stops.

const (
	timerToken = 1
	// timerMax is the longest time that the timer runs. A deadline that is set later and
	// comes earlier needs a timer of its own.
	timerMax = 10 * actor.Second
)

// setTimer sets the timer for the earliest deadline of all reads that wait, of subscribers that are to be told their
// positions, of those that wait for a bucket, of kept cursors, and of the allowance.
func (r *Router) setTimer(env *actor.Env) {
	at := r.tellAt
	earlier := func(d actor.Instant) {
		if d != 0 && (at == 0 || d < at) {
			at = d
		}
	}
	earlier(r.retryAt)
	earlier(r.kept.until)
	if r.allowed != nil {
		earlier(r.allowed.renewAt)
	}
	for _, sub := range r.pages {
		if !sub.page.canceled {
			earlier(sub.page.deadline)
			earlier(sub.page.checkAt)
		}
	}
	for _, c := range r.groups.running() {
		earlier(c.roundEnd())
	}
	if at == 0 {
		return
	}
	at = min(at, env.Now+timerMax)
	if r.timerAt > env.Now && r.timerAt <= at {
		return
	}
	r.timerAt = at
	env.After(max(at-env.Now, 1), timerToken)
}

// timerFired ends the waits whose deadline has passed.
func (r *Router) timerFired(env *actor.Env) {
	if env.Now < r.timerAt {
		return
	}
	r.timerAt = 0
	if r.tellAt != 0 && r.tellAt <= env.Now {
		r.tellPassed(env)
	}
	if r.retryAt != 0 && r.retryAt <= env.Now {
		r.retryStalled(env)
	}
	if r.kept.until <= env.Now {
		r.dropKept(env)
	}
	if a := r.allowed; a != nil && a.renewAt != 0 && a.renewAt <= env.Now {
		r.renewAllowance(env)
	}
	r.endWaitingPages(env, func(p *page) bool { return p.deadline != 0 && p.deadline <= env.Now })
	r.endSlowRounds(env)
	r.setTimer(env)
}

// CancelWaits ends all waits; with forGood it lets none begin.
func (r *Router) CancelWaits(env *actor.Env, forGood bool) {
	r.waitsCanceled = r.waitsCanceled || forGood
	r.endWaitingPages(env, func(*page) bool { return true })
	r.cancelGroupReads(env)
}
