package replica

import (
	"slices"

	"sierradb/core/actor"
)

// The ids of a node's pacers.
var (
	CompactionPacerID = actor.ID{Role: actor.Pacer}
	TransferPacerID   = actor.ID{Role: actor.Pacer, N: 1}
)

const (
	// turnRequest asks a pacer when a step of Token bytes may begin. It returns with the time until then as its Token,
	// and with the same Body.
	turnRequest actor.Kind = iota + 89
	// turnsEnded says that the sender needs no further turn.
	turnsEnded
	// turnTaken says that a step which could not know its bytes beforehand has taken Token of them.
	turnTaken actor.Kind = 93

	// turnReply answers a turnRequest: Token is the time until the step may begin, and Body is that of the request. The
	// two can share a number, because only pacers get requests and only indexers get replies.
	turnReply = turnRequest
)

// creditMax is how long before its end a step of unknown size may count as begun.
const creditMax = 100 * actor.Millisecond

// A Pacer divides one rate among the buckets of a node. It counts from the beginning of one step to that of the next,
// so the work itself is a part of the pause.
type Pacer struct {
	Rate int64 // bytes a second
	Most int   // only so many buckets get turns, each until it needs no more; 0: all do

	next    actor.Instant // when the next step may begin
	running []actor.ID
	waiting []actor.Event
}

// Step implements [actor.Actor].
func (p *Pacer) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case turnRequest:
		p.waiting = append(p.waiting, *ev)
	case turnTaken:
		p.next = max(p.next, env.Now-creditMax) + p.timeFor(ev.Token)
	case turnsEnded:
		p.running = slices.DeleteFunc(p.running, func(id actor.ID) bool { return id == ev.From })
		p.waiting = slices.DeleteFunc(p.waiting, func(q actor.Event) bool { return q.From == ev.From })
	}
	p.waiting = slices.DeleteFunc(p.waiting, func(q actor.Event) bool { return p.grant(env, &q) })
}

// grant answers a request, unless too many others are running.
func (p *Pacer) grant(env *actor.Env, q *actor.Event) bool {
	if p.Most > 0 && !slices.Contains(p.running, q.From) {
		if len(p.running) == p.Most {
			return false
		}
		p.running = append(p.running, q.From)
	}
	turn := max(p.next, env.Now)
	if q.Token > 0 {
		p.next = turn + p.timeFor(q.Token)
	}
	env.Tell(q.From, actor.Event{Kind: turnReply, Token: uint64(turn - env.Now), Body: q.Body})
	return true
}

func (p *Pacer) timeFor(bytes uint64) actor.Instant {
	return actor.Instant(bytes) * actor.Second / actor.Instant(p.Rate)
}

// Flush implements [actor.Actor].
func (*Pacer) Flush(*actor.Env) {}
