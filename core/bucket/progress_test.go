package bucket_test

import (
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/progress"
)

// A segment has 2 trimmed batches and 6 small events of clients.
func TestCompaction_BatchesCountByTheirSize(t *testing.T) {
	f := func(batchBytes, wantCompacted int) {
		t.Helper()
		l := newDeletingLog(t)
		commit := func(p event.PartitionID, stream string, bytes int) {
			l.commit(event.Transaction{Key: keyOf(stream).Key, Partition: p, Events: []event.NewEvent{
				{Stream: stream, Name: "n", Payload: make([]byte, bytes)},
			}}, segment.CommitTime{Stored: 1000})
		}
		l.record(seal)
		for range 2 {
			commit(partitions, progress.Stream, batchBytes)
			for range 3 {
				commit(1, "c", 10)
			}
		}
		l.record(seal)
		commit(partitions, progress.Stream, 10)
		first := deletion.First{Partition: partitions, Stream: progress.Key, Version: 2}
		l.record(deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{first}})
		l.wantCompacted(1000, wantCompacted)
	}
	f(100, 0)
	f(800, 1)
}
