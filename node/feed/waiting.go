package feed

import (
	"math"
	"sync/atomic"

	"sierradb/core/actor"
	"sierradb/internal/base/logpoint"
)

// A session that merges buckets has to know that an idle bucket had no event for it at some moment. It learns that
// without a message if the Feed is current up to that moment, and has either applied nothing since its last answer, or
// has the session's Fetch waiting.

// currency is what a Feed publishes to sessions.
type currency struct {
	// tick is one of the node's clock. All that was committed before it is applied and counted in changes, and the
	// fetches that it concerns are answered.
	tick    atomic.Int64
	changes atomic.Uint32 // Feed.changes, as of the last Wake
	resets  atomic.Uint32 // changes whenever the subscribers of pages become unusable for later pages
}

// answered stands in for the currency of a Fetch that is on its way back.
var answered = new(currency)

// whereabouts says where a Fetch is: it points to the currency of the Feed at which the Fetch waits, or to answered. It
// is nil while no Feed of this node has looked at the Fetch.
type whereabouts struct{ atomic.Pointer[currency] }

// SetCurrent publishes that all that was committed before a tick of the node's clock is applied. Call it after
// [Feed.Wake].
func (f *Feed) SetCurrent(tick int64) {
	if tick < math.MaxInt64 && f.current.tick.Load() == math.MaxInt64 { // the replica is no longer alone
		f.current.tick.Store(tick)
	}
	f.Confirm(tick)
}

// Confirm is SetCurrent for the node's checker, which may call it while the replica runs. It never lowers the tick, and
// makes no needless store, which would take the cache line from the sessions that read it.
func (f *Feed) Confirm(tick int64) {
	for old := f.current.tick.Load(); old < tick && !f.current.tick.CompareAndSwap(old, tick); {
		old = f.current.tick.Load()
	}
}

// publishApplied tells sessions of the entries that were applied. After a deletion, a new subscriber would begin behind
// what has expired, and its filter might select other events, so no subscriber may outlast its page.
func (f *Feed) publishApplied() {
	f.current.changes.Store(f.changes)
	if records := f.log.RecordCount(); records != f.records {
		f.records = records
		f.current.resets.Add(1)
	}
}

// publishEnd tells sessions that the answers so far prove nothing any more.
func (f *Feed) publishEnd() {
	f.changes++
	f.current.changes.Store(f.changes)
	f.current.resets.Add(1)
}

// AsOf names the state of the log in which a Feed of this node has answered a Fetch. Its methods may be called by the
// session at any time. The zero value, which the answers of other nodes have, proves nothing.
type AsOf struct {
	current *currency
	changes uint32
	resets  uint32 // see Subscriber.resets
}

// asOf returns the state in which a subscriber is answered now. A repair changes a corrupt log without applying an
// entry, so nothing is proven of such a log.
func (f *Feed) asOf(sub *Subscriber) AsOf {
	if sub.at != nil || !f.log.IsWhole() {
		return AsOf{}
	}
	return AsOf{current: &f.current, changes: f.changes, resets: sub.resets}
}

// Applied names the state of the log in which a Feed has answered the Fetch of another node.
type Applied struct {
	logpoint.Point // the last applied entry
	// MayOutlastPage says that the subscriber is that of a page, and that nothing was deleted since it was made.
	MayOutlastPage bool
}

// appliedFor is asOf for the subscriber of a read server.
func (f *Feed) appliedFor(sub *Subscriber) *Applied {
	if sub.session.Role != actor.ReadServer || f.LastApplied == nil || f.asOf(sub).current == nil {
		return nil
	}
	return &Applied{Point: f.LastApplied(), MayOutlastPage: sub.resets == f.current.resets.Load()+1}
}

// UnchangedUntil returns a tick before which no transaction was committed that the answer did not know of, or 0.
func (a AsOf) UnchangedUntil() int64 {
	if a.current == nil {
		return 0
	}
	// The tick is read first. Otherwise it could count an entry that was applied since the changes were read.
	tick := a.current.tick.Load()
	if a.current.changes.Load() != a.changes {
		return 0
	}
	return tick
}

// IsLatest says whether the Feed has applied no transaction since the answer, and still serves.
func (a AsOf) IsLatest() bool { return a.current != nil && a.current.changes.Load() == a.changes }

// MayOutlastPage says whether [AsOf.Since] can tell if the subscriber is of use to a later page.
func (a AsOf) MayOutlastPage() bool { return a.resets != 0 }

// Change is what has happened to a bucket since it has answered a Fetch of a page.
type Change uint8

// The results of [AsOf.Since].
const (
	Unchanged  Change = iota // no transaction was committed
	Appended                 // transactions were committed, which the next Fetch finds
	NotCurrent               // the replica has not shown yet that it has applied all that was committed
	Unusable                 // events were deleted, or the Feed may not serve the bucket any more: subscribe anew
)

// Since says what has happened to the bucket from the answer up to a tick of the node's clock.
func (a AsOf) Since(tick int64) Change {
	if !a.MayOutlastPage() {
		return Unusable
	}
	isCurrent := a.current.tick.Load() >= tick // it is read first, as in UnchangedUntil
	switch {
	case a.current.resets.Load()+1 != a.resets:
		return Unusable
	case !isCurrent:
		return NotCurrent
	case a.current.changes.Load() != a.changes:
		return Appended
	}
	return Unchanged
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
// events that it wants and that were committed before the tick current.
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
