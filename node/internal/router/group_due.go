package router

import (
	"cmp"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/guard"
)

// prepareDueGroup checks a group that is to be created with AFTER DUE, and gives it the start in the order of due times
// that goes with its start in the log.
func (r *Router) prepareDueGroup(env *actor.Env, c *groupCall) error {
	g := &c.req.Group
	g.DueStart = 0
	switch {
	case !g.AfterDue:
		return nil
	case r.Format() < event.Format8:
		return guard.ErrDueNeedsUpgrade
	case g.After != 0:
		return guard.Invalidf("a group waits either for a delay or for due times: leave out After or AfterDue")
	case c.Pull.At.Places != nil:
		return guard.Invalidf("a position says nothing of due times: with AFTER DUE, use FROM 0, LATEST or TIME")
	}
	if now := min(max(env.Wall, 0), event.TimestampMax); c.Pull.Latest || c.Pull.Since > 0 {
		g.DueStart = min(cmp.Or(c.Pull.Since, now), now)
	}
	return nil
}
