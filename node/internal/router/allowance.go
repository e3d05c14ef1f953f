package router

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/internal/base/allowance"
	"sierradb/internal/base/lending"
)

// How a session learns from the memory budget how many bytes of fetched frames and of cursors between pages it may
// keep. Both are in memory anyway, so the session keeps them until the answer has come.

// renewEvery is how often a session renews its allowance.
const renewEvery = 250 * actor.Millisecond

// frameAllowance is the state of a session's allowance.
type frameAllowance struct {
	request allowance.Request
	bytes   int           // granted last; the largest allowance until the first answer
	renewAt actor.Instant // 0: the request is on its way
	used    bool          // since the last request
}

// fetchRoom returns how many bytes of frames the session may keep.
func (r *Router) fetchRoom() int {
	if r.allowed == nil {
		return allowance.Max
	}
	return min(r.o.FetchedFree+r.allowed.bytes, allowance.Max)
}

// useAllowance asks for an allowance if the session has none, or keeps more frames than that covers.
func (r *Router) useAllowance(env *actor.Env) {
	switch {
	case !r.o.HasBudget:
	case r.allowed == nil:
		r.allowed = &frameAllowance{bytes: allowance.Max}
		r.requestAllowance(env, 0)
	case r.fetched > r.fetchRoom() && r.allowed.renewAt != 0:
		r.requestAllowance(env, 0)
	default:
		r.allowed.used = true
	}
}

func (r *Router) requestAllowance(env *actor.Env, held int) {
	a := r.allowed
	a.request = allowance.Request{Held: int64(held)}
	a.renewAt = 0
	a.used = false
	r.eachHolder(func(c *bucketCursor) {
		if int64(c.held) > a.request.Least && c.isFirst() {
			a.request.Least = int64(c.held)
		}
	})
	env.Tell(lending.MemoryBudget, actor.Event{Kind: AllowanceRequest, Body: &a.request})
}

// allowanceGranted gives up what exceeds the new allowance: kept cursors first, and the frames of next events last.
func (r *Router) allowanceGranted(env *actor.Env) {
	a := r.allowed
	a.bytes = int(a.request.Granted)
	a.renewAt = env.Now + renewEvery
	r.setTimer(env)
	if r.fetched > r.sharedRoom() {
		r.dropKept(env)
	}
	for _, evenFirst := range [...]bool{false, true} {
		r.eachHolder(func(c *bucketCursor) {
			if r.fetched > r.fetchRoom() && (evenFirst || !c.isFirst()) {
				env.Hooks.Sometimes("subscription: frames exceed the allowance")
				c.giveUp(r, env)
			}
		})
	}
}

// renewAllowance asks for the allowance again, or ends it. Subscribers that read nothing give up their frames first:
// they would have to fetch them again in any case.
func (r *Router) renewAllowance(env *actor.Env) {
	r.eachHolder(func(c *bucketCursor) {
		if c.sub.withheld == 0 && c.isStale(env.Now) {
			c.reopenLater(r, env)
		}
	})
	if r.allowed.used || r.fetched > r.o.FetchedFree {
		r.requestAllowance(env, max(r.fetched-r.o.FetchedFree, 0))
		return
	}
	r.allowed = nil
	env.Tell(lending.MemoryBudget, actor.Event{Kind: AllowanceEnded})
}

// eachHolder visits the cursors that hold frames. visit may give up those of its cursor.
func (r *Router) eachHolder(visit func(*bucketCursor)) {
	for _, sub := range slices.Backward(r.holding) {
		for i := range sub.cursors {
			if c := &sub.cursors[i]; c.held > 0 {
				visit(c)
			}
		}
	}
}

// noteHolding keeps a subscription in router.holding for as long as it holds frames.
func (r *Router) noteHolding(sub *subscription) {
	switch at := sub.holdingAt; {
	case sub.held > 0 && at == 0:
		r.holding = append(r.holding, sub)
		sub.holdingAt = int32(len(r.holding))
	case sub.held == 0 && at > 0:
		n := len(r.holding) - 1
		last := r.holding[n]
		r.holding[at-1], last.holdingAt = last, at
		r.holding[n] = nil
		r.holding = r.holding[:n]
		sub.holdingAt = 0
	}
}
