package session

import (
	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
	"sierradb/internal/base/load"
)

// Store is what commands need of a node. It belongs to one session and is called only from the
// session's Step. Calls return at once. The answer arrives later as an event, from which
// Deliver finds the request.
type Store interface {
	// AppendWith starts an append, with a note for flow control. It fills in the ids and timestamps that are missing. The
	// caller must not touch a before Deliver returns it.
	AppendWith(env *actor.Env, a *event.Append, n flow.Note)
	// Scale returns the scale by which the gateways measure the work of an append.
	Scale() flow.Scale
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
	Info() commands.Info
	// Format returns the format of the store, which ECLUSTER UPGRADE may raise at any time.
	Format() event.StoreFormat
	// Usage returns the fields of INFO that change, which follow those of Info.
	Usage() []commands.InfoSection
	// Meter returns the meter of the session.
	Meter() *load.Meter
	// Stopping says that the node is shutting down.
	Stopping()
	// InputClosed says that the client sends nothing more.
	InputClosed()
	// AbandonReads says that the client has probably given up on its open reads.
	AbandonReads(env *actor.Env)
	// CheckAnswers has the store call accepts before a query uses an answer of a bucket, with the index up to which the
	// log was applied, or 0 if that is unknown. If accepts refuses the first answer, the query ends without any event.
	CheckAnswers(accepts func(q *event.Query, applied uint64) bool)
	// CheckSearches has the store call allows before it asks all buckets for an event that is not in the partition which
	// its id names. If allows refuses, the query ends without an event, and the session has to repeat it. The store
	// knows such a query by hasMissed, and does not wait for that partition again.
	// A listing calls allows with the number of its streams before it goes beyond ShortListing of them, or beyond its
	// limit. With hasMissed, it begins at its limit.
	CheckSearches(allows func(q *event.Query, streams int) bool, hasMissed func(q *event.Query) bool)
	// Charge counts bytes that the sink of an open subscription has allocated, until that subscription ends. If they
	// exceed the memory for subscriptions, the store calls free in a later step, and the sink has to give them up.
	Charge(env *actor.Env, s *event.Subscription, bytes int, free func())
}

// A listing of n streams holds at most 3*(n+1) of them at a time, and ListingSlack+1 more for each bucket. At first, n
// is at most ShortListing.
const ShortListing, ListingSlack = 128, 4
