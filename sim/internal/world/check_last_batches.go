package world

import (
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// lastBatchChecker checks how far the saved commit index of a single node lags ("D6 last batches").
//
// Corruption may silently cost a single node only its last two batches (contract D6). The simulator counts these
// batches itself, so that the excuse for their loss does not grow when the node saves its commit index later.
type lastBatchChecker struct {
	*checker.Run
	m *Machine

	batches map[int]lastBatches // by bucket
}

// lastBatches has the last entries of the three newest batches that a bucket has written in this life, oldest first.
type lastBatches [3]uint64

// checkLastBatches notes whether a single node has written a batch. Then raft.state must name all entries before the
// last two batches, because one corruption can destroy all frames that prove their commit.
func (ck *lastBatchChecker) checkLastBatches(bucket int) *model.Violation {
	if len(ck.m.World.Machines) > 1 {
		return nil
	}
	log, ends := ck.m.Served(bucket), ck.batches[bucket]
	if log == nil || ck.m.SpaceShort || log.LastIndex() < ends[2] {
		delete(ck.batches, bucket)
		return nil
	}
	if log.LastIndex() == ends[2] {
		return nil
	}
	ck.batches[bucket] = lastBatches{ends[1], ends[2], log.LastIndex()}
	ck.Checked("D6 last batches")
	if saved, before := ck.beforeLastBatches(bucket); saved < before {
		return model.Violated("D6 last batches", "bucket %d has written two batches after entry %d, and raft.state has the "+
			"commit index %d", bucket, before, saved)
	}
	return nil
}

// beforeLastBatches returns the commit index in raft.state, and the last visible entry before the last two batches.
// Both are 0 if a fault has struck that file.
func (ck *lastBatchChecker) beforeLastBatches(bucket int) (saved, before uint64) {
	m := ck.m
	saved, isIntact := m.Disk.SavedCommit(core.BucketDir(event.BucketID(bucket)) + "/raft.state")
	if !isIntact || m.failures.of(bucket).changes || m.Disk.Boot() != m.bootID {
		return 0, 0
	}
	return saved, min(ck.batches[bucket][0], m.Log(bucket).Shown(), uint64(len(ck.Model.Buckets[bucket].Entries)))
}

// boundLosses tells the model before a start which entries the excuse "last batches lost" does not cover.
func (ck *lastBatchChecker) boundLosses() {
	for bucket := range ck.Model.Buckets {
		_, ck.m.Log(bucket).BeforeLastBatches = ck.beforeLastBatches(bucket)
	}
	ck.batches = make(map[int]lastBatches)
}
