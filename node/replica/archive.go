package replica

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
)

// ShipsLog says whether this replica is the one that ships its bucket. The only replica of a bucket also does so when
// its disk has failed, unless its log has lost its end.
func (r *Replica) ShipsLog() bool {
	leads := r.isLeader && r.termStart > 0 && r.halted == ""
	return leads && !r.divergence.HasDiverged() || r.group.alone() && r.log.Frozen() == nil
}

// unshipped returns the first entry that this replica should keep whole for the archive, or 0.
func (r *Replica) unshipped() uint64 {
	if !r.o.Archived || !r.ShipsLog() {
		return 0
	}
	return r.cuts.FirstUnshipped()
}

// beyondPointMax is how many bytes of frames IsArchivedBy reads. They hold the first entries of about 100 leaders.
const beyondPointMax = 4 << 10

// IsArchivedBy says whether a point that ends the bucket at an entry is known to have every transaction of this log.
// Entries that are not applied count, too, because their leader may have acknowledged them.
func (r *Replica) IsArchivedBy(end archive.End) bool {
	if end.Index > r.log.Applied() {
		return false
	}
	if end.Index > 0 {
		if at, err := r.log.PlaceOf(end.Index); err != nil || at.CRC != end.CRC {
			return false
		}
	}
	last := r.log.LastIndex()
	if last == end.Index {
		return true
	}
	beyond, err := r.log.Entries(nil, end.Index+1, last+1, beyondPointMax)
	isTransaction := func(e segment.Entry) bool { return e.Kind == segment.Transaction }
	return err == nil && uint64(len(beyond)) == last-end.Index && !slices.ContainsFunc(beyond, isTransaction)
}

// Leader is what a [Visit] sees of the replica that ships the log. It is valid only during that visit.
type Leader struct{ r *Replica }

// Log returns the log of the bucket.
func (l Leader) Log() archive.Log { return l.r.log }

// Term returns the present term.
func (l Leader) Term() uint64 { return l.r.term }

// BeginShipping notes that the bucket gets a new shipper, and says whether that is certainly its first one. Only term 1
// has no earlier leader. In a later term, even a log without events proves nothing, because it may have lost them.
func (l Leader) BeginShipping() (isFirst bool) {
	isFirst = l.r.neverShipped && l.r.term == 1
	l.r.neverShipped = false
	return isFirst
}

// Time returns the time of the bucket.
func (l Leader) Time(env *actor.Env) Time { return l.r.Time(env) }

// Cut returns where the applied log ends at a logical tick: see [cuts.Tracker.Cut].
func (l Leader) Cut(tick int64) (end archive.End, isTooLate bool, err error) {
	return l.r.cuts.Cut(l.r.log, tick)
}

// NoteShipped notes up to which entry the archive has the log.
func (l Leader) NoteShipped(index uint64) { l.r.cuts.NoteShipped(index) }
