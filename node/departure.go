package node

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/router"
	"sierradb/node/replica"
)

// departure is the actor that prepares an orderly stop. It has the progress of groups stored, so that nothing comes
// again that consumers have acknowledged. If that is asked for, it then lets other nodes lead the buckets.
type departure struct {
	node   *Node
	router *router.Router
	stops  []*stop
	timed  bool // the timer is set
}

// stop is one request to a departure.
type stop struct {
	handOver bool
	done     func()

	query    *event.Query  // that has no answer yet; nil if there is none
	saved    bool          // the progress of groups is stored, or the time for that is over
	deadline actor.Instant // of the present stage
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
		s := ev.Body.(*stop)
		s.deadline, d.stops = env.Now+handOverMax, append(d.stops, s)
		d.ask(env, s, &event.Query{
			Selection: event.Selection{Kind: event.UseGroup}, Group: &event.GroupRequest{Op: event.SaveGroups},
		})
	case actor.Tick:
		d.timed = false
		for _, s := range slices.Clone(d.stops) {
			if env.Now >= s.deadline {
				d.endStage(env, s)
			} else if s.query == nil {
				d.ask(env, s, &event.Query{Selection: event.Selection{Kind: event.SurveyBuckets}})
			}
		}
	default:
		_, q := d.router.Deliver(env, ev)
		if i := slices.IndexFunc(d.stops, func(s *stop) bool { return q != nil && s.query == q }); i >= 0 {
			d.answered(env, d.stops[i])
		}
	}
}

// Flush implements [actor.Actor].
func (d *departure) Flush(env *actor.Env) {
	if len(d.stops) > 0 && !d.timed {
		d.timed = true
		env.After(handOverPause, 0)
	}
}

func (d *departure) ask(env *actor.Env, s *stop, q *event.Query) {
	s.query = q
	d.router.Query(env, q)
}

// answered takes the answer to the query of a stop. The answer about groups names no bucket.
func (d *departure) answered(env *actor.Env, s *stop) {
	leads := slices.ContainsFunc(s.query.Buckets, func(b event.BucketState) bool {
		return b.Leader == d.node.o.Node && len(b.Members) > 1
	})
	s.query = nil
	if leads {
		env.Hooks.Sometimes("node: stop waits for other leaders")
	} else {
		d.endStage(env, s)
	}
}

// endStage begins the hand-over after the groups are stored, or ends the request.
func (d *departure) endStage(env *actor.Env, s *stop) {
	if s.saved || !s.handOver {
		d.stops = slices.DeleteFunc(d.stops, func(o *stop) bool { return o == s })
		s.done()
		return
	}
	s.saved = true
	s.query = nil
	s.deadline = env.Now + handOverMax
	for b := range d.node.o.Buckets {
		env.Tell(replica.ID(event.BucketID(b)), actor.Event{Kind: replica.HandOver})
	}
	env.Tell(event.Reporter, actor.Event{Kind: replica.HandOver})
}
