package replica

import "sierradb/core/actor"

// PacerID is the id of a node's [Pacer].
var PacerID = actor.ID{Role: actor.Pacer}

// turnRequest asks the pacer when a step of Token bytes may begin. It returns with the time until then as its Token.
const turnRequest actor.Kind = 89

// A Pacer divides one rate among the buckets of a node that compact segments. It counts from the beginning of one step
// to that of the next, so the work itself is a part of the pause.
type Pacer struct {
	Rate int64 // bytes a second

	next actor.Instant // when the next step may begin
}

// Step implements [actor.Actor].
func (p *Pacer) Step(env *actor.Env, ev *actor.Event) {
	if ev.Kind != turnRequest {
		return
	}
	turn := max(p.next, env.Now)
	p.next = turn + actor.Instant(ev.Token)*actor.Second/actor.Instant(p.Rate)
	env.Tell(ev.From, actor.Event{Kind: turnRequest, Token: uint64(turn - env.Now)})
}

// Flush implements [actor.Actor].
func (*Pacer) Flush(*actor.Env) {}
