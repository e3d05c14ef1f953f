// Package idle keeps the cost of a node's idle buckets low.
//
// Each replica keeps its row of the node's [Table] current. A [Poll] gets the read indexes of many buckets from the
// tables of other nodes, with one question to each node and no step of a replica (decision 0263). A
// [Sleeper] lets a replica without work do without its timer, while the node's [Heartbeats] stand in for it with one
// message to each node (sleeper.go).
package idle

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/varint"
)

// Table has a row for each bucket. It is safe for concurrent use.
type Table struct {
	rows  []sharedRow
	ticks atomic.Int64 // of the node's Heartbeats

	isStarved    atomic.Bool // this node
	starvedUntil sync.Map    // by node: the tick in which it has last said that it is starved, plus its grace
}

type sharedRow struct {
	mu sync.Mutex
	Row
	heardAt   int64 // the last tick since which Heartbeats has heard all partners of the replica
	isNudged  bool  // a nudge is on its way to an idle replica
	isInTurn  bool  // an idle replica is taking steps
	isSeen    bool  // that turn had begun before the last tick
	isAwaited bool  // see AwaitWaking

	tickedAt actor.Instant // when the last completed turn began in which the replica took a timer tick, or woke
}

// Row is the state of a replica at the end of its last turn. The effects of a turn follow its end, so nobody can know
// of a later state. The zero Row is that of a node without a replica, and of a replica that can vouch for nothing.
type Row struct {
	Term            uint64
	Replica, Leader uint64 // Raft ids
	Commit          uint64
	Applied         uint64 // the feed has answered the fetches that wait for these entries
	Voters          *Voters
	Feed            Feed
	State           State
}

// Feed is what a [Poll] needs of the subscriptions to a bucket.
type Feed interface {
	// Confirm publishes that all that was committed before a logical tick is applied. Any actor may call it.
	Confirm(tick int64)
}

// Voters are those of a bucket. They never change.
type Voters struct {
	members []event.Member // by ascending id
	encoded []byte         // as in wire.Row
}

// VotersMax is how many voters a row may have, so that a set of them fits into a word.
const VotersMax = 64

// Voters returns the voters for a row, and may keep the slice. Rows share equal voters, which spares a visit of all
// rows most of its cache misses.
func (t *Table) Voters(members []event.Member) *Voters {
	slices.SortFunc(members, func(a, b event.Member) int { return cmp.Compare(a.ID, b.ID) })
	for b := range t.rows {
		if v := t.Row(event.BucketID(b)).Voters; v != nil && slices.Equal(v.members, members) {
			return v
		}
	}
	v := &Voters{members: members}
	for _, m := range members {
		v.encoded = varint.Append(v.encoded, m.ID)
	}
	return v
}

// NewTable returns the table for a store with so many buckets.
func NewTable(buckets int) *Table { return &Table{rows: make([]sharedRow, buckets)} }

// Publish replaces the row of a bucket. Only its replica calls it.
func (t *Table) Publish(b event.BucketID, row Row) {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Row = row
	s.isInTurn, s.isSeen = false, false
	s.isNudged = s.isNudged && row.State != Awake // a replica that has ended takes no nudge
}

// Row returns the row of a bucket, which may be one that the store does not have.
func (t *Table) Row(b event.BucketID) Row {
	if int(b) >= len(t.rows) {
		return Row{}
	}
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Row
}

func (r *Row) leads() bool { return r.Leader == r.Replica }

// isAlone says whether the replica is its bucket's only voter, and so has no partner to hear of.
func (r *Row) isAlone() bool { return r.Voters != nil && len(r.Voters.members) == 1 }

// AwaitWaking reports whether a bucket's replica is asleep in a term. If it is, the bucket's coordinator gets a [Nudge]
// when the replica wakes.
func (t *Table) AwaitWaking(b event.BucketID, term uint64) bool {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.State != Asleep || s.Term != term || s.isInTurn { // in a turn, it may have woken already
		return false
	}
	s.isAwaited = true
	return true
}

// noteWaking reports whether the coordinator has waited for the replica to wake.
func (t *Table) noteWaking(b event.BucketID) (wasAwaited bool) {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	wasAwaited, s.isAwaited = s.isAwaited, false
	return wasAwaited
}

func (t *Table) beginTurn(b event.BucketID) {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isInTurn = true
}

// watch is called once in each tick. An idle replica is late if a whole tick has not been enough for it to take its
// nudge, or to end its turn.
func (t *Table) watch(b event.BucketID) (row Row, heardAt int64, isLate bool) {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	isLate = s.isNudged || s.isSeen
	s.isSeen = s.isInTurn
	return s.Row, s.heardAt, isLate
}

// beginNudge reports whether a nudge may be sent, which is so if the replica is idle and has taken the last one.
func (t *Table) beginNudge(b event.BucketID) bool {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isNudged || s.State == Awake {
		return false
	}
	s.isNudged = true
	return true
}

// endNudge notes that the replica has taken its nudge. The turn that does so has had as long to end as the nudge.
func (t *Table) endNudge(b event.BucketID) {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isNudged = false
	s.isSeen = s.isInTurn
}

func (t *Table) noteHeard(b event.BucketID, at int64) {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heardAt = at
}

func (t *Table) heardAt(b event.BucketID) int64 {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heardAt
}

func (t *Table) noteTick(b event.BucketID, at actor.Instant) {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tickedAt = at
}

func (t *Table) lastTick(b event.BucketID) (Row, actor.Instant) {
	s := &t.rows[b]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Row, s.tickedAt
}

func (t *Table) noteStarved(node uint32, graceTicks byte) {
	t.starvedUntil.Store(node, t.ticks.Load()+int64(graceTicks))
}

// IsStarved says whether this node is short of processor time. The table may be nil.
func (t *Table) IsStarved() bool { return t != nil && t.isStarved.Load() }

// TicksSinceStarved returns how many ticks ago another node has last said that it is starved, less the grace that it
// has asked for. The table may be nil.
func (t *Table) TicksSinceStarved(node uint32) int {
	if t == nil {
		return math.MaxInt
	}
	until, hasSaid := t.starvedUntil.Load(node)
	if !hasSaid {
		return math.MaxInt
	}
	return int(t.ticks.Load() - until.(int64))
}
