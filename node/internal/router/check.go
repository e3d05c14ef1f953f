package router

import (
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/logpoint"
	"sierradb/node/feed"
	"sierradb/node/replica"
)

// How a merge finds out that the buckets which show no event have no cause of its next one. A fetch waits in each of
// them. If it still waits when the bucket has applied all that was committed by some moment, the bucket had no event
// then. A replica that is alone has always applied that; any other one needs a read index, which a check asks for.

// othersAreClear reports whether no bucket can have an event that must come before the next one of a cursor. It sends
// the checks that are missing for that.
func (m *merge) othersAreClear(of *bucketCursor) bool {
	needed := int64(1) // nothing is promised of events without a tick, so any moment will do
	if of.rank.HasTick() {
		needed = max(of.seen, 1)
	}
	if m.sub.cleared >= needed {
		return true
	}
	all := true
	now, least := m.env.NextTick(), int64(math.MaxInt64)
	for i := range m.sub.cursors {
		c := &m.sub.cursors[i]
		switch {
		case c.ranked:
			continue
		case !c.caughtUp: // its answer comes by itself
			all = false
			continue
		case c.cleared >= needed, c.remote != nil && m.clearRemote(c, needed):
			least = min(least, c.cleared)
			continue
		case c.remote != nil:
			all = false
			continue
		}
		progress, current := m.progressOf(c, needed)
		if progress == feed.Parked && current >= needed {
			c.cleared = min(current, now) // a replica that is alone is current only up to the moment of looking
			least = min(least, c.cleared)
			continue
		}
		all = false
		switch {
		case c.asking || progress == feed.Answered:
		case progress == feed.Parked:
			c.asking, c.covered = true, true
			m.nextCheck().addReplica(c)
		default:
			m.r.checkDirectly(m.env, c, logpoint.ReadIndex{})
		}
	}
	if m.check != nil {
		m.check.seen = of.seen
		m.env.Tell(CheckerID, actor.Event{Kind: checkRequest, Body: m.check})
		m.check = nil
	}
	if all {
		m.sub.cleared = least
	}
	return all
}

func (m *merge) nextCheck() *sharedCheck {
	if m.check == nil {
		m.check = &sharedCheck{sub: m.sub}
	}
	return m.check
}

// progressOf is [feed.Fetch.Progress] for a cursor that has caught up. A bucket that has applied nothing from its last
// answer up to the tick needed counts as one at which a fetch is parked. In any other bucket a fetch has to wait.
func (m *merge) progressOf(c *bucketCursor, needed int64) (feed.Progress, int64) {
	if current := c.asOf.UnchangedUntil(); current >= needed {
		return feed.Parked, current
	}
	if !c.requested && c.asOf.IsLatest() { // a shared check will probably show that, and wakes no replica
		return feed.Parked, 0
	}
	c.awaitEvent(m.r, m.env)
	return c.spare.Progress()
}

// directCheck is a check of a bucket whose fetch is on another node, or not parked yet. Its answer comes behind that
// of the fetch, if the bucket had events.
type directCheck struct {
	*bucketCursor
	sender *subscription // the cursor may belong to the next page by now
	lookup replica.Lookup
}

// checkDirectly sends a direct check. The replica gets a read index itself unless the given one is known.
func (r *Router) checkDirectly(env *actor.Env, c *bucketCursor, index logpoint.ReadIndex) {
	env.Hooks.Sometimes("subscription: direct check")
	if !index.IsKnown() {
		index.Tick = env.NextTick()
	}
	k := &directCheck{bucketCursor: c, sender: c.sub}
	k.lookup.SetReadIndex(index)
	k.lookup.Owner, k.lookup.Kind = k, replica.ReadIndex
	c.asking, c.covered = true, true
	r.sendLookup(env, &k.lookup, c.bucket)
}

// lookedUp takes the answer to the check.
func (k *directCheck) lookedUp(r *Router, env *actor.Env, l *replica.Lookup) *event.Query {
	c := k.bucketCursor
	if k.sender.ended {
		return nil
	}
	if c.covered && l.Err == nil {
		c.cleared = l.ReadIndex().Tick
		if c.remote != nil {
			c.remote.through = l.ReadIndex().Point
		}
	}
	r.endCheck(env, c, l.Err != nil)
	r.pump(env, c.sub)
	return r.turnPage(env, c.sub)
}

// checked takes the answer of the [Checker]. The feeds show by themselves how current they are now.
func (r *Router) checked(env *actor.Env, s *sharedCheck) *event.Query {
	if s.sub.ended {
		return nil
	}
	env.Hooks.Sometimes("subscription: shared check")
	for _, c := range s.cursors {
		r.endCheck(env, c, slices.Contains(s.failed, c.bucket))
	}
	for _, p := range s.polls {
		p.cursor.asking = false
		if p.cursor.remote != nil {
			p.cursor.remote.polled = p.index
		}
	}
	r.pump(env, s.sub)
	return r.turnPage(env, s.sub)
}

// endCheck lets a cursor be checked again. After a failure it subscribes anew: that finds another replica of the
// bucket, or the error for the client.
func (r *Router) endCheck(env *actor.Env, c *bucketCursor, failed bool) {
	c.asking = false
	if failed && c.covered {
		r.reopen(env, c)
	}
}
