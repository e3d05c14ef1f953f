// Package router connects a session with the buckets of its node.
//
// A [Router] is the [commands.Store] of one session. It sends each request to the actor that serves the bucket, splits
// requests that span buckets and merges their answers, and reads the events that replicas have located. Scans, pages,
// subscriptions, deletions and the requests of consumer groups keep their state here while they are in progress.
//
// A Router is not an actor: it runs inside the Step of the actor that owns it, and is deterministic in the same way.
package router

import (
	"errors"
	"fmt"

	"github.com/google/uuid"

	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/node/coordinator"
	"sierradb/node/feed"
	"sierradb/node/planner"
	"sierradb/node/replica"
)

// Options are what a router knows of its node. All routers of a node share them, so the functions may be called from
// any goroutine.
type Options struct {
	Buckets     int
	Partitions  int
	HasBudget   bool          // the node has a memory budget
	FetchedFree int           // bytes of other nodes' frames that a session may keep without an allowance
	Info        commands.Info // for HELLO and INFO
	Readers     *Readers      // lends the buffers through which subscriptions read the logs

	// Cluster returns the id of the cluster, which every position names.
	Cluster func() uuid.UUID
	// HasSpares reports whether other nodes have replicas from which corrupt data can be repaired.
	HasSpares func() bool
	// OldestNode returns the node of the cluster with the oldest release.
	OldestNode func(peers actor.Versions) replica.OldestNode
}

// Router is the [commands.Store] of one session. It is not safe for concurrent use.
type Router struct {
	o            *Options
	cursor       segment.Cursor // reads events from segments
	spareQueries []*activeQuery
	awaited      []awaited // for queries of kind event.Forget

	fetched int             // bytes of frames that other nodes have sent for subscriptions, and that are not delivered
	holding []*subscription // those that have some
	allowed *frameAllowance // nil while the session has none

	subscribed int32 // bytes of subscriptions that the memory budget does not know of

	pages         []*subscription // those that may wait for an event
	reached       reached
	passing       []*subscription // those that have passed over events since tellAt was set
	tellAt        actor.Instant   // when they are told, 0: there are none
	stalled       []*bucketCursor // of subscriptions that wait for their buckets to be available
	retryAt       actor.Instant   // when these are subscribed to again, 0: there are none
	timerAt       actor.Instant   // when the timer for all those fires, 0: it is not set
	endingPage    bool            // the event that ends one of them is on its way
	waitsCanceled bool            // no query waits for events any more

	groups *groupUse // nil until the session uses one
}

var _ commands.Store = (*Router)(nil)

// New returns a router. The options must not change afterwards.
func New(o *Options) *Router { return &Router{o: o} }

// Bucket is the bucket of a partition.
func (r *Router) Bucket(p event.PartitionID) event.BucketID {
	return route.BucketOf(p, r.o.Buckets)
}

// Idle frees what is kept for reuse.
func (r *Router) Idle() {
	r.cursor = segment.Cursor{BeforeLarge: r.cursor.BeforeLarge}
	r.spareQueries, r.reached = nil, reached{}
}

// Info tells what HELLO and INFO show.
func (r *Router) Info() commands.Info { return r.o.Info }

// Append sends a transaction to the replica of its bucket. What the client left open
// is filled in here, once: the replica may evaluate the transaction more than once.
func (r *Router) Append(env *actor.Env, a *event.Append) {
	r.appendTo(env, a, r.Bucket(a.Transaction.Partition))
}

func (r *Router) appendTo(env *actor.Env, a *event.Append, b event.BucketID) {
	t := &a.Transaction
	// Ticks that are taken on arrival keep a pipeline in order. But a node that has heard no other may be far behind.
	t.Tick = 0
	if len(env.Peers) <= 1 || env.Clock != nil && env.Clock.HasHeard() {
		t.Tick = env.NextTick()
	}
	wall := min(max(env.Wall, 0), event.TimestampMax)
	for i := range t.Events {
		ev := &t.Events[i]
		if !ev.GivenID {
			ev.ID = event.NewID(env.Rand, wall, t.Key)
		}
		if !ev.GivenTime {
			ev.Timestamp = wall
		}
	}
	if len(t.Events) == 1 {
		t.ID = t.Events[0].ID
	} else {
		t.ID = event.NewTransactionID(env.Rand)
	}
	env.Tell(replica.ID(b), actor.Event{Kind: event.AppendRequest, Token: a.Token, Body: a})
}

