package core

import (
	"errors"
	"slices"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/vfs"
)

// How a transfer copies index files. They only save time: recovery indexes the part of the log that they don't cover.

// transferredIndexes is the progress of a transfer with the index files.
type transferredIndexes struct {
	names    []string // of the files that have arrived
	checks   []*index.Check
	copying  bool // index files are being copied, so an error does not fail the transfer
	failures int
	temp     string // the file that is being copied
}

// nextIndexFile begins to copy the next index file. It lists the source's files anew each time, since a merge there
// replaces files.
func (t *Transfer) nextIndexFile() error {
	x := &t.indexes
	t.next, x.copying = t.checkIndexFiles, true
	if t.from == nil || x.failures == indexFailuresMax {
		return nil
	}
	names, err := t.from.List(bucketDir(t.bucket))
	if err != nil {
		return err
	}
	chain := index.Chain(slices.Concat(names, x.names), t.log.last.Index)
	i := slices.IndexFunc(chain, func(name string) bool { return !slices.Contains(x.names, name) })
	if i < 0 {
		return nil
	}
	name := t.path(chain[i])
	x.temp = name + vfs.TempSuffix
	return t.copyFile(name, func() error {
		t.store.o.Hooks.Sometimes("transfer: index file")
		err := t.fs.Rename(x.temp, name)
		t.next = t.nextIndexFile
		if err == nil {
			x.names = append(x.names, chain[i])
		}
		return err
	})
}

// indexFailuresMax is the number of errors after which a transfer copies no more index files, and recovery rebuilds the
// rest.
const indexFailuresMax = 3

// retryIndexFiles continues after an error.
func (t *Transfer) retryIndexFiles() {
	x := &t.indexes
	t.log.closeSource()
	t.out.abandon()
	x.failures = x.failures + 1
	t.out.size = 0
	t.next = t.nextIndexFile
	if x.temp != "" {
		_ = t.fs.Remove(x.temp) // after an error, recovery removes the file
	}
}

// checkIndexFiles reads all blocks of the copied index files, and deletes all files if any block is corrupt.
func (t *Transfer) checkIndexFiles() error {
	s, x := t.store, &t.indexes
	x.copying = false
	o := bucket.IndexOptions(t.fs, bucketDir(t.bucket), s.Salt(), t.bucket, s.identity.partitions)
	opened, _ := index.Open(o, x.names, t.log.last.Index) // recovery leaves out a file that can't be opened
	x.checks = opened.Checks()
	t.next = func() error {
		if len(x.checks) == 0 {
			t.next = t.finish
			return nil
		}
		done, err := x.checks[0].Step()
		t.spent += index.CheckBytes
		if done || err != nil {
			x.checks = x.checks[1:]
		}
		if !errors.Is(err, event.ErrCorrupt) {
			return err
		}
		x.checks, err = nil, nil
		for _, name := range x.names {
			err = errors.Join(err, t.fs.Remove(t.path(name)))
		}
		return err
	}
	return opened.Close()
}
