package core

import (
	"errors"
	"slices"

	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/vfs"
)

// How a transfer copies the snapshot of deletions and the index files. They only save time, so the transfer goes on
// without them after an error: recovery reads the part of the log that they don't cover, and removes the tables that no
// snapshot names.

// indexFailuresMax is the number of errors after which a transfer copies no more index files.
const indexFailuresMax = 3

// copyIndex copies all of these. It lists the source's files anew each time, since a merge there replaces files.
func (t *Transfer) copyIndex() error {
	if t.from == nil {
		return nil
	}
	_ = t.copyDeletions() // recovery applies the records instead
	var copied []string
	for failures := 0; failures < indexFailuresMax; {
		t.pace.Spend(pieceCost)
		names, err := t.from.List(bucketDir(t.bucket))
		chain := index.Chain(slices.Concat(names, copied), t.log.last.Index)
		i := slices.IndexFunc(chain, func(name string) bool { return !slices.Contains(copied, name) })
		if err == nil && i < 0 {
			break
		}
		if err == nil {
			err = t.copyOptional(t.path(chain[i]))
		}
		if err != nil {
			failures++
			continue
		}
		t.store.o.Hooks.Sometimes("transfer: index file")
		copied = append(copied, chain[i])
	}
	return t.checkIndexFiles(copied)
}

// copyDeletions copies the snapshot and its tables, if the copied log has the last record of the snapshot. It begins
// with the newest table, which the source merges most often.
func (t *Transfer) copyDeletions() error {
	saved, err := bucket.ReadDeletionsForCopy(t.from, bucketDir(t.bucket), t.seed(0))
	end := deletion.MarkOf(event.Place{Segment: t.log.number, Offset: t.log.end})
	if err != nil || saved == nil || deletion.MarkOf(saved.Last) >= end {
		return err
	}
	for _, table := range slices.Backward(saved.Tables) {
		if err := t.copyOptional(t.path(table.Name())); err != nil {
			return err
		}
		check, err := table.Check(t.fs, bucketDir(t.bucket))
		if err := inTurn(err, func() error { return t.check(check.Step) }); err != nil {
			return err
		}
	}
	t.store.o.Hooks.Sometimes("transfer: deletions")
	return vfs.WriteFile(t.fs, t.path(bucket.DeletionsName), saved.Encode(t.seed(0)))
}

// copyOptional copies a file, and leaves nothing of it after an error.
func (t *Transfer) copyOptional(name string) error {
	err := inTurn(t.copyFile(name), func() error { return t.fs.Rename(name+vfs.TempSuffix, name) })
	if err != nil {
		t.out.abandon()
		t.out.size = 0
		_ = t.fs.Remove(name + vfs.TempSuffix) // after an error, recovery removes the file
	}
	return err
}

// check reads all blocks of a file.
func (t *Transfer) check(step func() (done bool, err error)) (err error) {
	for done := false; !done && err == nil; {
		t.pace.Spend(index.CheckBytes)
		done, err = step()
	}
	return err
}

// checkIndexFiles deletes all copied index files if any block is corrupt.
func (t *Transfer) checkIndexFiles(names []string) error {
	o := bucket.IndexOptions(t.fs, bucketDir(t.bucket), t.store.Salt(), t.bucket, t.store.identity.partitions)
	opened, _ := index.Open(o, names, t.log.last.Index) // recovery leaves out a file that can't be opened
	checks := opened.Checks()
	err := opened.Close()
	for i := 0; i < len(checks) && err == nil; i++ {
		err = t.check(checks[i].Step)
	}
	if errors.Is(err, event.ErrCorrupt) {
		err = nil
		for _, name := range names {
			err = errors.Join(err, t.fs.Remove(t.path(name)))
		}
	}
	return err
}
