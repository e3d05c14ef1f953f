package commands

import (
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Store is what commands need of a node. It belongs to one session and is called only from the
// session's Step. Calls return at once. The answer arrives later as an event, from which
// Deliver finds the request.
type Store interface {
	// Append starts an append. It fills in the ids and timestamps that are missing. The caller
	// must not touch a before Deliver returns it.
	Append(env *actor.Env, a *event.Append)
	// Query starts a query. q.Sink is only called during Deliver, at the latest by the call
	// that returns q.
	Query(env *actor.Env, q *event.Query)
	// Deliver handles an event that is not the session's own. It returns the request that the
	// event has completed, if any; at most one result is not nil.
	Deliver(env *actor.Env, ev *actor.Event) (*event.Append, *event.Query)
	// Resume continues a subscription that a query has opened: at first, and whenever its sink
	// has room again. The sink is called during Resume and Deliver.
	Resume(env *actor.Env, f *event.Subscription)
	// Unsubscribe ends a subscription. Its sink is not called any more.
	Unsubscribe(env *actor.Env, f *event.Subscription)
	// CancelWaits completes all reads that wait for events, without any. With forGood, later ones
	// don't wait.
	CancelWaits(env *actor.Env, forGood bool)
	// Idle frees memory that is only kept for reuse.
	Idle()
	// Bucket returns the bucket of a partition. Requests to one bucket are handled in order.
	Bucket(p event.PartitionID) event.BucketID
	// Info returns what HELLO and INFO show.
	Info() Info
}

// Info describes a node.
type Info struct {
	Version    string
	PeerID     string // stable across restarts
	Partitions int
	Buckets    int
	Cluster    uint32 // as positions name it
	Mode       string // "standalone" or "cluster"
	// Sections are added to those of the session, in order.
	Sections []InfoSection
}

// InfoSection is one section of INFO.
type InfoSection struct {
	Name   string // "persistence"
	Fields [][2]string
}
