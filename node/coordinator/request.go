package coordinator

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// Request carries one ask from a session to the coordinator, which fills in Answer and sends the same value back.
type Request struct {
	Owner  any // for the session, untouched by the coordinator; nil: the session wants no answer
	Bucket int // for the session, too
	wire.GroupAsk
	Answer wire.GroupAnswer

	session   actor.ID // the session that has asked, if that session is on this node
	inbound   *inbound // otherwise the channel on which the ask has arrived
	number    uint64   // of the ask in its channel
	arrivedAt actor.Instant
	// sentAt is when the ask was last sent to another node, or began to change a group. While sentAt is 0, the ask has
	// certainly had no effect.
	sentAt   actor.Instant
	survey   uint64      // the number of the table's survey that the ask waits for; 0: none
	commits  *commitWait // what an OpState waits for instead
	answered bool
}

const (
	// leaderlessMax is how long asks wait while no leader is known. Appends wait just as long.
	leaderlessMax = 3 * replica.RoundTripMax
	// extendMax is how long an ask to extend leases waits. The consumer must not be held up longer, or its leases in
	// other buckets would end.
	extendMax = 2 * replica.RoundTripMax
	// WatchMax is the longest time that a watch lasts. The limit ensures that no watch outlasts the loss of its node.
	WatchMax = 2 * actor.Second
)

// markSent notes that the ask may have an effect from now on.
func (r *Request) markSent(now actor.Instant) { r.sentAt = max(now, 1) }

// enqueue takes an ask of a session on this node. The next Flush routes the ask.
func (c *Coordinator) enqueue(env *actor.Env, from actor.ID, req *Request) {
	req.session = from
	req.arrivedAt = env.Now
	req.Holder = c.nonce + uint64(from.N)
	c.unrouted = append(c.unrouted, req)
}

// answer sends a request back to the session or the coordinator that has asked. An error replaces the request's Answer.
func (c *Coordinator) answer(env *actor.Env, req *Request, err error) {
	req.answered = true
	if err != nil {
		req.Answer = wire.GroupAnswer{Err: err}
	}
	if req.inbound != nil {
		req.inbound.addAnswer(req)
	} else if req.Owner != nil {
		env.Tell(req.session, actor.Event{Kind: AskReply, Body: req})
	}
}

// answerMatching answers the requests of a list that match, and returns the other requests.
func (c *Coordinator) answerMatching(env *actor.Env, list []*Request, match func(*Request) bool) []*Request {
	return slices.DeleteFunc(list, func(req *Request) bool {
		matches := match(req)
		if matches {
			c.answer(env, req, nil)
		}
		return matches
	})
}

// timeoutOf returns how long an ask may wait for its answer.
func (c *Coordinator) timeoutOf(op wire.GroupOp) actor.Instant {
	switch op {
	case wire.OpWatch:
		return c.opts.Timeout + WatchMax
	case wire.OpExtend:
		return min(c.opts.Timeout, extendMax)
	}
	return c.opts.Timeout
}

// refuseIfOverdue refuses a request that has waited too long, and reports whether the request was refused.
func (c *Coordinator) refuseIfOverdue(env *actor.Env, req *Request) bool {
	if env.Now-req.arrivedAt < c.timeoutOf(req.Op) {
		return false
	}
	c.refuse(env, req, fmt.Errorf("bucket %d: %w: its leader did not answer in time", c.opts.Bucket, event.ErrUnavailable))
	return true
}

// refuseOverdue refuses the requests of a list that have waited too long, and returns the other requests.
func (c *Coordinator) refuseOverdue(env *actor.Env, list []*Request) []*Request {
	return slices.DeleteFunc(list, func(req *Request) bool { return c.refuseIfOverdue(env, req) })
}

// changingOps are the operations that change a group. Their caller must not take a missing answer for a refusal.
var changingOps = []wire.GroupOp{
	wire.OpAck, wire.OpFail, wire.OpReplay, wire.OpReturn, wire.OpExtend, wire.OpRevive, wire.OpDiscard, wire.OpRetry,
	wire.OpPostpone,
}

// refuse answers a request that no leader has answered. If the request may have changed a group, the error says that
// the outcome is unknown.
func (c *Coordinator) refuse(env *actor.Env, req *Request, why error) {
	if req.sentAt != 0 && slices.Contains(changingOps, req.Op) {
		why = fmt.Errorf("bucket %d: %w: its leader did not confirm it", c.opts.Bucket, event.ErrTimeout)
	}
	c.answer(env, req, why)
}
