package router

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/idle"
	"sierradb/node/replica"
)

// Checker is the actor that gets read indexes on behalf of all sessions of a node, one at a time for each bucket. So a
// check costs a session two events, however many buckets it concerns. The checker polls the tables of the other nodes,
// and asks a replica only if those give no read index, or the replica has yet to apply it. It holds at most one check
// for each bucket of each subscription.
type Checker struct {
	poll    *idle.Poll
	buckets []checkedBucket
	due     []event.BucketID // that have checks in next, and none in asked
}

// CheckerID is the id of a node's [Checker].
var CheckerID = actor.ID{Role: actor.Checker}

// NewChecker returns the checker for a store with so many buckets.
func NewChecker(buckets int, poll *idle.Poll) *Checker {
	return &Checker{poll: poll, buckets: make([]checkedBucket, buckets)}
}

type checkedBucket struct {
	asked []*sharedCheck // that the read index on its way serves
	began int64          // the tick at which it was asked for
	next  []*sharedCheck // that need a later one
}

// sharedCheck comes back when the node's replicas of some buckets have applied all that was committed by a tick.
type sharedCheck struct {
	sub     *subscription // the session's own, like cursors
	cursors []*bucketCursor

	seen    int64
	buckets []event.BucketID
	failed  []event.BucketID // the answer: those that could not be asked
	err     error            // why one of those could not

	session actor.ID
	left    int // buckets that have not answered
}

// Withheld tells the runner how many events the answer may release.
func (s *sharedCheck) Withheld() int { return int(s.sub.withheld) }

// Step takes one event.
func (k *Checker) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case checkRequest:
		s := ev.Body.(*sharedCheck)
		s.session, s.left = ev.From, len(s.buckets)
		for _, id := range s.buckets {
			k.add(s, id)
		}
	case replica.LookupReply:
		k.answered(env, event.BucketID(ev.From.N), ev.Body.(*replica.Lookup).Err)
	case actor.Received, actor.Tick:
		for _, r := range k.poll.Step(env, ev) {
			if r.IsApplied {
				k.answered(env, r.Bucket, nil)
			} else {
				k.askReplica(env, r.Bucket, r.Index)
			}
		}
	}
}

func (k *Checker) add(s *sharedCheck, id event.BucketID) {
	b := &k.buckets[id]
	if len(b.asked) > 0 && b.began > s.seen {
		b.asked = append(b.asked, s)
	} else {
		b.next = append(b.next, s)
		if len(b.asked) == 0 && len(b.next) == 1 {
			k.due = append(k.due, id)
		}
	}
}

func (k *Checker) answered(env *actor.Env, id event.BucketID, err error) {
	b := &k.buckets[id]
	for _, s := range b.asked {
		if err != nil {
			s.failed, s.err = append(s.failed, id), err
		}
		s.left--
		if s.left == 0 {
			env.Tell(s.session, actor.Event{Kind: checkRequest, Body: s})
		}
	}
	clear(b.asked)
	b.asked = b.asked[:0]
	if len(b.next) > 0 {
		k.due = append(k.due, id)
	}
}

// Flush asks the buckets for which checks wait.
func (k *Checker) Flush(env *actor.Env) {
	if len(k.due) == 0 {
		return
	}
	began := env.NextTick()
	for _, id := range k.due {
		b := &k.buckets[id]
		b.asked, b.next = b.next, b.asked
		b.began = began
		if !k.poll.Add(env, id, began) {
			k.askReplica(env, id, 0)
		}
	}
	k.poll.Send(env)
	k.due = k.due[:0]
}

// askReplica lets the replica of a bucket apply a read index, which the replica gets itself if index is 0.
func (k *Checker) askReplica(env *actor.Env, id event.BucketID, index uint64) {
	l := &replica.Lookup{Selection: event.Selection{Kind: replica.ReadIndex}, Index: index, IndexAt: k.buckets[id].began}
	env.Tell(replica.ID(id), actor.Event{Kind: replica.LookupRequest, Body: l})
}
