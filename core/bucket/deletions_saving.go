package bucket

import (
	"cmp"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/segment"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// unsavedMin is how many records and streams a start may have to read, unless the state is much larger.
const unsavedMin = 4096

// Trims and erasures move to a table once they take a part of the memory of a memtable. The part is a divisor, and the
// default is for a store without a limit.
const tableShare, tableBytesDefault = 4, 16 << 20

// saving is the work of writing the file DeletionsName, and before that a table if one is due. The set uses the table
// only once the file names it.
type saving struct {
	fs    vfs.FS
	name  string
	seed  uint32
	saved SavedDeletions
	set   *deletion.Set
	merge *deletion.Merge // nil: the tables stay as they are
}

// fillsTable says whether the trims and erasures in memory take that part.
func (b *Bucket) fillsTable() bool {
	return b.deletions.state.Bytes() >= max(1, cmp.Or(b.opts.TableBytes, tableBytesDefault)/tableShare)
}

// needsTable says whether trims and erasures have to leave the memory. Before format 7 they stay, and count against
// their limit, since another replica may be an older release that keeps all of them in memory.
func (b *Bucket) needsTable() bool {
	set := b.deletions.state
	if b.Format() < segment.Format7 || set.Bytes() == 0 {
		return false
	}
	isFull := b.fillsTable()
	return (isFull || set.IsSealed() || b.opts.Hooks.Buggify("bucket/deletion-table")) && b.opts.Reserve.Fits(set.Bytes())
}

// nextSaving returns the work of writing the file DeletionsName if a table is due or enough is unsaved, else nil.
func (b *Bucket) nextSaving() deletion.Work {
	d := &b.deletions
	w := &saving{fs: b.fs, name: b.name(DeletionsName), seed: b.deletionsSeed()}
	isForRebuild := d.tables.fillsMemory && b.mayCompact() // no compaction can do without the corrupt table
	switch {
	case b.opts.Reserve.IsShort() && !isForRebuild: // the space is for compaction, which frees more
		return nil
	case isForRebuild || b.needsTable():
		d.state.Seal()
		d.tables.last++
		w.merge = d.state.NewMerge(deletion.MergeOptions{
			FS: b.fs, Dir: b.dir, Cache: b.opts.Keys, Layout: sorted.Layout{Sparse: b.hasSmallIndex},
			Seed: w.seed, Number: d.tables.last, Last: d.last,
			Fits: func(bytes int64) bool { return b.opts.Reserve.Fits(2 * bytes) },
		})
	case d.state.IsSealed(), d.unsaved == 0:
		return nil
	case d.unsaved < max(unsavedMin, d.state.Len()/32) && !b.opts.Hooks.Buggify("bucket/save-deletions"):
		return nil
	}
	d.unsaved = 0
	w.set = d.state.Snapshot()
	w.saved = SavedDeletions{Last: d.last, records: d.records, hurry: d.hurry, rounds: slices.Clone(d.rounds)}
	w.saved.isFormat7 = b.Format() >= segment.Format7 || len(d.state.Tables()) > 0
	w.saved.debts = make([]savedDebt, len(d.debts))
	for i, o := range d.debts {
		w.saved.debts[i] = savedDebt{b.segs[i].compacted, o}
	}
	return w
}

// Step implements [deletion.Work].
func (w *saving) Step(n int64) (bool, error) {
	tables := w.set.Tables()
	if w.merge != nil {
		if done, err := w.merge.Step(n); !done || err != nil {
			return false, err
		}
		tables = w.merge.Tables()
	}
	for _, t := range tables {
		w.saved.Tables = append(w.saved.Tables, t.TableInfo)
	}
	w.saved.state = w.set.Append(nil)
	return true, vfs.WriteFile(w.fs, w.name, w.saved.Encode(w.seed))
}

// Abandon implements [deletion.Work].
func (w *saving) Abandon() {
	if w.merge != nil {
		w.merge.Abandon()
	}
}

// endSaving lets the set use the new table. After a failure the sealed deletions stay in memory for the next try.
func (b *Bucket) endSaving(w *saving, failed error) {
	b.deletions.tables.isUnwritable = failed != nil
	switch {
	case w.merge == nil:
	case failed != nil:
		b.opts.Hooks.Sometimes("deletion: table not written")
		w.merge.GiveUp()
	default:
		b.opts.Hooks.Sometimes("deletion: table written")
		if len(w.merge.Merged()) > 0 {
			b.opts.Hooks.Sometimes("deletion: tables merged")
		}
		b.deletions.tables.fillsMemory = false
		b.deletions.state.Use(w.merge)
		b.retireTables(w.merge.Merged()...)
	}
}
