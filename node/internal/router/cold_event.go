package router

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/replica"
)

// A session does not wait for the disk to read an event by its id. So the reads of a pipeline are under way together,
// and an event loop can go on with other sessions.

// eventLoadsMax is after how many loads a query waits in its session: one for the beginning of a frame, and one for the
// rest.
const eventLoadsMax = 2

// readEvent reads an event for a query. If q.isCold afterwards, the caller has to call awaitLoad.
func (r *Router) readEvent(q *activeQuery, pos segment.Position, ev *event.Event) error {
	if q.Kind != event.GetEvent || q.loads == eventLoadsMax {
		return r.cursor.Event(pos, ev)
	}
	r.cursor.Attempt = &q.attempt
	err := r.cursor.Event(pos, ev)
	r.cursor.Attempt = nil
	return err
}

func (q *activeQuery) isCold() bool { return q.attempt.Misses() > 0 }

// awaitLoad lets the answer to a lookup come again when the cold bytes have been read.
func (q *activeQuery) awaitLoad(env *actor.Env, l *replica.Lookup) {
	env.Hooks.Sometimes("router: cold event postponed")
	env.Out.Loads = append(env.Out.Loads, actor.Load{Attempt: &q.attempt, Body: l})
	q.loads++
}
