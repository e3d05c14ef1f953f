package groups

import (
	"bytes"
	"slices"

	"sierradb/core/deletion"
	"sierradb/internal/base/progress"
	"sierradb/node/coordinator"
	"sierradb/sim/internal/model"
)

// Progress is stored in batches. A leader reads back to the From of the last one, and has to find the
// newest progress of each group there.

// batched says that a batch has a progress of a group.
type batched struct {
	version uint64
	number  int // of the progress, from 1; a repeat has the number of its original
	encoded []byte
}

// checkBatch checks the progress in a batch, and that the batch gives up no group.
func (t *Team) checkBatch(bucket int, r *model.Record) *model.Violation {
	t.w.Checked("D12 batches")
	batch, err := progress.Decode(&r.Event)
	if err != nil {
		return undecodable(r, err)
	}
	t.from[bucket] = batch.From
	for _, e := range batch.Entries {
		if t.moved.has(e.Group) {
			t.w.Violate(t.moved.checkProgress(bucket, e.Progress))
			continue
		}
		g := t.groups[e.Group]
		if g == nil {
			return model.Violated("D12 batches", "batch %d of bucket %d has the unknown group %x", r.Version, bucket, e.Group)
		}
		list := g.batched[bucket]
		if len(list) > 0 && bytes.Equal(list[len(list)-1].encoded, e.Progress) {
			t.w.Counters.Add("progress repeated in a batch", 1)
		} else if v := t.addProgress(g, bucket, r, e.Progress); v != nil {
			return v
		}
		g.batched[bucket] = append(list, batched{uint64(r.Version), len(g.progress[bucket]), e.Progress})
	}
	for _, g := range t.made {
		if list := g.batched[bucket]; len(list) > 0 && list[len(list)-1].version < batch.From {
			return model.Violated("D12 batches", "batch %d of bucket %d needs none before %d, and the last one with group %s "+
				"is %d", r.Version, bucket, batch.From, g.Name, list[len(list)-1].version)
		}
	}
	return nil
}

// checkBatchesKept demands that a record trims no batch that a leader would read.
func (t *Team) checkBatchesKept(bucket int, r *model.Record) *model.Violation {
	for _, f := range deletion.Decode(&r.Event).Firsts {
		if f.Stream == progress.Key && uint64(f.Version) > t.from[bucket] {
			return model.Violated("D12 batches", "bucket %d trims its batches before %d, and needs those from %d on", bucket,
				f.Version, t.from[bucket])
		}
	}
	return nil
}

// numberOf returns the number of the progress with which a coordinator has begun, 0 for none.
func (g *groupModel) numberOf(f *coordinator.Opened) int {
	if f.Batch == 0 {
		return int(f.Saved)
	}
	list := g.batched[int(f.Bucket)]
	return list[slices.IndexFunc(list, func(b batched) bool { return b.version == f.Batch-1 })].number
}
