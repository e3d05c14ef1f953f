package bucket

import (
	"fmt"
	"math"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// A log forks where a restore, ECLUSTER RECOVER or a repair has given up the entries that followed.

const (
	// RecoveryTerms is by how much ECLUSTER RECOVER raises the term: replica.ForceTerms.
	RecoveryTerms = 1 << 20
	// CutTerms is by how much a repair raises the term when it gives up the end of a log. Elections don't skip so many
	// terms, so the gap records the fork.
	CutTerms = 1 << 16
)

// Recovery is what a log records of one ECLUSTER RECOVER.
type Recovery = struct {
	Term uint64  // of the record
	Fork *uint64 // the last entry that the lost replicas certainly had too; nil if that is unknown
}

// ForkBefore returns the place up to which a reader certainly shares the log, given its refused place p. The reader is
// one of this store, or with beforeRestore one of the store from which this one was restored. If the log does not say
// where that is, the error wraps [event.ErrWrongPosition].
//
// A place does not show at which of several forks its reader has left the log, so only the first fork is safe.
func (b *Bucket) ForkBefore(p event.Place, beforeRestore bool, recoveries []Recovery) (event.Place, error) {
	refuse := func(why string) (event.Place, error) {
		return event.Place{}, fmt.Errorf("%w: events before this position are not in bucket %d, and RESUME can't say "+
			"which, because %s: rebuild the read model with FROM 0", event.ErrWrongPosition, b.opts.Bucket, why)
	}
	entries, known := b.forks(beforeRestore, recoveries)
	if !known {
		return refuse("an ECLUSTER RECOVER was interrupted")
	}
	var before []event.Place
	for _, entry := range entries {
		fork, err := b.behindEntry(entry)
		if err != nil {
			return event.Place{}, err
		}
		if fork.Compare(p) < 0 {
			before = append(before, fork)
		}
	}
	if len(before) == 0 {
		return refuse("the log has no record of their loss")
	}
	for _, run := range b.accepted {
		if run.Last > entries[0] {
			return refuse("a repair has given up later entries")
		}
	}
	if len(before) > 1 && b.deletions.state.Any() { // the reader would discard events that it can't get again
		return refuse("the reader may have missed several losses, and events were deleted")
	}
	return before[0], nil
}

// forks returns the entries behind which a reader may have left the log, in ascending order. known is false if a
// recovery has not recorded its fork. Only the forks in the lifetime of the reader's store count. Each of them has
// raised the term by at least CutTerms, so a rounded beginning of that lifetime is exact enough.
func (b *Bucket) forks(beforeRestore bool, recoveries []Recovery) (entries []uint64, known bool) {
	began, ended := b.opts.RestoredAt, uint64(math.MaxUint64)
	if beforeRestore {
		began, ended = b.opts.ParentRestoredAt, b.opts.RestoredAt
		entries = append(entries, b.lastRestored())
	}
	counts := func(term uint64) bool { return term >= began+CutTerms && term <= ended }
	for _, r := range recoveries {
		if !counts(r.Term) {
			continue
		}
		if r.Fork == nil {
			return nil, false
		}
		entries = append(entries, *r.Fork)
	}
	previous := uint64(0)
	for _, run := range b.terms {
		previous = max(previous, began) // a restore gives all buckets the highest term of any
		if counts(run.Term) && (run.Term-previous)%RecoveryTerms >= CutTerms && run.First-1 <= b.applied {
			entries = append(entries, run.First-1)
		}
		previous = run.Term
	}
	slices.Sort(entries)
	return slices.Compact(entries), true
}

// behindEntry returns the place behind an applied entry, or for 0 the beginning.
func (b *Bucket) behindEntry(entry uint64) (event.Place, error) {
	if entry == 0 {
		return event.Place{}, nil
	}
	_, at, err := b.entry(entry)
	at.Item = math.MaxUint16
	return at, err
}

// lastRestored returns the last applied entry that came from the backup, 0 if there is none.
func (b *Bucket) lastRestored() uint64 {
	i := slices.IndexFunc(b.terms, func(run segment.TermRun) bool { return run.Term > b.opts.RestoredAt })
	if i < 0 {
		return b.applied
	}
	return min(b.terms[i].First-1, b.applied)
}
