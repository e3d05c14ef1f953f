package coordinator

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/internal/await"
)

// A pause is a field of the group in the catalog. A paused table hands out nothing, and does all its other work. Each
// bucket ends a timed pause by its own trusted time. The leader of bucket 0 then removes the pause from the catalog, or
// else it would begin again whenever a new leader doubts the clocks.

// Pause is the part of a Catalog that pauses or resumes a group.
type Pause struct {
	Group uint32
	Until int64 // as [event.Group.PausedUntil]; 0 resumes the group
	// Slack is added to Until if that extends a pause which lasts beyond Now. So the handlers that meet one outage cause
	// two versions of the catalog, and not one each.
	Slack, Now int64
}

// pause applies the request's Pause. The later end wins, so that a handler never shortens the pause of an operator.
func (c *Catalog) pause() (changed bool) {
	i := c.indexOf(c.Pause.Group)
	if i < 0 {
		return false
	}
	g := *c.Groups[i]
	until := c.Pause.Until
	if until == g.PausedUntil || until != 0 && until < g.PausedUntil {
		return false
	}
	if g.IsPausedAt(c.Pause.Now) {
		until += c.Pause.Slack
	}
	g.PausedUntil = until
	c.Groups[i] = &g
	return true
}

// removeEndedPauses removes the pauses that have ended by a time, and reports whether there were any.
func removeEndedPauses(groups []*event.Group, reached int64) (changed bool) {
	for i, g := range groups {
		if g.PausedUntil != 0 && !g.IsPausedAt(reached) {
			resumed := *g
			resumed.PausedUntil = 0
			groups[i] = &resumed
			changed = true
		}
	}
	return changed
}

// tidyPauses lets the leader of bucket 0 store the catalog without the pauses that have ended. After an error, the next
// check of the catalog tries again.
func (c *Coordinator) tidyPauses(k *await.Task, groups []*event.Group) {
	reached := c.reachedTime(k.Env)
	if c.opts.Bucket == 0 && c.leads() && removeEndedPauses(slices.Clone(groups), reached) {
		k.Hooks.Sometimes("coordinator: ended pause removed")
		_ = c.editCatalog(k, &Catalog{reached: reached}, k.Now)
	}
}

// reachedTime returns a time that has certainly been reached, or 0 if none is known. While the clocks are in doubt, it
// counts on from the last time that was trusted.
func (c *Coordinator) reachedTime(env *actor.Env) int64 {
	if c.lastTrusted.Latest == 0 {
		return 0
	}
	return c.lastTrusted.Later(env.Now).Earliest
}

// tellTime answers an OpTime.
func (c *Coordinator) tellTime(k *await.Task, req *Request) {
	now := c.askGateway(k, nil).Time
	if now.Doubt != status.ClockTrusted || now.Latest == 0 {
		c.answer(k.Env, req, fmt.Errorf("bucket %d: %w: its leader doubts the clocks, so it can't tell the time: "+
			"correct the clocks, or else pause without FOR, or move to 0", c.opts.Bucket, event.ErrUnavailable))
		return
	}
	req.Answer.Count = uint64(now.Latest)
	c.answer(k.Env, req, nil)
}

func (t *table) isPaused(env *actor.Env) bool { return t.latest.IsPausedAt(t.reachedTime(env)) }

// resumesSoon reports whether a pause may end during the coordinator's next rest.
func (t *table) resumesSoon(env *actor.Env) bool {
	return t.isPaused(env) && !t.latest.IsPausedAt(t.reachedTime(env)+int64(2*restMax/actor.Millisecond))
}

// deliverable returns how many events the table may hand out now, and how many streams these events belong to.
func (t *table) deliverable(env *actor.Env) (events, streams int) {
	if t.isPaused(env) {
		return 0, 0
	}
	return t.group.Ready()
}
