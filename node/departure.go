package node

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/internal/await"
	"sierradb/node/internal/router"
	"sierradb/node/replica"
)

// departure is the actor that prepares an orderly stop. It has the progress of groups stored, so that nothing comes
// again that consumers have acknowledged. If that is asked for, it then lets other nodes lead the buckets.
type departure struct {
	node    *Node
	router  *router.Router
	waiting []*await.Task // one for each request; each gets all ticks and answers
	timed   bool          // the timer is set
}

// stop is one request to a departure.
type stop struct {
	handOver bool
	done     func()
}

var departureID = actor.ID{Role: actor.Caller, N: 1}

const (
	// handOverMax is how long a node waits for the progress of groups to be stored, and then for others to lead. Each
	// takes milliseconds, unless the others stop as well.
	handOverMax = actor.Second
	// handOverPause is how often it asks who leads.
	handOverPause = 10 * actor.Millisecond
)

// PrepareStop has the progress of groups stored. With handOver, a node that may have peers then lets them lead its
// buckets. An actor calls done when that has happened, or after a second for each of the two.
func (n *Node) PrepareStop(handOver bool, done func()) {
	handOver = handOver && (n.nodes() > 1 || n.maps.Get() != nil)
	n.host.Post(departureID, actor.Event{Kind: callRequest, Body: &stop{handOver: handOver, done: done}})
}

// Step implements [actor.Actor].
func (d *departure) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case actor.Start:
	case callRequest:
		await.Go(env, func(k *await.Task) { d.prepare(k, ev.Body.(*stop)) })
	case actor.Tick:
		d.timed = false
		d.resumeAll(env, nil)
	default:
		if _, q := d.router.Deliver(env, ev); q != nil {
			d.resumeAll(env, q)
		}
	}
}

// Flush implements [actor.Actor].
func (d *departure) Flush(env *actor.Env) {
	if len(d.waiting) > 0 && !d.timed {
		d.timed = true
		env.After(handOverPause, 0)
	}
}

func (d *departure) prepare(k *await.Task, s *stop) {
	save := &event.Query{Selection: event.Selection{Kind: event.UseGroup}}
	save.Group = &event.GroupRequest{Op: event.SaveGroups}
	d.router.Query(k.Env, save)
	d.wait(k, save, k.Now+handOverMax)
	if s.handOver {
		d.handOver(k)
	}
	s.done()
}

func (d *departure) handOver(k *await.Task) {
	for b := range d.node.o.Buckets {
		k.Tell(replica.ID(event.BucketID(b)), actor.Event{Kind: replica.HandOver})
	}
	k.Tell(status.Reporter, actor.Event{Kind: replica.HandOver})
	leads := func(b status.BucketState) bool { return b.Leader == d.node.o.Node && len(b.Members) > 1 }
	for deadline := k.Now + handOverMax; d.wait(k, nil, deadline); {
		survey := &event.Query{Selection: event.Selection{Kind: event.SurveyBuckets}, Status: new(status.Survey)}
		d.router.Query(k.Env, survey)
		if !d.wait(k, survey, deadline) || !slices.ContainsFunc(status.SurveyOf(survey).Buckets, leads) {
			return
		}
		k.Hooks.Sometimes("node: stop waits for other leaders")
	}
}

// wait waits for the answer to a query, or for the next tick if q is nil. It returns false at the deadline.
func (d *departure) wait(k *await.Task, q *event.Query, deadline actor.Instant) bool {
	for {
		d.waiting = append(d.waiting, k)
		answer := k.Next().(*event.Query)
		if isLate := answer == nil && k.Now >= deadline; isLate || answer == q {
			return !isLate
		}
	}
}

func (d *departure) resumeAll(env *actor.Env, answer *event.Query) {
	waiting := d.waiting
	d.waiting = nil
	for _, k := range waiting {
		k.Resume(env, answer)
	}
}
