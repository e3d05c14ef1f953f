package bucket

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// This file opens, rebuilds and removes the tables of deletions. deletions_saving.go writes them.

// tables is the state of that work.
type tables struct {
	last         uint64 // the highest number that a table has had
	retired      []retiredTable
	hasFailed    bool // the last work was on the snapshot, and has failed
	isUnwritable bool // the last saving has failed, and no rereading since

	// A corrupt table is rebuilt by applying the records again, from which new tables follow as usual.
	corrupt     *deletion.Table
	next, upTo  uint64           // the versions of the records that are left
	searched    index.Checkpoint // none of them stands up to this entry
	fillsMemory bool             // the rebuild has used up the memory, so the next table may claim the reserve
}

// retiredTable is a table that the set no longer has. It stays open for the jobs of the index that were under way then,
// since their snapshots have it.
type retiredTable struct {
	*deletion.Table
	jobs []*index.Job
}

// openTables opens all of some tables, or none.
func (b *Bucket) openTables(infos []deletion.TableInfo) (opened []*deletion.Table, _ error) {
	for _, info := range infos {
		t, err := deletion.OpenTable(info, b.fs, b.dir, b.opts.Keys)
		if err != nil {
			closeTables(opened)
			return nil, err
		}
		opened = append(opened, t)
		b.deletions.tables.last = max(b.deletions.tables.last, info.Number)
		b.opts.Hooks.Sometimes("recovery: table of deletions used")
	}
	return opened, nil
}

func closeTables(tables []*deletion.Table) {
	for _, t := range tables {
		_ = t.Close() // it was synced before it was used
	}
}

// closeAllTables is for Close.
func (b *Bucket) closeAllTables() {
	d := &b.deletions
	closeTables(slices.Concat(d.state.Tables(), b.takeRetired(nil)))
	d.state = deletion.NewSet(d.state.State)
}

