package upkeep

import "sierradb/core/actor"

// A bucket needs a permit of its node to rewrite a segment or an index file. The log chooses the file only when the
// permit is there. So a bucket that waits holds no memory and no reserve, and goes on with repairs and its other work.
// A planner holds the permit only while its worker has work, so a replica that sleeps or halts keeps nobody waiting.

// rewritesMax is how many permits a node has. Each rewrite takes memory, space for its copy and a thread, and one
// deletion can cause a rewrite in each of hundreds of buckets.
const rewritesMax = 4

// NewRewritePacer returns the actor for [RewritePacerID].
func NewRewritePacer(hooks actor.Hooks) *Pacer {
	if hooks.BuggifyFor("compaction/one-rewrite", 1) {
		return &Pacer{Most: 1}
	}
	return &Pacer{Most: rewritesMax}
}

// permit is the state of a bucket's permit. It is also the Body of the events that tell of a new state. These pass
// through the worker, which returns the permit of a discarded replica.
type permit uint8

const (
	permitNone permit = iota
	permitNeeded
	permitRequested
	permitGranted
	permitUsed
)

// mayRewrite answers the log, which has found a file to rewrite.
func (p *Planner) mayRewrite() bool {
	switch p.permit {
	case permitNone:
		p.permit = permitNeeded
	case permitGranted:
		p.permit = permitUsed
	}
	return p.permit == permitUsed
}

func (p *Planner) announcePermit(env *actor.Env, state permit) {
	p.permit = state
	env.Tell(WorkerID(p.o.Bucket), actor.Event{Kind: PermitChanged, Body: state})
}

func (p *Planner) stepGranted(env *actor.Env) {
	if p.permit == permitRequested { // else it was meant for an earlier replica of the bucket
		p.permit = permitGranted
		p.o.Activity.note(p.o.Bucket, env.Now)
		p.useOrReturnPermit(env, nil)
	}
}

// useOrReturnPermit is called when the permit has come, and with the result of each work.
func (p *Planner) useOrReturnPermit(env *actor.Env, failed error) {
	if p.permit == permitGranted && failed == nil && !p.replica.IsHalted() {
		p.StartUnpacking(env)
		p.lookForWork(env)
	}
	if p.permit >= permitGranted && !p.isWorking {
		p.announcePermit(env, permitNone)
	}
}

// passPermit passes a new state of the permit from the planner to the pacer, or back.
func (w *Worker) passPermit(env *actor.Env, state permit) {
	switch {
	case w.stopped:
	case state == permitRequested:
		env.Tell(RewritePacerID, actor.Event{Kind: turnRequest, Body: permitGranted})
	case state == permitGranted:
		env.Tell(replicaID(w.Bucket), actor.Event{Kind: PermitChanged, Body: state})
	default:
		env.Tell(RewritePacerID, actor.Event{Kind: turnsEnded})
	}
}
