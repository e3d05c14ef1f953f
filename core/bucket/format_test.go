package bucket_test

import (
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/segment"
	"sierradb/internal/testkit/storetest"
)

// A program that does not know a format must refuse the store, and not find a frame that it takes for corruption.
func TestAppend_RaisesTheFormatFirst(t *testing.T) {
	f, o := newDeletingLog(t), options
	var before map[string]string
	var raised []segment.StoreFormat
	o.RaiseFormat = func(to segment.StoreFormat) error {
		now, err := storetest.Files(f.fs)
		for _, name := range storetest.Differences(before, now) {
			if name != dir+"/raft.state" {
				t.Errorf("%s has changed before the raise", name)
			}
		}
		raised = append(raised, to)
		return err
	}
	f.reopenWith(f.fs, o)
	next := segment.FormatMin + 1
	for _, format := range []segment.StoreFormat{segment.FormatMin, next, next} {
		var err error
		before, err = storetest.Files(f.fs)
		must(t, err)
		record := deletion.Record{Kind: deletion.Clock}
		f.commit(record.Transaction(partitions), segment.CommitTime{Stored: 1000, Format: format})
	}
	if len(raised) != 1 || raised[0] != next || f.Format() != next {
		t.Errorf("the store was raised to %v, and has format %d", raised, f.Format())
	}
}
