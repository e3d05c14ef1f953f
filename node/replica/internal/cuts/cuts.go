// Package cuts says where a leader's log ends at a logical tick, for the points of the archive, and remembers how much
// of the log the archive has.
package cuts

import (
	"slices"
	"sort"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
)

// Log is what a cut needs of a bucket's log.
type Log interface {
	Applied() uint64
	LastTick() int64
	// Entry reads an entry from its file.
	Entry(index uint64) (segment.Entry, error)
	PlaceOf(index uint64) (event.Place, error)
}

// Tracker is what a leader remembers for the archive. The zero Tracker is ready for use.
type Tracker struct {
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

// proposalsKept is for how many logical ticks a proposal is remembered. The asks for a cut take less time: they are
// repeated for two seconds, and each of the last two may take five seconds to arrive.
const proposalsKept = int64(15 * actor.Second)

// NoteShipped notes up to which entry the archive has the log.
func (t *Tracker) NoteShipped(index uint64) { t.shipped = index }

// FirstUnshipped returns the first entry that the archive lacks.
func (t *Tracker) FirstUnshipped() uint64 { return t.shipped + 1 }

// BeginTerm is called when a term begins. The clock has passed all that earlier leaders have proposed.
func (t *Tracker) BeginTerm(tick int64) {
	t.proposals = nil
	t.since = tick
}

// NoteOwnProposal notes that an entry of the own partition is about to be proposed, at an index or behind it.
func (t *Tracker) NoteOwnProposal(index uint64, tick int64) {
	now := ownProposal{index: index, tick: tick}
	for len(t.proposals) > 0 && t.proposals[0].tick < now.tick-proposalsKept {
		t.since = t.proposals[0].tick
		t.proposals = t.proposals[1:]
	}
	if n := len(t.proposals); n > 0 && t.proposals[n-1].index == now.index {
		t.proposals = t.proposals[:n-1]
	}
	t.proposals = append(t.proposals, now)
}

// Cut returns where the applied log ends at a logical tick (contract D15): before its first transaction of a client
// above the tick, and before its first entry of the own partition that was proposed after the tick. isTooLate says that
// the leader does not know when those were proposed.
func (t *Tracker) Cut(log Log, tick int64) (end archive.End, isTooLate bool, err error) {
	if tick < t.since {
		return end, true, nil
	}
	last := log.Applied()
	if i := slices.IndexFunc(t.proposals, func(p ownProposal) bool { return p.tick > tick }); i >= 0 {
		last = min(last, t.proposals[i].index-1)
	}
	if log.LastTick() > tick {
		last, err = lastUpToTick(log, tick, last)
	}
	if err != nil || last == 0 {
		return end, false, err
	}
	at, err := log.PlaceOf(last)
	return archive.End{Index: last, CRC: at.CRC}, false, err
}

// lastUpToTick returns the last entry, not behind last, up to which no transaction is above a tick. That entry is near
// the end, so the search goes back from there in steps that double.
func lastUpToTick(log Log, tick int64, last uint64) (_ uint64, failed error) {
	isAbove := func(index uint64) bool {
		for ; index > 0 && failed == nil; index-- {
			var e segment.Entry
			e, failed = log.Entry(index)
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
