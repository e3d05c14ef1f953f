package router

import (
	"sierradb/core/actor"
	"sierradb/node/coordinator"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

const (
	// A pause for a duration that extends a running pause lasts longer by 1/slackShare of that duration, and by
	// slackMillisMax at most: see [coordinator.Pause].
	slackShare     = 10
	slackMillisMax = 1000
)

// pauseGroup pauses or resumes a group. It tells all buckets even if the catalog has not changed, because an earlier
// attempt may not have reached them.
func (r *Router) pauseGroup(k *await.Task, c *groupCall) error {
	pause := &coordinator.Pause{Group: c.def.ID, Until: c.req.Group.PausedUntil}
	if millis := int64(c.req.Delay / actor.Millisecond); millis > 0 {
		now, err := r.readTime(k)
		if err != nil {
			return err
		}
		pause.Now = now
		pause.Until = now + 1 + millis // the time is rounded down
		pause.Slack = min(millis/slackShare, slackMillisMax)
	}
	if _, err := r.editGroup(k, c, &coordinator.Catalog{Pause: pause}); err != nil {
		return err
	}
	return r.awaitAll(k, c, coordinator.AskRequest, wire.GroupAsk{Op: wire.OpRefresh, Group: c.def.ID})
}

// readTime returns the latest time that it may be, by the leader of bucket 0. This node's own clock may be wrong.
func (r *Router) readTime(k *await.Task) (int64, error) {
	e := &coordinator.Request{Owner: k, GroupAsk: wire.GroupAsk{Op: wire.OpTime}}
	k.Ask(coordinator.ID(0), coordinator.AskRequest, e)
	return int64(e.Answer.Count), e.Answer.Err
}
