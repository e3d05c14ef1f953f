package bucket

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// This file opens, rebuilds and removes the tables of deletions. deletions_saving.go writes them.

// retiredTable is a table that the set no longer has. It stays open for the jobs of the index that were under way then,
// since their snapshots have it.
type retiredTable struct {
	*deletion.Table
	jobs []*index.Job
}

// openTables opens all of some tables, or none.
func (s *saver) openTables(infos []deletion.TableInfo) (opened []*deletion.Table, _ error) {
	for _, info := range infos {
		t, err := deletion.OpenTable(info, s.b.fs, s.b.dir, s.b.opts.Keys)
		if err != nil {
			closeTables(opened)
			return nil, err
		}
		opened = append(opened, t)
		s.last = max(s.last, info.Number)
		s.b.opts.Hooks.Sometimes("recovery: table of deletions used")
	}
	return opened, nil
}

func closeTables(tables []*deletion.Table) {
	for _, t := range tables {
		_ = t.Close() // it was synced before it was used
	}
}

// closeAllTables is for Close.
func (s *saver) closeAllTables() {
	d := s.d
	closeTables(slices.Concat(d.state.Tables(), s.takeRetired(nil)))
	d.state = deletion.NewSet(d.state.State)
}

// tableBytes returns what the tables take on the disk.
func (d *deletions) tableBytes() (n int64) {
	for _, t := range d.state.Tables() {
		n += t.Size()
	}
	return n
}

// removeUnusedTables removes the tables that a crash has left, or that a file named which was not adopted.
func (r *recovery) removeUnusedTables() {
	b := r.b
	for _, name := range r.tableFiles {
		isUsed := slices.ContainsFunc(b.deletions.state.Tables(), func(t *deletion.Table) bool { return t.Name() == name })
		if !isUsed && r.mayWriteTables() {
			_ = b.fs.Remove(b.name(name)) // it only takes space, and the next start tries again
		}
	}
}

// mayWriteTables says whether recovery may change the tables. A repair must find the files as they were.
func (r *recovery) mayWriteTables() bool {
	return !r.b.opts.ReadOnly && r.b.frozen == nil && len(r.b.CorruptRanges()) == 0
}

// retireTables is called once the set has lost some tables.
func (s *saver) retireTables(tables ...*deletion.Table) {
	s.b.publishDeletions()
	for _, t := range tables {
		s.retired = append(s.retired, retiredTable{t, s.b.index.Jobs()})
	}
}

// takeRetired returns the retired tables that none of some jobs may need.
func (s *saver) takeRetired(running []*index.Job) (free []*deletion.Table) {
	s.retired = slices.DeleteFunc(s.retired, func(r retiredTable) bool {
		if slices.ContainsFunc(r.jobs, func(j *index.Job) bool { return slices.Contains(running, j) }) {
			return false
		}
		free = append(free, r.Table)
		return true
	})
	return free
}

// nextTableRemoval returns the job of removing retired tables, or nil. A large file takes too long for the replica.
func (s *saver) nextTableRemoval() *job.Job {
	if len(s.retired) == 0 {
		return nil
	}
	free := s.takeRetired(s.b.index.Jobs())
	if len(free) == 0 {
		return nil
	}
	fs, dir := s.b.fs, s.b.dir
	return &job.Job{Purpose: job.Leftovers, Abandon: func() { closeTables(free) }, Run: func(*job.Pace) error {
		removeTables(fs, dir, free)
		free = nil
		return nil
	}}
}

func removeTables(fs vfs.FS, dir string, tables []*deletion.Table) {
	closeTables(tables)
	for _, t := range tables {
		_ = fs.Remove(dir + "/" + t.Name()) // after an error, the next start removes it
	}
}

// A step of a rebuild reads rereadRecords records, but stops at rereadStreams trims: the bucket's goroutine applies
// them while appends wait.
const rereadRecords, rereadStreams = 4096, 8192

// rereading is some records that are read again, for the rebuild of a corrupt table.
type rereading struct {
	partitions int
	next       uint64 // the version of the record behind them
	records    []deletion.Record
	streams    int              // of the records
	searched   index.Checkpoint // the last frame that search has read
}

func (w *rereading) add(r deletion.Record) {
	w.records = append(w.records, r)
	w.streams += len(r.Firsts)
	w.next++
}

// corruptTable returns the oldest table that has to be rebuilt, or nil.
func (d *deletions) corruptTable() *deletion.Table {
	for _, t := range d.state.Tables() {
		if t.IsCorrupt() {
			return t
		}
	}
	return nil
}

// blockTableRebuilds says whether corruption of the log hides records. A table without them would let deleted events be
// read again.
func (d *deletions) blockTableRebuilds(isBlocked bool) {
	for _, t := range d.state.Tables() {
		t.SetRebuildBlocked(isBlocked)
	}
}

