package bucket

import (
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/index"
)

// Index files lose the terms of deleted events as segments lose their content: when the deletion is due, and at the
// pace of compactions. Files of older formats are rebuilt in the same way.

// reindex is the work of purging or rebuilding an index file.
type reindex struct{ job *index.Job }

// nextReindex returns that work, or nil.
func (b *Bucket) nextReindex(wall, patience int64) deletion.Work {
	isDue := func(d index.Debt) bool {
		return b.isDue(&debt{first: d.First, since: d.Since}, wall, patience) || b.isAsked(d.First) ||
			b.isPressing(d.Since, wall, patience)
	}
	hasRoom := !b.opts.Reserve.IsShort() && !b.lowOnSpace
	if !b.index.NeedsRebuild(isDue, hasRoom) {
		return nil
	}
	owes := slices.ContainsFunc(slices.Collect(b.index.Debts()), isDue) || b.index.LacksSpace()
	if !b.mayRewrite(owes) || owes && !b.mayCompact() {
		return nil
	}
	j := b.index.NextRebuild(isDue, hasRoom && !b.deletions.claims, b.reread)
	if j == nil {
		b.returnReserve()
		return nil
	}
	if j.IsPurge() {
		b.opts.Hooks.Sometimes("index: a terms file is purged")
	} else {
		b.opts.Hooks.Sometimes("index: a file is rebuilt for its terms")
	}
	return &reindex{j}
}

// Step implements [deletion.Work].
func (w *reindex) Step(n int64) (bool, error) { return w.job.Step(1 + int(n/index.RecordBytes)) }

// Abandon implements [deletion.Work]. The index closes the files of its jobs.
func (*reindex) Abandon() {}

// verifyIndex lets the index compare its files with the records that the log has.
func (b *Bucket) verifyIndex() {
	if b.index.Verify(b.hasRecord) {
		b.opts.Hooks.Sometimes("recovery: index file knows a later deletion")
	}
}

// oweIndex tells the index of the debts that the file DeletionsName has. That file does not say when a deletion took
// place whose segment is compacted, so the stale index files are due at once.
func (b *Bucket) oweIndex() {
	d := &b.deletions
	b.index.Learn(d.last)
	for i, o := range d.debts {
		b.index.Owe(uint64(i)+1, index.Debt{}, o.last)
	}
}
