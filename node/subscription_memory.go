package node

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/shares"
	"sierradb/node/internal/router"
)

// framesFree is how many bytes of events from other nodes are in the price of a connection.
const framesFree = 8 << 10

// framesLimit returns how many bytes of other nodes' events all sessions may keep.
func (o *Options) framesLimit() int64 { return max(o.Memory/shares.Fetched, o.MemoryLentMin/4) }

// subscriptionMemory is the memory budget's account of subscriptions, in bytes.
type subscriptionMemory struct {
	limit, sum int64
	bySession  map[actor.ID]int64
}

// admit answers a request.
func (s *subscriptionMemory) admit(env *actor.Env, ev *actor.Event) {
	reply := actor.Event{Kind: router.AdmitReply, Body: ev.Body}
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
	s.sum -= min(n, held)
	if n < held {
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
