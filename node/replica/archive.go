package replica

import (
	"math"
	"slices"
	"sort"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/archive"
)

// What the archive needs of a leader. The archiver sends a lookup of the kind AtLeader, and its function uses the
// exported methods of this file.

// AtLeader is the kind of a Lookup whose function Visit is called in a step of the bucket's leader, once that has
// applied all that was committed when the lookup was sent. Any other replica answers with event.ErrNotLeader.
const AtLeader event.QueryKind = math.MaxUint8 - 2

// archiving is what a leader remembers for the archive.
type archiving struct {
	// Entries of the own partition repeat an older tick, so the leader notes when it has proposed them.
	proposals []ownProposal
	since     int64  // the logical tick from which on proposals is complete
	shipped   uint64 // the archive has the log up to this entry
}

// ownProposal says that the entries from an index on were proposed at a logical tick, or later.
type ownProposal struct {
	index uint64
	tick  int64
}

// proposalsKept is for how many logical ticks a proposal is remembered. The ask for a cut takes less time to arrive.
const proposalsKept = int64(5 * actor.Second)

// ShipsLog says whether this replica is the one that ships its bucket. The only replica of a bucket also does so when
// its disk has failed, unless its log has lost its end.
func (r *Replica) ShipsLog() bool {
	leads := r.isLeader && r.termStart > 0 && r.halted == ""
	return leads && !r.hasDiverged() || r.group.alone() && r.log.Frozen() == nil
}

// ArchiveLog returns the log and the present term.
func (r *Replica) ArchiveLog() (archive.Log, uint64) { return r.log, r.term }

// NoteShipped notes up to which entry the archive has the log.
func (r *Replica) NoteShipped(index uint64) { r.archiving.shipped = index }

// unshipped returns the first entry that this replica should keep whole for the archive, or 0.
func (r *Replica) unshipped() uint64 {
	if !r.o.Archived || !r.ShipsLog() || r.log.Format() < segment.Format6 {
		return 0
	}
	return r.archiving.shipped + 1
}

// beginArchiving is called when a term begins. The clock has passed all that earlier leaders have proposed.
func (r *Replica) beginArchiving(env *actor.Env) {
	if r.o.Archived {
		r.archiving.proposals = nil
		r.archiving.since = env.NextTick()
	}
}

// noteOwnProposal notes that an entry of the own partition is about to be proposed.
func (r *Replica) noteOwnProposal(env *actor.Env) {
	if !r.o.Archived {
		return
	}
	a := &r.archiving
	now := ownProposal{index: r.lastIndex + 1, tick: env.NextTick()}
	for len(a.proposals) > 0 && a.proposals[0].tick < now.tick-proposalsKept {
		a.since = a.proposals[0].tick
		a.proposals = a.proposals[1:]
	}
	if n := len(a.proposals); n > 0 && a.proposals[n-1].index == now.index {
		a.proposals = a.proposals[:n-1]
	}
	a.proposals = append(a.proposals, now)
}

// Cut returns where the applied log ends at a logical tick (contract D15): before its first transaction of a client
// above the tick, and before its first entry of the own partition that was proposed after the tick. isTooLate says that
// the leader does not know when those were proposed.
func (r *Replica) Cut(tick int64) (end archive.End, isTooLate bool, err error) {
	a := &r.archiving
	if tick < a.since {
		return end, true, nil
	}
	last := r.log.Applied()
	if i := slices.IndexFunc(a.proposals, func(p ownProposal) bool { return p.tick > tick }); i >= 0 {
		last = min(last, a.proposals[i].index-1)
	}
	if r.log.LastTick() > tick {
		last, err = r.lastUpToTick(tick, last)
	}
	if err != nil || last == 0 {
		return end, false, err
	}
	at, err := r.log.PlaceOf(last)
	return archive.End{Index: last, CRC: at.CRC}, false, err
}

// lastUpToTick returns the last entry, not behind last, up to which no transaction is above a tick. That entry is near
// the end, so the search goes back from there in steps that double.
func (r *Replica) lastUpToTick(tick int64, last uint64) (_ uint64, failed error) {
	isAbove := func(index uint64) bool {
		for ; index > 0 && failed == nil; index-- {
			var e segment.Entry
			e, failed = r.log.Entry(index)
			if failed == nil && e.Kind == segment.Transaction {
				var head segment.Head
				head, failed = segment.DecodeHead(index, e.Data)
				return head.Tick > tick
			}
		}
		return false
	}
	low, high := last, last+1 // low is not above the tick in the end, and high is
	for step := uint64(1); isAbove(low); step *= 2 {
		high = low
		low -= min(step, low)
	}
	between := sort.Search(int(high-low-1), func(i int) bool { return isAbove(low + 1 + uint64(i)) })
	return low + uint64(between), failed
}

// visit answers a lookup of the kind AtLeader.
func (r *Replica) visit(env *actor.Env, l *Lookup) {
	if r.ShipsLog() {
		l.Visit(env, r)
	} else {
		l.Err = event.ErrNotLeader
	}
}
