package replica

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// Awaited stands in for the replica of a bucket whose log is being mended, and refuses all requests. Once the
// replica has arrived, it gets everything.
type Awaited struct {
	Bucket event.BucketID
	// Partitions is how many partitions the bucket has.
	Partitions int
	Replica    *Replica // nil until it has arrived
	gone       error    // why it never will
	since      actor.Instant
}

// Step takes one event.
func (a *Awaited) Step(env *actor.Env, ev *actor.Event) {
	if a.Replica != nil {
		a.Replica.Step(env, ev)
		return
	}
	switch ev.Kind {
	case actor.Start:
		a.since = env.Now
	case Arrived:
		if a.gone = ev.Err; ev.Err == nil {
			a.Replica = ev.Body.(*Replica)
			a.Replica.Step(env, &actor.Event{Kind: actor.Start})
		}
	case event.AppendRequest:
		q := ev.Body.(*event.Append)
		q.Err = a.refusal()
		env.Tell(ev.From, actor.Event{Kind: event.AppendReply, Token: q.Token, Body: q})
	case LookupRequest:
		l := ev.Body.(*Lookup)
		l.Err = a.refusal()
		env.Tell(ev.From, actor.Event{Kind: LookupReply, Body: l})
	case SurveyRequest:
		s := ev.Body.(*Survey)
		s.State = event.BucketState{
			Bucket: a.Bucket, Damaged: a.Partitions, Err: a.refusal(),
			Leadership: event.Leadership{Leader: -1, For: env.Now - a.since},
		}
		env.Tell(ev.From, actor.Event{Kind: SurveyReply, Body: s})
	}
}

// Flush ends a batch of events.
func (a *Awaited) Flush(env *actor.Env) {
	if a.Replica != nil {
		a.Replica.Flush(env)
	}
}

func (a *Awaited) refusal() error {
	if a.gone != nil {
		return a.gone
	}
	return fmt.Errorf("bucket %d: %w on this node, go on at another one: it is damaged, and being mended",
		a.Bucket, event.ErrUnavailable)
}
