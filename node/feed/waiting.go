package feed

import "sync/atomic"

// A session that merges buckets has to know that an idle bucket had no event for it at some moment. It learns that
// without a message if its Fetch waits at a Feed which is current up to that moment.

// currency is a tick of the node's clock. All that was committed before it is applied, and the fetches that it concerns
// are answered.
type currency struct{ tick atomic.Int64 }

// answered stands in for the currency of a Fetch that is on its way back.
var answered = new(currency)

// whereabouts says where a Fetch is: it points to the currency of the Feed at which the Fetch waits, or to answered. It
// is nil while no Feed of this node has looked at the Fetch.
type whereabouts struct{ atomic.Pointer[currency] }

// SetCurrent publishes that all that was committed before a tick of the node's clock is applied. Call it after
// [Feed.Wake].
func (f *Feed) SetCurrent(tick int64) {
	if f.current.tick.Load() != tick { // a store would take the cache line from the sessions that read it
		f.current.tick.Store(tick)
	}
}

// Progress is how far a Fetch has come that its session has sent.
type Progress uint8

// The stages of a Fetch.
const (
	Sent     Progress = iota // no Feed of this node has looked at it yet, or another node has it
	Parked                   // it waits at a Feed, which has no event for it
	Answered                 // its answer is on the way
)

// Progress may be called by the session while the replica has the Fetch. If that is Parked, the subscriber has got all
// of its events that were committed before the tick current.
func (q *Fetch) Progress() (p Progress, current int64) {
	at := q.at.Load()
	if at == nil {
		return Sent, 0
	}
	// The tick is read first. Otherwise it could count an entry that has woken the Fetch since it was seen waiting.
	current = at.tick.Load()
	if q.at.Load() == answered {
		return Answered, 0
	}
	return Parked, current
}

// Renew prepares a Fetch that has come back for being sent again.
func (q *Fetch) Renew() { q.at.Store(nil) }
