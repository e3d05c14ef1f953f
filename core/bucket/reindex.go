package bucket

import (
	"cmp"
	"slices"

	"sierradb/core/fact"
	"sierradb/core/index"
	"sierradb/internal/base/job"
)

// Index files lose the terms of deleted events as segments lose their content: when the deletion is due, and at the
// pace of compactions. Files of older formats are rebuilt in the same way.

// nextReindex returns the job of purging or rebuilding an index file, or nil. The index closes the files of its jobs.
func (c *compactor) nextReindex(wall, patience int64) *job.Job {
	b := c.b
	isDue := func(d index.Debt) bool {
		return c.isDue(&debt{first: d.First, since: d.Since}, wall, patience) || c.isAsked(d.First) ||
			c.isPressing(d.Since, wall, patience)
	}
	hasRoom := !c.reserve.IsShort() && !b.lowOnSpace
	if !b.index.NeedsRebuild(isDue, hasRoom) {
		return nil
	}
	owes := slices.ContainsFunc(slices.Collect(b.index.Debts()), isDue) || b.index.LacksSpace()
	if !c.mayRewrite(owes) || owes && !c.mayCompact() {
		return nil
	}
	j := b.index.NextRebuild(isDue, hasRoom && !c.claims, b.reread)
	if j == nil {
		c.returnReserve()
		return nil
	}
	if j.IsPurge() {
		b.opts.Hooks.Sometimes("index: a terms file is purged")
	} else {
		b.opts.Hooks.Sometimes("index: a file is rebuilt for its terms")
	}
	return &job.Job{Purpose: job.Reindexing, Run: j.Run, End: func(failed error) (*job.Job, error) {
		outdated := b.index.Outdated()
		err := b.endIndexJob(j)
		if b.index.Outdated() < outdated {
			b.opts.Hooks.Observe(&fact.IndexUpgraded{Bucket: b.opts.Bucket, Left: b.index.Outdated()})
		}
		return nil, cmp.Or(failed, err)
	}}
}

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