// lacksDeletionMemory says whether deletions have used up their memory, and this bucket has enough of them for a table.
func (s *saver) lacksDeletionMemory() bool {
	return s.b.opts.DeletionMemory.IsFull(deletion.Trim) && s.fillsTable()
}

// nextRereading returns that job, or nil if no table is corrupt. While no table can be written, the rebuild uses the
// memory of deletions, and waits at its limit.
func (s *saver) nextRereading() *job.Job {
	b, d := s.b, s.d
	corrupt := d.corruptTable()
	if corrupt == nil {
		return nil
	}
	s.fillsMemory = s.lacksDeletionMemory()
	if s.fillsMemory {
		return nil
	}
	if !slices.Contains(d.state.Tables(), s.corrupt) {
		s.corrupt = corrupt
		s.from = 0
		s.upTo = d.records
		s.searched = index.Checkpoint{}
	}
	positions, err := s.findRecords()
	w := &rereading{partitions: b.opts.Partitions, next: s.from, searched: s.searched}
	run := func(*job.Pace) error { return err }
	if len(positions) > 0 {
		run = func(*job.Pace) error { return w.read(positions) }
	} else if err != nil && b.index.IsCorrupt() {
		log := b.walkBehind(s.searched, b.segmentOf(s.searched.Entry+1))
		upTo := min(s.upTo, s.from+rereadRecords)
		run = func(p *job.Pace) error { return w.search(p, &log, upTo) }
	}
	return &job.Job{Purpose: job.Snapshot, Run: run, End: func(failed error) (*job.Job, error) {
		s.endRereading(w, failed)
		return nil, failed
	}}
}

// findRecords returns the positions of the next records. It passes those whose loss was accepted.
func (s *saver) findRecords() ([]segment.Position, error) {
	own := event.PartitionID(s.b.opts.Partitions)
	for end := min(s.upTo, s.from+rereadRecords); s.from < end; s.from++ {
		positions, err := s.b.StreamPositions(nil, own, deletion.Stream, s.from, end-1, rereadRecords, false)
		if failed := s.b.unlessCorruptRange(err); len(positions) > 0 || failed != nil || vfs.IsShortage(err) {
			return positions, failed
		}
	}
	return nil, nil
}

func (w *rereading) read(positions []segment.Position) error {
	var cursor segment.Cursor
	cursor.Plan(positions)
	for len(w.records) < len(positions) && w.streams < rereadStreams {
		record, err := readRecord(&cursor, positions[len(w.records)], event.PartitionID(w.partitions), w.next)
		if err != nil {
			return err
		}
		w.add(record)
	}
	return nil
}

// search looks for the records below a version in a segment, frame by frame. It takes the place of a corrupt index
// file, whose own rebuild needs the table. The last record is applied, so it ends before any frame that may change.
func (w *rereading) search(p *job.Pace, log *walk, upTo uint64) error {
	for w.next < upTo && w.streams < rereadStreams {
		f, at, err := log.next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		record, ev, _, isRecord := recordIn(&f.Entry, w.partitions)
		if isRecord && uint64(ev.Version) > w.next {
			return fmt.Errorf("the log lacks record %d of the deletions: run sierradb verify", w.next)
		}
		if isRecord && uint64(ev.Version) == w.next {
			w.add(record)
		}
		w.searched = index.Checkpoint{Entry: f.Entry.Index, Offset: at.Offset, CRC: f.CRC}
		p.Spend(f.Size)
	}
	return nil
}

// endRereading applies the trims and erasures that were read, and drops the corrupt table behind the last record.
func (s *saver) endRereading(w *rereading, failed error) {
	b, d := s.b, s.d
	for i := range w.records {
		if r := &w.records[i]; r.Kind.Trims() || r.Kind == deletion.Erase {
			d.state.Apply(r)
		}
	}
	s.from, s.searched = w.next, w.searched
	b.publishDeletions()
	s.fillsMemory = s.lacksDeletionMemory()
	s.isUnwritable = s.isUnwritable && failed == nil
	d.blockTableRebuilds(errors.Is(failed, event.ErrCorrupt) && !errors.Is(failed, sorted.ErrRebuildable))
	if failed != nil || s.from < s.upTo {
		return
	}
	b.opts.Hooks.Sometimes("deletion: corrupt table rebuilt")
	b.opts.Hooks.Observe(&Rebuilt{Bucket: b.opts.Bucket, What: "a corrupt table of deletions was rebuilt from the log"})
	d.state.Drop(s.corrupt)
	d.unsaved += unsavedMin + d.state.Len() // the file still names the table
	s.retireTables(s.corrupt)
	s.corrupt = nil
}
