package router

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/internal/base/logpoint"
	"sierradb/node/internal/idle"
	"sierradb/node/replica"
)

// Checker is the actor that gets read indexes on behalf of all sessions of a node, one at a time for each bucket. So a
// check costs a session two events, however many buckets it concerns. The checker polls the tables of the other nodes.
// It asks the node's replica only if a check needs that replica to be current, and the tables don't show that it is.
// It holds at most one check for each bucket of each subscription.
//
// Any actor may also send it a [replica.LookupRequest] with a bucket as its Token. The lookup comes back unanswered,
// with a read index if the tables give one.
type Checker struct {
	poll        *idle.Poll
	maps        *placement.Current
	buckets     []checkedBucket
	due         []event.BucketID // that have checks in next, and none in asked
	pollsRemote bool             // the last questions were also about buckets that the node reads from others
}

// CheckerID is the id of a node's [Checker].
var CheckerID = actor.ID{Role: actor.Checker}

// NewChecker returns the checker for a store with so many buckets.
func NewChecker(buckets int, poll *idle.Poll, maps *placement.Current) *Checker {
	return &Checker{poll: poll, maps: maps, buckets: make([]checkedBucket, buckets)}
}

type checkedBucket struct {
	asked     []checkPart        // that the read index on its way serves
	began     int64              // the tick at which it was asked for
	next      []checkPart        // that need a later one
	last      logpoint.ReadIndex // the result of the last poll
	atReplica bool               // that poll has ended, and asked waits for the replica
}

// sharedCheck comes back when the node's replicas of some buckets have applied all that was committed by a tick, and
// other buckets have been polled after that tick.
type sharedCheck struct {
	sub     *subscription // the session's own, like cursors
	cursors []*bucketCursor
	lookup  *replica.Lookup // in place of sub: see Checker

	seen    int64
	buckets []event.BucketID
	failed  []event.BucketID // the answer: those that could not be asked
	err     error            // why one of those could not
	polls   []cursorPoll

	session actor.ID
	left    int // buckets that have not answered
}

// cursorPoll asks for the read index of a cursor's bucket. It never waits for a replica.
type cursorPoll struct {
	cursor     *bucketCursor // the session's own, like hasNumbers
	hasNumbers bool          // see Router.openCursor
	bucket     event.BucketID
	index      logpoint.ReadIndex // the answer
}

// checkPart is what a check wants of one bucket.
type checkPart struct {
	check *sharedCheck
	poll  *cursorPoll // nil: the node's replica has to be current
}

func (p checkPart) needsReplica() bool { return p.poll == nil }

// addReplica lets the check wait until the node's replica of a cursor's bucket is current.
func (s *sharedCheck) addReplica(c *bucketCursor) {
	s.cursors = append(s.cursors, c)
	s.buckets = append(s.buckets, c.bucket)
}

// addPoll lets the check bring the read index of a cursor's bucket.
func (s *sharedCheck) addPoll(c *bucketCursor, hasNumbers bool) {
	s.polls = append(s.polls, cursorPoll{cursor: c, hasNumbers: hasNumbers, bucket: c.bucket})
}

func (s *sharedCheck) parts() int { return len(s.buckets) + len(s.polls) }

// Withheld tells the runner how many events the answer may release.
func (s *sharedCheck) Withheld() int { return int(s.sub.withheld) }

// endPart counts the answer of one bucket, and sends the check back after the last one.
func (s *sharedCheck) endPart(env *actor.Env) {
	s.left--
	switch {
	case s.left > 0:
	case s.lookup != nil:
		s.lookup.SetReadIndex(s.polls[0].index)
		env.Tell(s.session, actor.Event{Kind: replica.LookupReply, Body: s.lookup})
	default:
		env.Tell(s.session, actor.Event{Kind: checkRequest, Body: s})
	}
}

// Step takes one event.
func (k *Checker) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case checkRequest:
		k.begin(env, ev.From, ev.Body.(*sharedCheck))
	case replica.LookupRequest:
		polls := []cursorPoll{{bucket: event.BucketID(ev.Token)}}
		k.begin(env, ev.From, &sharedCheck{lookup: ev.Body.(*replica.Lookup), seen: env.NextTick(), polls: polls})
	case replica.LookupReply:
		k.answered(env, event.BucketID(ev.From.N), ev.Body.(*replica.Lookup).Err)
	case actor.Received, actor.Tick:
		for _, r := range k.poll.Step(env, ev) {
			k.polled(env, r)
		}
	}
}

