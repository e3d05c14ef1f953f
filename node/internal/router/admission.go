package router

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/lending"
)

// A subscription holds memory for as long as its client likes, so that memory can't be a loan, which the memory budget
// may ask back. The budget admits subscriptions up to a share of the node's memory instead, and refuses further
// subscriptions at once.

const (
	// subscribedFree is how many bytes of subscriptions are in the price of a connection.
	subscribedFree = 16 << 10

	// What a subscription takes in its session and in the feeds, with fetches of the smallest size: by itself, for each
	// bucket, and for each partition or stream without its id.
	subscriptionBytes = 600
	cursorBytes       = 900
	partitionBytes    = 200
	streamBytes       = 300
	// candidatesBytes is what a partition takes more with a filter: its bucket keeps the next candidates.
	candidatesBytes = 512
	// checkBytes is what a merge in a cluster takes besides for each bucket, while it checks that the bucket is idle.
	checkBytes = 600
)

// sizeOf estimates the memory that a subscription takes when it opens. Its sink adds more with [Router.Charge].
func (r *Router) sizeOf(env *actor.Env, sub *subscription) int32 {
	buckets := min(len(sub.Sources), r.o.Buckets)
	n := subscriptionBytes + cursorBytes*buckets + sub.filter.Bytes()
	if len(env.Peers) > 1 { // other nodes may keep a copy of the filter for each bucket
		n += sub.filter.Bytes() * buckets
	}
	if buckets > 1 && len(env.Peers) > 1 {
		n += checkBytes * buckets
	}
	for _, src := range sub.Sources {
		if src.Stream == nil {
			n += partitionBytes
			if sub.filter != nil {
				n += candidatesBytes
			}
		} else {
			n += streamBytes + len(src.Stream.ID)
		}
	}
	return int32(n)
}

// admit opens a subscription that lasts, if there is memory for it.
func (r *Router) admit(env *actor.Env, sub *subscription) {
	if r.o.HasBudget {
		sub.bytes = r.sizeOf(env, sub)
	}
	sub.charged = r.subscribed+sub.bytes > subscribedFree
	if sub.charged {
		env.Tell(lending.MemoryBudget, actor.Event{Kind: AdmitRequest, Token: uint64(sub.bytes), Body: sub})
		return
	}
	r.subscribed += sub.bytes
	r.open(env, sub)
}

// admitted takes the answer of the memory budget. It returns the query of a subscription that is refused.
func (r *Router) admitted(env *actor.Env, sub *subscription, refused error) *event.Query {
	if refused == nil {
		r.open(env, sub)
		return nil
	}
	q := sub.opening
	q.Err = refused
	sub.opening = nil
	sub.bytes, sub.charged = 0, false
	return q
}

// growth is memory that the sink of a subscription has allocated, and that the memory budget has not admitted yet.
type growth struct {
	sub   *subscription
	bytes int32
	free  func()
}

// Charge implements session.Store.
func (r *Router) Charge(env *actor.Env, s *event.Subscription, bytes int, free func()) {
	switch g := (&growth{s.Owner.(*subscription), int32(bytes), free}); {
	case !r.o.HasBudget:
	case !g.sub.charged && r.subscribed+g.bytes <= subscribedFree:
		g.sub.bytes += g.bytes
		r.subscribed += g.bytes
	default:
		env.Tell(lending.MemoryBudget, actor.Event{Kind: AdmitRequest, Token: uint64(bytes), Body: g})
	}
}

// admitted takes the answer of the memory budget.
func (g *growth) admitted(env *actor.Env, refused error) {
	switch {
	case refused != nil:
		g.free()
	case g.sub.ended:
		env.Tell(lending.MemoryBudget, actor.Event{Kind: AdmitEnded, Token: uint64(g.bytes)})
	default:
		g.sub.grown += g.bytes
	}
}

// discharge gives back what a subscription was admitted with.
func (r *Router) discharge(env *actor.Env, sub *subscription) {
	admitted := sub.grown
	if sub.charged {
		admitted += sub.bytes
	} else {
		r.subscribed -= sub.bytes
	}
	if admitted > 0 {
		env.Tell(lending.MemoryBudget, actor.Event{Kind: AdmitEnded, Token: uint64(admitted)})
	}
	sub.bytes, sub.grown, sub.charged = 0, 0, false
}
