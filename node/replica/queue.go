package replica

import (
	"cmp"
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
)

// Append takes an append that the gateway has admitted. Like Step, it needs a Flush.
func (r *Replica) Append(env *actor.Env, admitted *flow.Request) {
	r.sleeper.BeginStep()
	r.sleeper.Wake(env)
	r.stepAppend(env, r.o.requestOf(admitted))
}

func (o *Options) requestOf(r *flow.Request) request {
	return request{
		from: r.From, append: r.Append, deadline: r.Deadline, ticket: r.Ticket,
		hasHeavySender: o.isHeavy(int64(r.SenderBytes)),
	}
}

// RefusesAppends says whether a new append would be refused without waiting for those before it.
func (r *Replica) RefusesAppends(now actor.Instant) bool {
	return r.halted != "" || r.isCutOff(now) || r.disk.full || r.fullEverywhere() != nil
}

// stepAppend takes an append into the queue, or refuses it at once.
func (r *Replica) stepAppend(env *actor.Env, q request) {
	if r.halted != "" {
		answerAppend(env, q, r.haltedError())
		return
	}
	if r.isCutOff(env.Now) { // whatever else is wrong here, another node may be able to serve
		r.unservedAppends.Fail(env.Now, env.Now)
		answerAppend(env, q, cmp.Or(r.fullEverywhere(), LeaderlessError(r.o.Bucket)))
		return
	}
	r.enqueue(env, q)
}

// enqueue takes an append into the queue, unless the queue has no room for it.
func (r *Replica) enqueue(env *actor.Env, q request) {
	size := flow.SizeOf(q.append)
	if !r.room.takes(&r.o, r.queuedBytes, size, q.hasHeavySender) {
		env.Hooks.Sometimes("replica: busy")
		busy := fmt.Errorf("bucket %d: %w: %d bytes are waiting for the disk, of %d (bucket.queue_bytes, limits.memory), "+
			"%s: try again later", r.o.Bucket, event.ErrBusy, r.queuedBytes, r.o.queueMax(), flow.NothingStored)
		r.replyAppend(env, q, cmp.Or(r.fullEverywhere(), busy))
		return
	}
	r.arrivals++
	q.size, q.arrival = size, r.arrivals
	r.queuedBytes += size
	r.queue = append(r.queue, q)
}

// answerAppend sends an append back to its session; err is nil if it is committed.
func answerAppend(env *actor.Env, q request, err error) {
	a := q.append
	a.Err = err
	q.ticket.Answer(env.Now, a)
	env.Tell(q.from, actor.Event{Kind: event.AppendReply, Token: a.Token, Body: a})
}

// replyAppend answers an append and takes it out of queuedBytes. The answer goes to the session, or to the node that
// forwarded the append.
func (r *Replica) replyAppend(env *actor.Env, q request, err error) {
	r.queuedBytes -= q.size
	if q.origin != nil {
		q.append.Err = err
		r.answerForwarded(env, q)
		return
	}
	r.unservedAppends.noteAppend(&r.o, q, err, env.Now)
	answerAppend(env, q, err)
}

// leaderlessMax is how long requests wait while this replica knows no leader: longer than an election takes on a slow
// network, and shorter than clients wait, so that they can still try another node.
const leaderlessMax = 3 * RoundTripMax

// isCutOff says whether this replica has known no leader for so long that requests are better off at another node.
// A replica that is alone only waits for its own disk or process, and no other node could do better.
func (r *Replica) isCutOff(now actor.Instant) bool {
	return r.leader == 0 && !r.isLeader && !r.group.alone() && now-r.leadership.GoneAt() >= leaderlessMax
}

// expireRequests refuses the requests whose deadline has passed. It does not wait for the deadline if the replica is
// cut off and no leader has seen the request, or if too many disks are full to store a queued append.
func (r *Replica) expireRequests(env *actor.Env) {
	cutOff := r.isCutOff(env.Now)
	nowhere := r.fullEverywhere()
	r.filterRequests(func(in list, q *request) bool {
		switch {
		case in == inQueue && nowhere != nil: // not even the first entry of a new leader can be stored
			r.refuse(env, *q, nowhere)
		case in == inQueue && cutOff:
			env.Hooks.Sometimes("replica: append sent to another node")
			r.refuse(env, *q, LeaderlessError(r.o.Bucket))
		case in == inPendingReads && cutOff:
			r.refuse(env, *q, LeaderlessError(r.o.Bucket))
		case env.Now < q.deadline || q.append == nil && q.lookup == nil:
			return false
		default:
			r.giveUp(env, in, *q)
		}
		return true
	})
}

// giveUp answers a request that waited too long in a list. An append that was proposed or forwarded has an unknown
// outcome, and gets ErrTimeout. Any other request has certainly had no effect, and gets ErrUnavailable.
func (r *Replica) giveUp(env *actor.Env, in list, q request) {
	why, reason := event.ErrUnavailable, flow.NotConfirmedInTime
	switch {
	case in == inQueue:
		reason = flow.NotTakenInTime
	case in == inForwarded:
		env.Hooks.Sometimes("replica: forwarded append timed out")
		why = event.ErrTimeout
		if r.leadership.IsSlow() {
			reason = "the disk of this node is too slow to show what became of the append: go on at another node"
		}
	case in == inWaiters:
		env.Hooks.Sometimes("replica: append timed out")
		q.size = 0 // the waiter stays counted: Raft and the disk still hold the append
		why, reason = event.ErrTimeout, "the append was not confirmed in time: "+flow.CausesOfDelay
	case q.append != nil:
		reason = "the append was not done, and the leader did not confirm why"
	}
	r.refuse(env, q, fmt.Errorf("bucket %d: %w: %s", r.o.Bucket, why, reason))
}

// refuse answers a request with an error.
func (r *Replica) refuse(env *actor.Env, q request, why error) {
	if q.append != nil {
		r.replyAppend(env, q, why)
		return
	}
	r.unservedReads.Fail(q.deadline-r.o.Timeout, env.Now)
	q.lookup.Err = why
	env.Tell(q.from, actor.Event{Kind: LookupReply, Body: q.lookup})
}

// LeaderlessError is the answer to a request that was not sent anywhere, because no leader is known.
func LeaderlessError(b event.BucketID) error {
	return fmt.Errorf("bucket %d: %w on this node, which knows no leader: nothing was done, go on at another one",
		b, event.ErrUnavailable)
}
