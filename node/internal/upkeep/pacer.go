package upkeep

import (
	"slices"

	"sierradb/core/actor"
)

// The ids of a node's pacers.
var (
	CompactionPacerID = actor.ID{Role: actor.Pacer}
	TransferPacerID   = actor.ID{Role: actor.Pacer, N: 1}
	ScrubPacerID      = actor.ID{Role: actor.Pacer, N: 2}
	// RewritePacerID limits only how many buckets rewrite a file at a time. Their steps take the turns of compactions.
	RewritePacerID = actor.ID{Role: actor.Pacer, N: 3}
)

const (
	// turnRequest asks a pacer for a turn: the permission to do one step of work. Token is the bytes of the step, or 0 if
	// turnTaken will report them afterwards.
	turnRequest actor.Kind = iota + 89
	// turnsEnded says that the sender needs no further turn.
	turnsEnded
	// turnTaken reports the bytes of a finished step in Token, if they were not known beforehand.
	turnTaken actor.Kind = 93
	// rateWanted says in Token how many bytes a second the sender's bucket needs from now on.
	rateWanted actor.Kind = 94

	// turnReply answers a turnRequest: Token is the time until the step may begin, and Body is that of the request. The
	// two can share a number, because only pacers get requests and only workers get replies.
	turnReply = turnRequest
)

// creditMax is how much of the time before a turnTaken counts towards the pause for that step. It bounds the burst
// after an idle period.
const creditMax = 100 * actor.Millisecond

// A Pacer is a rate limiter that the buckets of a node share, for compactions, transfers or the scrub. It spaces the
// beginnings of steps by their bytes (the leaky bucket algorithm), so the time that a step takes is a part of the
// pause.
type Pacer struct {
	Rate int64 // bytes a second, unless the buckets together want more
	Most int   // how many buckets get turns at a time, each until its turnsEnded; 0: all

	next    actor.Instant // when the next step may begin
	running []actor.ID
	waiting []actor.Event
	wants   map[uint32]int64 // the last rateWanted of each bucket
	wanted  int64            // their sum
}

// Step implements [actor.Actor].
func (p *Pacer) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case turnRequest:
		p.waiting = append(p.waiting, *ev)
	case turnTaken:
		p.next = max(p.next, env.Now-creditMax) + p.timeFor(ev.Token)
	case rateWanted:
		if p.wants == nil {
			p.wants = make(map[uint32]int64)
		}
		p.wanted += int64(ev.Token) - p.wants[ev.From.N]
		p.wants[ev.From.N] = int64(ev.Token)
	case turnsEnded:
		p.running = slices.DeleteFunc(p.running, func(id actor.ID) bool { return id == ev.From })
		p.waiting = slices.DeleteFunc(p.waiting, func(q actor.Event) bool { return q.From == ev.From })
	}
	p.waiting = slices.DeleteFunc(p.waiting, func(q actor.Event) bool { return p.grant(env, &q) })
}

// grant answers a request with the time of its turn. It returns false, and the request waits, if Most other buckets are
// running.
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
	return actor.Instant(bytes) * actor.Second / actor.Instant(max(p.Rate, p.wanted))
}

// Flush implements [actor.Actor].
func (*Pacer) Flush(*actor.Env) {}
