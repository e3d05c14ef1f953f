package bucket

import (
	"cmp"
	"fmt"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// When segments are compacted, and what is known of that. A compaction has four parts, by turns on the goroutine of the
// bucket and on another one, which does all that takes long:
//
//	NextWork     chooses the segment
//	  rewrite    copies it with tombstones, packs it, syncs it, and reads it back; or finds that it loses nothing
//	WorkDone     gives the copy the segment's name, and has all readers go on with it
//	  retire     syncs the directory, and closes the old file
//	WorkDone     settles the debt

// isDue says whether what a segment owes has to go now. patience is how long deleted content may stay.
func (b *Bucket) isDue(o *debt, wall, patience int64) bool {
	// The compaction takes some of that time, too. If the commit time is ahead by more, nobody knows how long it has been.
	age, slack := wall-o.since, patience/8
	return o.first > 0 && (o.first <= b.deletions.hurry || age >= patience-slack || age < -slack)
}

// Overdue says whether something deleted is in the files for longer than it may be, or stays until somebody helps.
func (b *Bucket) Overdue(wall, patience int64) bool {
	d := &b.deletions
	late := func(o debt) bool { return o.first > 0 && (d.failed != nil || o.since > 0 && wall-o.since > patience) }
	for o := range b.index.Debts() {
		if late(debt{first: o.First, since: o.Since}) {
			return true
		}
	}
	return d.state.Any() && (!b.IsWhole() || d.left != "" && d.left != notLooked || slices.ContainsFunc(d.debts, late))
}

// NeedsSeal says whether the last segment has to be compacted, which can't be while it is that. After a hurry it may
// have to on another replica, whose index could not say where a deletion is. Times are in milliseconds.
func (b *Bucket) NeedsSeal(wall, patience int64) bool {
	d, n := &b.deletions, len(b.segs)
	return n > 0 && len(b.CorruptRanges()) == 0 &&
		(d.hurry.Segment() == uint64(n) || len(d.debts) == n &&
			(b.isDue(&d.debts[n-1], wall, patience) || d.debts[n-1].first > 0 && b.sealFreesSpace()))
}

// NextWork returns what deletions need next, nil if there is nothing or something is under way. The work is to be given
// back with WorkDone, done or not. All applied entries must be durable, since no file may name a record that a crash
// can take. Raft hands out for applying only what the replica has synced.
func (b *Bucket) NextWork(wall, patience int64) deletion.Work {
	d := &b.deletions
	if d.records == 0 && NamesMisfiled(d.left) && !b.opts.ReadOnly {
		d.left = Leftovers(b.fs, b.dir)
	}
	if d.work != nil || b.failed != nil || b.opts.ReadOnly {
		return nil
	}
	if d.records == 0 {
		d.work = b.nextReindex(wall, patience)
		return d.work
	}
	b.wantReserve()
	if d.left != "" {
		d.left = Leftovers(b.fs, b.dir)
	}
	// A repair must find the files as they were.
	if len(b.CorruptRanges()) > 0 {
		return nil
	}
	if !b.opts.Reserve.IsShort() { // that file only saves time, and its failure would delay compaction
		d.work = b.nextSaving()
		if d.work != nil {
			return d.work
		}
	}
	// Each segment has its turn, also if one fails again and again or always has new debts. So has the index.
	for range len(d.debts) + 1 {
		d.turn = (d.turn + 1) % (len(d.debts) + 1)
		if d.turn == len(d.debts) {
			d.work = b.nextReindex(wall, patience)
			if d.work != nil {
				return d.work
			}
			continue
		}
		// Once the next segment has a durable entry, no barrier covers this one, and nothing cuts it.
		if d.turn+1 == len(b.segs) || b.segs[d.turn+1].base > b.applied {
			continue
		}
		o, s := &d.debts[d.turn], b.segs[d.turn]
		if !s.dirty && !b.touchesCorruptRange(d.turn) &&
			(b.isDue(o, wall, patience) || o.expired || 2*o.dead > b.segs[d.turn+1].before-s.before ||
				o.first > 0 && b.opts.Reserve.IsShort()) {
			if b.mayCompact() {
				d.work = b.newRewrite(s)
			}
			return d.work
		}
	}
	b.opts.Reserve.Refill()
	if d.probed {
		d.probed, d.unsaved = false, d.unsaved+unsavedMin // else a start would read those segments again
	}
	return nil
}

// touchesCorruptRange says whether corrupt bytes may stand in a full segment, before, between or behind its entries.
func (b *Bucket) touchesCorruptRange(i int) bool {
	return slices.ContainsFunc(b.corruptRanges, func(h event.CorruptRange) bool {
		return h.First <= b.segs[i+1].base && h.Last+1 >= b.segs[i].base
	})
}

// WorkDone takes work back, with the error that has ended it. It returns what follows, which is under way then.
func (b *Bucket) WorkDone(w deletion.Work, failed error) (next deletion.Work, err error) {
	d := &b.deletions
	if w != d.work {
		return nil, nil // it is that of an earlier copy of the bucket
	}
	switch w := w.(type) {
	case *rewrite:
		if failed == nil {
			next, failed = b.replace(w)
		}
		if failed != nil {
			w.giveUp()
		}
	case *reindex:
		outdated := b.index.Outdated()
		failed = cmp.Or(failed, b.index.Done(w.job))
		if b.index.Outdated() < outdated {
			b.opts.Hooks.Observe(&event.IndexUpgraded{Bucket: b.opts.Bucket, Left: b.index.Outdated()})
		}
	case *retire:
		if failed == nil && w.segment.file == w.file {
			b.settle(w.segment, w.through, w.replaced)
		}
	}
	d.work, d.failed = next, failed
	if next == nil {
		b.returnReserve()
	}
	return next, failed
}

// replace puts the copy of a segment in its place.
func (b *Bucket) replace(w *rewrite) (deletion.Work, error) {
	if err := b.writable("sweep"); err != nil {
		return nil, err
	}
	s := w.segment
	next := &retire{fs: b.fs, dir: b.dir, segment: s, file: w.file, through: deletion.MarkOf(w.through)}
	if !w.needed { // the name of the file may still lack a sync, if an earlier compaction has failed after the rename
		b.opts.Hooks.Sometimes("sweep: nothing to remove")
		return next, nil
	}
	if err := b.fs.Rename(w.temp, s.reader.Name()); err != nil {
		return nil, err
	}
	next.old, next.file, next.replaced = s.file, w.copy, true
	s.use(w.copy)
	if w.judge.removed > 0 {
		b.opts.Hooks.Observe(&event.Compacted{Bucket: b.opts.Bucket, Segment: s.number, Events: w.judge.removed})
	}
	return next, nil
}

// settle notes that a segment shows the records up to a mark, durably. Only a file that was replaced says so itself.
func (b *Bucket) settle(s *logFile, through deletion.Mark, replaced bool) {
	b.opts.Hooks.Sometimes("sweep: done")
	o := b.debtOf(s.number)
	if replaced {
		s.compacted = through
	} else {
		b.deletions.probed = true
	}
	o.restart(through)
	if o.first > 0 {
		o.since = b.stored // it was deleted while the segment was copied
	}
}

// retire is the work that ends a compaction.
type retire struct {
	fs        vfs.FS
	dir       string
	old, file vfs.File
	segment   *logFile // only for the bucket
	through   deletion.Mark
	replaced  bool
}

// Step implements [deletion.Work].
func (w *retire) Step(int64) (bool, error) {
	defer w.Abandon()
	return true, w.fs.SyncDir(w.dir)
}

// Abandon implements [deletion.Work].
func (w *retire) Abandon() {
	if w.old != nil {
		_ = w.old.Close() // nobody wants it any more
		w.old = nil
	}
}

// unpack makes a segment a plain file, which can be written. That has no label, so it is compacted again.
func (b *Bucket) unpack(s *logFile, patches ...packed.Patch) error {
	if !packed.Is(s.file) {
		return nil
	}
	b.opts.Hooks.Sometimes("sweep: segment unpacked")
	s.compacted = 0
	b.debtOf(s.number).restart(0)
	if err := packed.Unpack(b.fs, s.reader.Name(), patches...); err != nil {
		return err
	}
	plain, err := b.fs.Open(s.reader.Name(), vfs.Write)
	if err != nil {
		return err
	}
	old := s.file
	s.use(plain)
	return old.Close()
}

// unpackCut unpacks what recovery is about to cut or to go on with: the segments behind it are lost.
func (r *recovery) unpackCut() error {
	for i, s := range r.b.segs {
		if !r.b.opts.ReadOnly && (i == len(r.b.segs)-1 || s.length != s.end) {
			if err := r.b.unpack(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// Compacted returns up to which place of the log all deletions are out of the bucket's files. If that is not its end,
// why says what is left.
func (b *Bucket) Compacted() (through deletion.Mark, why string) {
	d := &b.deletions
	through = deletion.MarkOf(b.End())
	switch {
	case !b.IsWhole() && (b.hasCommitTimes() || d.state.Any()):
		return 0, fmt.Sprintf("entries are lost in %s, which is not swept: repair it", b.corruptRanges[0].File)
	case d.left != "" && d.state.Any() || NamesMisfiled(d.left):
		return 0, d.left
	}
	left := 0
	for _, o := range d.debts {
		if o.first > 0 {
			through, left = min(through, o.first-1), left+1
		}
	}
	stale := 0
	for o := range b.index.Debts() {
		through, stale = min(through, o.First-1), stale+1
	}
	if left+stale > 0 && d.failed != nil {
		why = "a sweep has failed: " + d.failed.Error()
	} else if left > 0 {
		why = fmt.Sprintf("segments to sweep: %d", left)
	} else if stale > 0 {
		why = fmt.Sprintf("index files to rebuild: %d", stale)
	}
	return through, why
}