// tableBytes returns what the tables take on the disk.
func (b *Bucket) tableBytes() (n int64) {
	for _, t := range b.deletions.state.Tables() {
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

// saveNow writes a table if one is due, so that a start which reads all records needs no more memory than a running
// bucket. It returns false after a failure.
func (b *Bucket) saveNow() bool {
	if !b.needsTable() {
		return true
	}
	w, ok := b.nextSaving().(*saving)
	if !ok {
		return true
	}
	var err error
	for done := false; !done && err == nil; {
		done, err = w.Step(math.MaxInt64)
	}
	b.endSaving(w, err)
	_, _ = (&tableRemoval{b.fs, b.dir, b.takeRetired(nil)}).Step(0) // it has no error
	return err == nil
}

// retireTables is called once the set has lost some tables.
func (b *Bucket) retireTables(tables ...*deletion.Table) {
	b.publishDeletions()
	for _, t := range tables {
		b.deletions.tables.retired = append(b.deletions.tables.retired, retiredTable{t, b.index.Jobs()})
	}
}

// takeRetired returns the retired tables that none of some jobs may need.
func (b *Bucket) takeRetired(running []*index.Job) (free []*deletion.Table) {
	t := &b.deletions.tables
	t.retired = slices.DeleteFunc(t.retired, func(r retiredTable) bool {
		if slices.ContainsFunc(r.jobs, func(j *index.Job) bool { return slices.Contains(running, j) }) {
			return false
		}
		free = append(free, r.Table)
		return true
	})
	return free
}

// nextTableRemoval returns the work of removing retired tables, or nil.
func (b *Bucket) nextTableRemoval() deletion.Work {
	if len(b.deletions.tables.retired) == 0 {
		return nil
	}
	if free := b.takeRetired(b.index.Jobs()); len(free) > 0 {
		return &tableRemoval{b.fs, b.dir, free}
	}
	return nil
}

// tableRemoval is that work. Removing a large file takes too long for the bucket's goroutine.
type tableRemoval struct {
	fs     vfs.FS
	dir    string
	tables []*deletion.Table
}

// Purpose implements [deletion.Purposeful].
func (*tableRemoval) Purpose() deletion.Purpose { return deletion.ForLeftovers }

// Step implements [deletion.Work].
func (w *tableRemoval) Step(int64) (bool, error) {
	tables := w.tables
	w.Abandon()
	for _, t := range tables {
		_ = w.fs.Remove(w.dir + "/" + t.Name()) // after an error, the next start removes it
	}
	return true, nil
}

// Abandon implements [deletion.Work].
func (w *tableRemoval) Abandon() {
	closeTables(w.tables)
	w.tables = nil
}

// A step of a rebuild reads rereadRecords records, but stops at rereadStreams trims: the bucket's goroutine applies
// them while appends wait.
const rereadRecords, rereadStreams = 4096, 8192

// rereading is the work of reading some records again, for the rebuild of a corrupt table.
type rereading struct {
	own       event.PartitionID
	next      uint64 // the version of the record at positions[0]
	positions []segment.Position
	err       error // of the search for the positions
	records   []deletion.Record
}

// corruptTable returns the oldest table that has to be rebuilt, or nil.
func (b *Bucket) corruptTable() *deletion.Table {
	for _, t := range b.deletions.state.Tables() {
		if t.IsCorrupt() {
			return t
		}
	}
	return nil
}

// blockTableRebuilds says whether corruption of the log hides records. A table without them would let deleted events be
// read again.
func (b *Bucket) blockTableRebuilds(isBlocked bool) {
	for _, t := range b.deletions.state.Tables() {
		t.SetRebuildBlocked(isBlocked)
	}
}

// lacksDeletionMemory says whether deletions have used up their memory, and this bucket has enough of them for a table.
func (b *Bucket) lacksDeletionMemory() bool {
	return b.opts.DeletionMemory.IsFull(deletion.Trim) && b.fillsTable()
}

// nextRereading returns that work, or nil if no table is corrupt. While no table can be written, the rebuild uses the
// memory of deletions, and waits at its limit.
func (b *Bucket) nextRereading() deletion.Work {
	d := &b.deletions
	t := &d.tables
	corrupt := b.corruptTable()
	if corrupt == nil {
		return nil
	}
	t.fillsMemory = b.lacksDeletionMemory()
	if t.fillsMemory {
		return nil
	}
	if !slices.Contains(d.state.Tables(), t.corrupt) {
		t.corrupt = corrupt
		t.next = 0
		t.upTo = d.records
		t.searched = index.Checkpoint{}
	}
	w := &rereading{own: event.PartitionID(b.opts.Partitions)}
	for end := min(t.upTo, t.next+rereadRecords); t.next < end; t.next++ { // it passes the records whose loss was accepted
		var err error
		w.positions, err = b.StreamPositions(nil, w.own, deletion.Stream, t.next, end-1, rereadRecords, false)
		w.err = b.unlessCorruptRange(err)
		if len(w.positions) > 0 || w.err != nil || vfs.IsShortage(err) {
			break
		}
	}
	w.next = t.next
	if len(w.positions) == 0 && w.err != nil && b.index.IsCorrupt() {
		return b.newRecordSearch()
	}
	return w
}

// Step implements [deletion.Work].
func (w *rereading) Step(int64) (bool, error) {
	if len(w.positions) == 0 {
		return true, w.err
	}
	var cursor segment.Cursor
	cursor.Plan(w.positions)
	for streams := 0; len(w.records) < len(w.positions) && streams < rereadStreams; {
		record, err := readRecord(&cursor, w.positions[len(w.records)], w.own, w.next+uint64(len(w.records)))
		if err != nil {
			return false, err
		}
		w.records = append(w.records, record)
		streams += len(record.Firsts)
	}
	return true, nil
}

// Abandon implements [deletion.Work].
func (*rereading) Abandon() {}

// recordSearch is a rereading that looks for the records in a segment, frame by frame. It takes the place of a corrupt
// index file, whose own rebuild needs the table.
type recordSearch struct {
	rereading
	log        walk
	partitions int
	upTo       uint64           // the version behind the last record that is wanted
	streams    int              // of the records so far
	searched   index.Checkpoint // the last frame that was read
}

func (b *Bucket) newRecordSearch() *recordSearch {
	t := &b.deletions.tables
	return &recordSearch{
		rereading:  rereading{next: t.next},
		log:        b.walkBehind(t.searched, b.segmentOf(t.searched.Entry+1)),
		partitions: b.opts.Partitions,
		upTo:       min(t.upTo, t.next+rereadRecords),
		searched:   t.searched,
	}
}

// Step implements [deletion.Work]. The last record is applied, so the walk ends before any frame that may change.
func (w *recordSearch) Step(n int64) (bool, error) {
	for n > 0 {
		wanted := w.next + uint64(len(w.records))
		if wanted == w.upTo || w.streams >= rereadStreams {
			return true, nil
		}
		f, at, err := w.log.next()
		if err == io.EOF {
			return true, nil
		} else if err != nil {
			return false, err
		}
		n -= f.Size
		record, ev, _, isRecord := recordIn(&f.Entry, w.partitions)
		if isRecord && uint64(ev.Version) > wanted {
			return false, fmt.Errorf("the log lacks record %d of the deletions: run sierradb verify", wanted)
		}
		if isRecord && uint64(ev.Version) == wanted {
			w.records = append(w.records, record)
			w.streams += len(record.Firsts)
		}
		w.searched = index.Checkpoint{Entry: f.Entry.Index, Offset: at.Offset, CRC: f.CRC}
	}
	return false, nil
}

// endRereading applies the trims and erasures that were read, and drops the corrupt table behind the last record.
func (b *Bucket) endRereading(w *rereading, failed error) {
	d := &b.deletions
	t := &d.tables
	for i := range w.records {
		if r := &w.records[i]; r.Kind.Trims() || r.Kind == deletion.Erase {
			d.state.Apply(r)
		}
	}
	t.next += uint64(len(w.records))
	b.publishDeletions()
	t.fillsMemory = b.lacksDeletionMemory()
	t.isUnwritable = t.isUnwritable && failed == nil
	b.blockTableRebuilds(errors.Is(failed, event.ErrCorrupt) && !errors.Is(failed, sorted.ErrRebuildable))
	if failed != nil || t.next < t.upTo {
		return
	}
	b.opts.Hooks.Sometimes("deletion: corrupt table rebuilt")
	b.opts.Hooks.Observe(&Rebuilt{Bucket: b.opts.Bucket, What: "a corrupt table of deletions was rebuilt from the log"})
	d.state.Drop(t.corrupt)
	d.unsaved += unsavedMin + d.state.Len() // the file still names the table
	b.retireTables(t.corrupt)
	t.corrupt = nil
}

// scrubTable returns the steps that read a table.
func scrubTable(t *deletion.Table) scrubStep {
	check := t.Scrub()
	return func(int64) (int64, bool, error) {
		done, err := check()
		return sorted.CheckBytes, done, err
	}
}
