package backup

import (
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// AppendOwn appends events to the own partition of a store that no process uses, each with its stream's next version.
func AppendOwn(fs vfs.FS, b event.BucketID, events []event.NewEvent) error {
	id, _, err := core.ReadIdentity(fs)
	if err != nil {
		return err
	}
	state, err := inspect.ReadState(fs, id, b)
	if err != nil {
		return err
	}
	r := &revision{source: &oldLog{bucket: b}}
	for _, ev := range events {
		r.added = append(r.added, event.Transaction{
			Key: route.HomeOf(ev.Stream), Partition: event.PartitionID(id.Partitions), Events: []event.NewEvent{ev},
		})
	}
	if err := (&Plan{Identity: id}).appendAdded(fs, r, state.Term+1, actor.NewRand(1)); err != nil {
		return err
	}
	return writeState(fs, id, b, segment.State{Term: state.Term + 1, Commit: state.Commit + uint64(len(events))})
}
