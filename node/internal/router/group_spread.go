package router

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/node/coordinator"
	"sierradb/node/wire"
)

// How the reads of a consumer reach all buckets soon, although one round may have room or time for only a few. The
// rounds begin at distant buckets, and a slow round asks its last buckets in parallel.
//
// The buckets that are asked in parallel share what is left of the reply's limits. Events that arrive after the reply
// go back to their coordinator, and a silent bucket is not asked in parallel again until it answers. Each event of a
// crashed worker needs a reply of its own, so while a bucket redelivers such events, the next reads ask it first.

const (
	// parallelMax is how many buckets a round asks in parallel.
	parallelMax = 64
	// leaseShare: a round waits for those buckets no longer than the group's timeout divided by this.
	leaseShare = 10
)

// parallelDeals are the last asks of a round.
type parallelDeals struct {
	open []*coordinator.Request // those without an answer
	end  actor.Instant          // when the read waits for them no longer
	from int                    // where their events begin in groupRead.dealt
}

// turns says where a session's next read of one group begins.
type turns struct {
	count   int
	replies int  // in the present turn
	bucket  int  // that has the turn
	isKept  bool // for the next read
}

// takeTurn returns the bucket at which a read begins.
func (r *Router) takeTurn(env *actor.Env, c *groupCall) int {
	t := r.groups.turns[c.def.Name]
	if !t.isKept {
		t.count++
		t.replies = 0
		t.bucket = firstBucket(int(env.Self.N)+t.count, r.o.Buckets)
	}
	t.replies++
	t.isKept = false
	r.groups.turns[c.def.Name] = t
	return t.bucket
}

// keepTurn follows an event that needs a reply of its own, as those of a crashed worker do. Its bucket keeps the turn
// for as many events as one full reply has. Otherwise each of them would wait for the turns of all other buckets.
func (r *Router) keepTurn(env *actor.Env, c *groupCall) {
	t := r.groups.turns[c.def.Name]
	t.bucket = c.bucket
	t.isKept = t.replies < c.Limit && r.hasManyBuckets(env)
	r.groups.turns[c.def.Name] = t
}

// firstBucket returns where a session's read with that number begins. Steps in the golden ratio cover the buckets most
// evenly. Each bucket is the first in its turn, because some events are dealt only to a reply that has no others.
func firstBucket(turn, buckets int) int {
	step := (buckets*382 + 500) / 1000
	cycle := buckets / gcd(step, buckets) // the steps alone would repeat after so many reads
	turn %= buckets
	return (turn*step + turn/cycle) % buckets
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// endSlowRound ends a round that has events and room for more, but no time to ask one bucket after the other. The next
// buckets share that room. If an earlier ask is still open, its events will be given back.
func (r *Router) endSlowRound(env *actor.Env, c *groupCall) {
	room := c.Limit - len(c.dealt)
	end := c.began + min(silenceMax, c.def.Timeout/leaseShare)
	hasTime := end-env.Now >= max(env.Now-c.began, roundMax) // late answers would lease events in vain
	var buckets []int
	if r.hasManyBuckets(env) && r.isOldestRead(c) && hasTime {
		for len(buckets) < min(room, parallelMax) && r.nextBucket(env, c) {
			if !r.groups.silent[c.bucket] {
				buckets = append(buckets, c.bucket)
			}
		}
	}
	c.asked, c.left = nil, 0
	if len(buckets) == 0 {
		r.recallNext(env, c)
		return
	}
	env.Hooks.Sometimes("router: buckets asked in parallel")
	c.parallel = &parallelDeals{end: end, from: len(c.dealt)}
	ask := wire.GroupAsk{Op: wire.OpDeal, Consumer: c.req.Consumer, Bytes: min(c.req.Bytes, dealBytesMax/len(buckets))}
	for i, b := range buckets {
		ask.Count = (room + i) / len(buckets)
		c.parallel.open = append(c.parallel.open, r.askCoordinator(env, c, b, ask, true))
	}
	r.setTimer(env)
}

func (p *parallelDeals) isWaiting() bool { return p != nil && len(p.open) > 0 }

func (p *parallelDeals) waitsFor(e *coordinator.Request) bool {
	return p != nil && slices.Contains(p.open, e)
}

// takeParallelAnswer takes the answer to one of those asks. It ignores an error, because the read has events.
func (r *Router) takeParallelAnswer(env *actor.Env, c *groupCall, e *coordinator.Request) {
	p, a := c.parallel, &e.Answer
	p.open = slices.DeleteFunc(p.open, func(other *coordinator.Request) bool { return other == e })
	r.noteEmpty(c, e.Bucket, a.Err == nil && len(a.Dealt) == 0)
	c.dealt = append(c.dealt, a.Dealt...)
	if !p.isWaiting() {
		r.recallNext(env, c)
	}
}

// abandonParallelAsks goes on without the missing answers. Later rounds ask those buckets only one by one, or else a
// single leader that hangs would delay each reply.
func (r *Router) abandonParallelAsks(env *actor.Env, c *groupCall) {
	for _, e := range c.parallel.open {
		r.groups.silent[e.Bucket] = true
	}
	c.parallel.open = nil
	r.recallNext(env, c)
}