// Query starts a query.
func (r *Router) Query(env *actor.Env, q *event.Query) {
	r.cursor.BeforeLarge = env.BeforeLarge
	switch q.Kind {
	case event.Subscribe:
		r.subscribe(env, q)
	case event.SurveyBuckets, event.SurveyCluster, event.AcceptLoss:
		r.startSurvey(env, q)
	case event.ListClients, event.KillClients:
		env.Tell(event.Reporter, actor.Event{Kind: ClientsRequest, Body: q})
	case event.ChangeCluster:
		env.Tell(event.Planner, actor.Event{Kind: planner.ChangeRequest, Body: q})
	case event.Delete:
		r.startDeletion(env, q)
	case event.UseGroup:
		r.startGroup(env, q)
	case event.PullEvents:
		r.startPage(env, q)
	default:
		if (q.Wait || q.Filter != nil) && !q.Reverse {
			r.startPage(env, q)
			return
		}
		r.startQuery(env, q)
	}
}

// A lookupOwner is what a lookup is for. lookedUp takes the answer; it returns the
// query that is done by it, if there is one.
type lookupOwner interface {
	lookedUp(r *Router, env *actor.Env, l *replica.Lookup) *event.Query
}

// sendLookup asks the replica of a bucket where events are.
func (r *Router) sendLookup(env *actor.Env, l *replica.Lookup, b event.BucketID) {
	env.Tell(replica.ID(b), actor.Event{Kind: replica.LookupRequest, Body: l})
}

// Deliver takes an answer of a replica, or the end of the router's timer.
func (r *Router) Deliver(env *actor.Env, ev *actor.Event) (*event.Append, *event.Query) {
	if ev.Kind == event.AppendReply {
		a := ev.Body.(*event.Append)
		a.Err = r.orElsewhere(a.Err)
		return r.continueDeletion(env, a, nil)
	}
	q := r.deliver(env, ev)
	if q != nil && q.Group != nil && q.Kind == event.PullEvents {
		r.beginningFound(env, q)
		return nil, nil
	}
	if q != nil {
		q.Err = r.orElsewhere(q.Err)
	}
	return r.continueDeletion(env, nil, q)
}

// deliver returns the query that is done, if there is one.
func (r *Router) deliver(env *actor.Env, ev *actor.Event) *event.Query {
	switch ev.Kind {
	case replica.LookupReply:
		l := ev.Body.(*replica.Lookup)
		return l.Owner.(lookupOwner).lookedUp(r, env, l)
	case replica.SurveyReply:
		answer := ev.Body.(*replica.Survey)
		return answer.Owner.(*survey).surveyed(&answer.State)
	case MemoryRequest:
		answer := ev.Body.(*MemorySurvey)
		answer.owner.query.Memory = answer.Memory
		return answer.owner.surveyed(nil)
	case ClusterReply:
		answer := ev.Body.(*ClusterSurvey)
		answer.owner.cluster = answer.Cluster
		return answer.owner.surveyed(nil)
	case ClientsReply, planner.ChangeReply:
		return ev.Body.(*event.Query)
	case feed.FetchReply:
		f := ev.Body.(*feed.Fetch)
		return f.Owner.(*bucketCursor).fetched(r, env, f)
	case checkRequest:
		return r.checked(env, ev.Body.(*sharedCheck))
	case coordinator.AskReply, coordinator.CatalogReply, groupDone:
		return r.deliverToGroup(env, ev)
	case AdmitReply:
		return r.admitted(env, ev.Body.(*subscription), ev.Err)
	case AllowanceRequest:
		r.allowanceGranted(env)
	case waitOver:
		return r.endWait(env, ev.Body.(*subscription))
	case actor.Tick:
		r.timerFired(env)
	default:
		panic(fmt.Sprintf("router: a session got an event of unknown kind %d", ev.Kind))
	}
	return nil
}

// orElsewhere makes an error of a cluster's node about corruption one that clients try again after: the others have
// what is corrupt here, and this node gets it from them. A bucket that is served although events are lost has found
// them nowhere.
func (r *Router) orElsewhere(err error) error {
	lost := (*event.LostError)(nil)
	if !errors.Is(err, event.ErrCorrupt) || errors.As(err, &lost) || !r.o.HasSpares() {
		return err
	}
	return fmt.Errorf("%w on this node, which gets what is damaged from the others: try again: %v",
		event.ErrUnavailable, err)
}