func (k *Checker) begin(env *actor.Env, from actor.ID, s *sharedCheck) {
	s.session, s.left = from, s.parts()
	for _, id := range s.buckets {
		k.add(checkPart{check: s}, id)
	}
	for i := range s.polls {
		part := checkPart{check: s, poll: &s.polls[i]}
		if b := &k.buckets[part.poll.bucket]; b.serves(s) || b.atReplica {
			b.answerPoll(env, part)
		} else {
			k.add(part, part.poll.bucket)
		}
	}
}

func (k *Checker) add(part checkPart, id event.BucketID) {
	b, s := &k.buckets[id], part.check
	if len(b.asked) > 0 && b.began > s.seen {
		b.asked = append(b.asked, part)
	} else {
		b.next = append(b.next, part)
		if len(b.asked) == 0 && len(b.next) == 1 {
			k.due = append(k.due, id)
		}
	}
}

// serves reports whether the last poll of a bucket began late enough for a check.
func (b *checkedBucket) serves(s *sharedCheck) bool { return b.last.Tick > s.seen }

// answerPoll gives a check the result of the last poll, or no read index if that poll began too early.
func (b *checkedBucket) answerPoll(env *actor.Env, part checkPart) {
	if b.serves(part.check) {
		part.poll.index = b.last
	} else {
		part.poll.index = logpoint.ReadIndex{Tick: env.NextTick()}
	}
	part.check.endPart(env)
}

// answerPolls answers the parts that need no replica, and returns the others.
func (b *checkedBucket) answerPolls(env *actor.Env, parts []checkPart) []checkPart {
	return slices.DeleteFunc(parts, func(part checkPart) bool {
		if !part.needsReplica() {
			b.answerPoll(env, part)
		}
		return !part.needsReplica()
	})
}

// polled takes the end of a bucket's poll.
func (k *Checker) polled(env *actor.Env, r idle.Result) {
	b := &k.buckets[r.Bucket]
	b.last = logpoint.ReadIndex{Point: logpoint.Point{Term: r.Term, Leader: r.Leader, Index: r.Index}, Tick: b.began}
	b.asked = b.answerPolls(env, b.asked)
	if r.IsApplied || len(b.asked) == 0 {
		k.answered(env, r.Bucket, nil)
		return
	}
	// The replica may take its whole timeout, and the lookup that follows a poll would then take as long again.
	b.next = b.answerPolls(env, b.next)
	b.atReplica = true
	l := &replica.Lookup{Selection: event.Selection{Kind: replica.ReadIndex}}
	l.SetReadIndex(b.last)
	env.Tell(replica.ID(r.Bucket), actor.Event{Kind: replica.LookupRequest, Body: l})
}

func (k *Checker) answered(env *actor.Env, id event.BucketID, err error) {
	b := &k.buckets[id]
	for _, part := range b.asked {
		s := part.check
		if err != nil {
			s.failed, s.err = append(s.failed, id), err
		}
		s.endPart(env)
	}
	clear(b.asked)
	b.asked = b.asked[:0]
	b.atReplica = false
	if len(b.next) > 0 {
		k.due = append(k.due, id)
	}
}

// Flush asks the buckets for which checks wait. Among more nodes than replicas, it lets the last polls end first.
// Otherwise each answer would cause new questions for its own few buckets, to all nodes that have those.
func (k *Checker) Flush(env *actor.Env) {
	if len(k.due) == 0 || k.pollsRemote && k.poll.IsWaiting() {
		return
	}
	began := env.NextTick()
	k.pollsRemote = false
	for _, id := range k.due {
		b := &k.buckets[id]
		b.asked, b.next = b.next, b.asked
		b.began = began
		switch {
		case k.poll.Add(env, id, began):
		case !slices.ContainsFunc(b.asked, checkPart.needsReplica) && k.poll.AddRemote(env, id, k.maps.Get()):
			k.pollsRemote = true
		default:
			k.polled(env, idle.Result{Bucket: id})
		}
	}
	k.poll.Send(env)
	k.due = k.due[:0]
}
