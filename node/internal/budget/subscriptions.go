package budget

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/shares"
	"sierradb/node/internal/router"
)

// subscriptionMemory is the memory budget's account of subscriptions, in bytes.
type subscriptionMemory struct {
	limit, sum int64
	bySession  map[actor.ID]int64
	part       *shares.Part
}

// admit answers a request.
func (s *subscriptionMemory) admit(env *actor.Env, ev *actor.Event) {
	reply := actor.Event{Kind: router.AdmitReply, Body: ev.Body}
	switch n := int64(ev.Token); {
	case s.sum+n > s.limit:
		reply.Err = &subscriptionsFull{s.limit, "a quarter of limits.memory"}
	case s.sum+n > s.part.Most():
		reply.Err = &subscriptionsFull{s.part.Most(), "which connections, groups and deletions leave of limits.memory"}
	default:
		s.sum += n
		s.bySession[ev.From] += n
		s.part.Set(s.sum)
	}
	env.Tell(ev.From, reply)
}

// release takes back up to n bytes of a session.
func (s *subscriptionMemory) release(session actor.ID, n int64) {
	held := s.bySession[session]
	s.sum -= min(n, held)
	s.part.Set(s.sum)
	if n < held {
		s.bySession[session] = held - n
	} else {
		delete(s.bySession, session)
	}
}

// subscriptionsFull is the refusal of a subscription. It matches [event.ErrBusy].
type subscriptionsFull struct {
	limit int64
	why   string
}

func (e *subscriptionsFull) Error() string {
	return fmt.Sprintf("the subscriptions of this node may take %d MiB, %s: "+
		"end some with EUNSUB, or follow partitions with EPSUB instead of many streams", e.limit>>20, e.why)
}

func (e *subscriptionsFull) Unwrap() error { return event.ErrBusy }
