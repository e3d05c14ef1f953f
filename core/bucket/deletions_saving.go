package bucket

import (
	"cmp"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/index"
	"sierradb/internal/base/job"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// unsavedMin is how many records and streams a start may have to read, unless the state is much larger.
const unsavedMin = 4096

// Trims and erasures move to a table once they take a part of the memory of a memtable. The part is a divisor, and the
// default is for a store without a limit.
const tableShare, tableBytesDefault = 4, 16 << 20

// saver is the part of the compactor that keeps the file DeletionsName and its tables up to date.
type saver struct {
	b            *Bucket
	d            *deletions // of b
	last         uint64     // the highest number that a table has had
	retired      []retiredTable
	hasFailed    bool // the compactor's last job was one of these, and has failed
	isUnwritable bool // the last saving has failed, and no rereading since

	// A corrupt table is rebuilt by applying the records again, from which new tables follow as usual.
	corrupt     *deletion.Table
	from, upTo  uint64           // the versions of the records that are left
	searched    index.Checkpoint // none of them stands up to this entry
	fillsMemory bool             // the rebuild has used up the memory, so the next table may claim the reserve
}

// next returns the next job, or nil. After a failure the saver misses a turn, or it could starve compactions.
func (s *saver) next() *job.Job {
	if s.hasFailed {
		return nil
	}
	j := s.nextTableRemoval()       // it may free the space that a saving lacks
	if j == nil && s.isUnwritable { // a rebuild can do without new tables
		j = s.nextRereading()
	}
	if j == nil {
		j = s.nextSaving()
	}
	if j == nil {
		j = s.nextRereading()
	}
	return j
}

// saveNow writes a table if one is due, so that a start which reads all records needs no more memory than a running
// bucket. It returns false after a failure.
func (s *saver) saveNow() bool {
	if !s.needsTable() {
		return true
	}
	var err error
	if j := s.nextSaving(); j != nil {
		_, err = j.End(j.Run(job.Unpaced()))
		removeTables(s.b.fs, s.b.dir, s.takeRetired(nil))
	}
	return err == nil
}

// fillsTable says whether the trims and erasures in memory take their part of a memtable's memory.
func (s *saver) fillsTable() bool {
	return s.d.state.Bytes() >= max(1, cmp.Or(s.b.opts.TableBytes, tableBytesDefault)/tableShare)
}

// needsTable says whether trims and erasures have to leave the memory.
func (s *saver) needsTable() bool {
	b, set := s.b, s.d.state
	if set.Bytes() == 0 {
		return false
	}
	isFull := s.fillsTable()
	return (isFull || set.IsSealed() || b.opts.Hooks.Buggify("bucket/deletion-table")) && b.opts.Reserve.Fits(set.Bytes())
}

// nextSaving returns the job of writing the file DeletionsName, and before that a table if one is due. It returns nil
// if little is unsaved.
func (s *saver) nextSaving() *job.Job {
	b, d := s.b, s.d
	j := &job.Job{Purpose: job.Snapshot}
	var merge *deletion.Merge
	isForRebuild := s.fillsMemory && b.compactor.mayCompact() // no compaction can do without the corrupt table
	switch {
	case b.opts.Reserve.IsShort() && !isForRebuild: // the space is for compaction, which frees more
		return nil
	case isForRebuild || s.needsTable():
		d.state.Seal()
		s.last++
		merge = d.state.NewMerge(deletion.MergeOptions{
			FS: b.fs, Dir: b.dir, Cache: b.opts.Keys, Layout: sorted.Layout{Sparse: b.hasSmallIndex},
			Seed: b.deletionsSeed(), Number: s.last, Last: d.last,
			Fits: func(bytes int64) bool { return b.opts.Reserve.Fits(2 * bytes) },
		})
		j.Abandon = merge.Abandon
	case d.state.IsSealed(), d.unsaved == 0:
		return nil
	case d.unsaved < max(unsavedMin, d.state.Len()/32) && !b.opts.Hooks.Buggify("bucket/save-deletions"):
		return nil
	}
	d.unsaved = 0
	j.Run = s.newWrite(merge)
	j.End = func(failed error) (*job.Job, error) {
		s.endSaving(merge, failed)
		return nil, failed
	}
	return j
}

// newWrite takes a snapshot of the deletions, and returns the work of writing it. Without a merge, the tables stay.
func (s *saver) newWrite(merge *deletion.Merge) func(*job.Pace) error {
	b, d := s.b, s.d
	set := d.state.Snapshot()
	saved := SavedDeletions{Last: d.last, records: d.records, hurry: d.hurry, rounds: slices.Clone(d.rounds)}
	saved.debts = make([]savedDebt, len(d.debts))
	for i, o := range d.debts {
		saved.debts[i] = savedDebt{b.segs[i].compacted, o}
	}
	fs, name := b.fs, b.name(DeletionsName)
	seed := b.deletionsSeed()
	return func(p *job.Pace) error {
		tables := set.Tables()
		if merge != nil {
			if err := p.Repeat(merge.Step); err != nil {
				return err
			}
			tables = merge.Tables()
		}
		for _, t := range tables {
			saved.Tables = append(saved.Tables, t.TableInfo)
		}
		saved.state = set.Append(nil)
		return vfs.WriteFile(fs, name, saved.Encode(seed))
	}
}

// endSaving lets the set use the new table, now that the file names it. After a failure the sealed deletions stay in
// memory for the next try.
func (s *saver) endSaving(merge *deletion.Merge, failed error) {
	s.isUnwritable = failed != nil
	switch {
	case merge == nil:
	case failed != nil:
		s.b.opts.Hooks.Sometimes("deletion: table not written")
		merge.GiveUp()
	default:
		s.b.opts.Hooks.Sometimes("deletion: table written")
		if len(merge.Merged()) > 0 {
			s.b.opts.Hooks.Sometimes("deletion: tables merged")
		}
		s.fillsMemory = false
		s.d.state.Use(merge)
		s.retireTables(merge.Merged()...)
	}
}
