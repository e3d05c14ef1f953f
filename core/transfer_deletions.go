package core

import (
	"slices"

	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// This file lets a transfer copy the snapshot of deletions and its tables. Like index files, these files only save
// time, so the transfer goes on without them after any error. Recovery removes the tables that no snapshot names.

// copyDeletions begins to copy the snapshot and its tables, if the copied log has the last record of the snapshot.
func (t *Transfer) copyDeletions() error {
	t.next, t.indexes.copying = t.nextIndexFile, true
	if t.from == nil {
		return nil
	}
	saved, err := bucket.ReadDeletionsForCopy(t.from, bucketDir(t.bucket), t.seed(0))
	end := deletion.MarkOf(event.Place{Segment: t.log.number, Offset: t.log.end})
	if saved != nil && deletion.MarkOf(saved.Last) < end {
		t.next = func() error { return t.nextTable(saved, slices.Clone(saved.Tables)) }
	}
	return err
}

// nextTable begins to copy the last of the tables that are left, because the source merges its newest tables most
// often. When no table is left, nextTable writes the snapshot.
func (t *Transfer) nextTable(saved *bucket.SavedDeletions, left []deletion.TableInfo) error {
	if len(left) == 0 {
		t.store.o.Hooks.Sometimes("transfer: deletions")
		t.next = t.nextIndexFile
		return vfs.WriteFile(t.fs, t.path(bucket.DeletionsName), saved.Encode(t.seed(0)))
	}
	table := left[len(left)-1]
	name := t.path(table.Name())
	t.indexes.temp = name + vfs.TempSuffix
	return t.copyFile(name, func() error {
		if err := t.fs.Rename(name+vfs.TempSuffix, name); err != nil {
			return err
		}
		check, err := table.Check(t.fs, bucketDir(t.bucket))
		t.next = func() error {
			done, err := check.Step()
			t.spent += sorted.CheckBytes
			if done {
				t.next = func() error { return t.nextTable(saved, left[:len(left)-1]) }
			}
			return err
		}
		return err
	})
}
