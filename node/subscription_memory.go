package node

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// A subscription holds memory for as long as its client likes, so that can't be a loan, which is recalled. The memory
// budget admits subscriptions up to a share of the node's memory instead, and refuses further ones at once.

// The kinds of event between routers and the memory budget.
const (
	admitRequest actor.Kind = iota + 76 // Body is a *subscription that is not opened yet
	admitReply                          // the same block; with Err if it is refused
	admitEnded                          // a subscription of Token bytes has ended
)

const (
	// subscriptionsShare is the part of Options.Memory that subscriptions may take: a quarter.
	subscriptionsShare = 4
	// subscribedFree is how many bytes of subscriptions are in the price of a connection.
	subscribedFree = 16 << 10

	// What a subscription takes in its session and in the feeds, with fetches of the smallest size: by itself, for each
	// bucket, and for each partition or stream without its id.
	subscriptionBytes, cursorBytes, partitionBytes, streamBytes = 600, 900, 200, 300
)

// sizeOf estimates the memory that a subscription takes.
func (r *router) sizeOf(sub *subscription) int32 {
	n := subscriptionBytes + cursorBytes*min(len(sub.Sources), r.node.o.Buckets)
	for _, src := range sub.Sources {
		if src.Stream == nil {
			n += partitionBytes
		} else {
			n += streamBytes + len(src.Stream.ID)
		}
	}
	if f := sub.filter; f != nil {
		n += len(f.Prefix)
		for _, name := range f.Names {
			n += 16 + len(name)
		}
	}
	return int32(n)
}

// admit opens a subscription that lasts, if there is memory for it.
func (r *router) admit(env *actor.Env, sub *subscription) {
	if r.node.o.Memory > 0 {
		sub.bytes = r.sizeOf(sub)
	}
	if sub.charged = r.subscribed+sub.bytes > subscribedFree; sub.charged {
		env.Tell(event.MemoryBudget, actor.Event{Kind: admitRequest, Token: uint64(sub.bytes), Body: sub})
		return
	}
	r.subscribed += sub.bytes
	r.open(env, sub)
}

// admitted takes the answer of the memory budget. It returns the query of a subscription that is refused.
func (r *router) admitted(env *actor.Env, sub *subscription, refused error) *event.Query {
	if refused == nil {
		r.open(env, sub)
		return nil
	}
	q := sub.opening
	sub.opening, sub.bytes, sub.charged, q.Err = nil, 0, false, refused
	return q
}

// discharge gives back what a subscription was admitted with.
func (r *router) discharge(env *actor.Env, sub *subscription) {
	if sub.charged {
		env.Tell(event.MemoryBudget, actor.Event{Kind: admitEnded, Token: uint64(sub.bytes)})
	} else {
		r.subscribed -= sub.bytes
	}
	sub.bytes, sub.charged = 0, false
}

// subscriptionMemory is the memory budget's account of subscriptions, in bytes.
type subscriptionMemory struct {
	limit, sum int64
	bySession  map[actor.ID]int64
}

// admit answers a request.
func (s *subscriptionMemory) admit(env *actor.Env, ev *actor.Event) {
	reply := actor.Event{Kind: admitReply, Body: ev.Body}
	if n := int64(ev.Token); s.sum+n <= s.limit {
		s.sum += n
		s.bySession[ev.From] += n
	} else {
		reply.Err = &subscriptionsFull{s.limit}
	}
	env.Tell(ev.From, reply)
}

// release takes back up to n bytes of a session.
func (s *subscriptionMemory) release(session actor.ID, n int64) {
	held := s.bySession[session]
	if s.sum -= min(n, held); n < held {
		s.bySession[session] = held - n
	} else {
		delete(s.bySession, session)
	}
}

// subscriptionsFull is the refusal of a subscription. It matches [event.ErrBusy].
type subscriptionsFull struct{ limit int64 }

func (e *subscriptionsFull) Error() string {
	return fmt.Sprintf("the subscriptions of this node may take %d MiB, a quarter of limits.memory: "+
		"end some with EUNSUB, or follow partitions with EPSUB instead of many streams", e.limit>>20)
}

func (e *subscriptionsFull) Unwrap() error { return event.ErrBusy }
