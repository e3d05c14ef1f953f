package router

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// Checker is the actor that asks the replicas of a node for read indexes on behalf of all its sessions, one at a time
// for each bucket. So a check costs a session two events, however many buckets it concerns. It holds at most one check
// for each bucket of each subscription.
type Checker struct {
	buckets []checkedBucket
	due     []event.BucketID // that have checks in next, and none in asked
}

// CheckerID is the id of a node's [Checker].
var CheckerID = actor.ID{Role: actor.Checker}

// NewChecker returns the checker for a store with so many buckets.
func NewChecker(buckets int) *Checker { return &Checker{buckets: make([]checkedBucket, buckets)} }

type checkedBucket struct {
	asked []*sharedCheck // that the lookup on its way serves
	began int64          // the tick at which that lookup was sent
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
	b.asked = nil
	if len(b.next) > 0 {
		k.due = append(k.due, id)
	}
}

// Flush asks the buckets for which checks wait.
func (k *Checker) Flush(env *actor.Env) {
	for _, id := range k.due {
		b := &k.buckets[id]
		b.asked, b.next = b.next, nil
		b.began = env.NextTick()
		l := &replica.Lookup{Selection: event.Selection{Kind: replica.ReadIndex}}
		env.Tell(replica.ID(id), actor.Event{Kind: replica.LookupRequest, Body: l})
	}
	k.due = k.due[:0]
}
