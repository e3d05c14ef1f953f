package router

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/node/coordinator"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// How a consumer waits for events. Each bucket gets a watch, which its coordinator answers when it has events, and
// after coordinator.WatchMax at the latest. In a store with many buckets, the watches outlast their read, and the
// consumer's next read leaves out the buckets whose watches are still open. It also watches the buckets that
// had nothing last time, since asking them one after the other would take a round trip each.

const (
	// keepingBuckets is the number of buckets from which watches outlast a read. With fewer, new watches cost less than
	// the delay that the watches of busy consumers cause for a consumer who waits.
	keepingBuckets = 16
	// keepingBlock is the shortest wait of a read that relies on earlier watches. An answer that is on its way arrives in
	// that time, so a read misses events that were there only if it is canceled, or their bucket has no working leader.
	keepingBlock = replica.RoundTripMax
)

// groupWatches are the watches of one consumer, at most one in each bucket.
type groupWatches struct {
	group    uint32
	consumer string
	call     uint64     // names them to the coordinators
	isOpen   []bool     // by bucket: a watch has no answer yet
	isOlder  []bool     // by bucket: that watch is older than the present read
	wasEmpty []bool     // by bucket: its last answer had no events
	waiter   *groupCall // the read that waits for their answers; nil: the consumer is busy
}

// isWatching reports whether a read waits for the answers to its watches.
func (c *groupCall) isWatching() bool { return c.watches != nil && c.watches.waiter != nil }

// hasWatch reports whether a bucket will tell the read when it has events.
func (c *groupCall) hasWatch(bucket int) bool { return c.watches != nil && c.watches.isOpen[bucket] }

func (w *groupWatches) hasOpen() bool { return w != nil && slices.Contains(w.isOpen, true) }

func (r *Router) hasManyBuckets(env *actor.Env) bool {
	return r.o.Buckets >= keepingBuckets || env.Hooks.BuggifyFor("router/keep-watches", uint64(env.Self.N))
}

// takeWatches gives a read that begins the watches which the consumer's last read has left.
func (r *Router) takeWatches(env *actor.Env, c *groupCall) {
	r.leaveWatches(env, c) // the read may begin again, even with another group of the same name
	waitsLong := c.mayWait(r, env) && (c.deadline == 0 || c.deadline-env.Now >= keepingBlock)
	c.keepsWatches = r.hasManyBuckets(env) && waitsLong
	w := r.groups.watches
	if c.keepsWatches && w != nil && w.group == c.def.ID && w.consumer == c.req.Consumer {
		env.Hooks.Sometimes("router: watches of an earlier read used")
		c.watches, r.groups.watches = w, nil
		copy(w.isOlder, w.isOpen)
	}
}

// watchEmpty watches the buckets that had no events last time. It leaves out the first bucket of the round, because
// some events are dealt only to a reply that has no others yet.
func (r *Router) watchEmpty(env *actor.Env, c *groupCall, first int) {
	if c.watches == nil {
		return
	}
	for b, wasEmpty := range c.watches.wasEmpty {
		if wasEmpty && b != first && !c.hasWatch(b) {
			r.watch(env, c, b)
		}
	}
}

// leaveWatches leaves the watches of a read to the next read. A session keeps those of one consumer, so that a client
// can't multiply them, and prefers open ones. After an error, the next read asks all buckets.
func (r *Router) leaveWatches(env *actor.Env, c *groupCall) {
	ended := c.watches
	c.watches = nil
	if ended != nil && c.Err == nil && (ended.hasOpen() || !r.groups.watches.hasOpen()) {
		ended, r.groups.watches = r.groups.watches, ended
	}
	if ended != nil {
		ended.end(env)
	}
}

// watchesOf returns the watches of a read, and makes them if it has none.
func (r *Router) watchesOf(c *groupCall) *groupWatches {
	if c.watches == nil {
		r.groups.rounds++
		c.watches = &groupWatches{
			group: c.def.ID, consumer: c.req.Consumer, call: r.groups.rounds,
			isOpen: make([]bool, r.o.Buckets), isOlder: make([]bool, r.o.Buckets), wasEmpty: make([]bool, r.o.Buckets),
		}
	}
	return c.watches
}

// watchAll lets a read wait for all buckets but one.
func (r *Router) watchAll(env *actor.Env, c *groupCall, but int) {
	r.watchesOf(c).waiter = c
	for b, isOpen := range c.watches.isOpen {
		if b != but && !isOpen {
			r.watch(env, c, b)
		}
	}
	if c.roundEnd() != 0 {
		r.setTimer(env)
	}
}

func (r *Router) watch(env *actor.Env, c *groupCall, b int) {
	w := c.watches
	e := w.request(wire.OpWatch, b)
	e.Owner, e.Consumer = w, w.consumer
	e.Time = coordinator.WatchMax
	if c.deadline != 0 && c.asked == nil && !c.keepsWatches {
		e.Time = min(e.Time, c.deadline-env.Now)
	}
	w.isOpen[b], w.isOlder[b] = true, false
	sendAsk(env, e)
}

func (w *groupWatches) request(op wire.GroupOp, b int) *coordinator.Request {
	return &coordinator.Request{GroupAsk: wire.GroupAsk{Op: op, Group: w.group, Call: w.call}, Bucket: b}
}

// watchAnswered takes the answer to a watch.
func (r *Router) watchAnswered(env *actor.Env, w *groupWatches, e *coordinator.Request) {
	if !w.isOpen[e.Bucket] { // the watches have ended
		return
	}
	w.isOpen[e.Bucket] = false
	c, a := w.waiter, &e.Answer
	foundNothing := a.Count == 0 && a.Err == nil && !a.Gone
	w.wasEmpty[e.Bucket] = foundNothing
	hasOldError := a.Err != nil && w.isOlder[e.Bucket] // its cause may have ended before the read began
	switch {
	case c == nil:
		w.decline(env, e)
	case foundNothing && (c.mayWait(r, env) || c.asked != nil):
		r.watch(env, c, e.Bucket)
	case (a.Count > 0 || hasOldError && c.asked == nil) && !c.canceled:
		r.stopWatching(env, c)
		r.beginRound(env, c, e.Bucket, 1)
	case c.asked != nil: // the read ends with the answer of that bucket
		w.decline(env, e)
	default:
		r.stopWatching(env, c)
		c.left = 0
		r.takeAnswer(env, c, e)
	}
}

// decline lets a coordinator wake another consumer for the events that it has announced.
func (w *groupWatches) decline(env *actor.Env, answered *coordinator.Request) {
	if answered.Answer.Count > 0 {
		sendAsk(env, w.request(wire.OpUnwatch, answered.Bucket))
	}
}

// stopWatching ends the wait of a read.
func (r *Router) stopWatching(env *actor.Env, c *groupCall) {
	c.watches.waiter = nil
	if !c.keepsWatches {
		c.watches.end(env)
		c.watches = nil
	}
}

// end ends the watches that are open. w must not be used again, because their answers still come.
func (w *groupWatches) end(env *actor.Env) {
	for b, isOpen := range w.isOpen {
		if isOpen {
			sendAsk(env, w.request(wire.OpUnwatch, b))
		}
	}
	clear(w.isOpen)
}
