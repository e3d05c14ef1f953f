package bucket

import (
	"cmp"
	"fmt"
	"io"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// compactedSuffix ends the name of a segment's compacted copy until the copy replaces the segment. Recovery removes
// such files.
const compactedSuffix = ".swept" + vfs.TempSuffix

// checkFactor is about how much faster a segment is read than copied.
const checkFactor = 4

// rewrite is a copy of a segment with tombstones in place of the events that are deleted.
type rewrite struct {
	replacement
	seed    uint32
	source  walked
	limit   int64         // of a frame's size
	judge   countingJudge // of the frames that are copied
	through event.Place   // of the last record that judge has
	keys    *segment.KeyCache
	blocks  *packed.Cache
}

// countingJudge counts the events of clients whose content a compaction removes.
type countingJudge struct {
	*deletion.Set
	partitions int
	removed    uint64
}

func (j *countingJudge) Fate(ev *event.Event, at event.Place) (event.Fate, error) {
	fate, err := j.Set.Fate(ev, at)
	if ev.Fate == event.Kept && fate != event.Kept && !event.IsOwn(ev.Partition, j.partitions) {
		j.removed++
	}
	return fate, err
}

// newRewrite returns the job of compacting or packing a segment.
func (c *compactor) newRewrite(s *logFile, purpose job.Purpose) *job.Job {
	b := c.b
	log := b.walk([]*logFile{s})
	w := &rewrite{
		replacement: c.newReplacement(s, purpose, compactedSuffix), seed: s.seed, source: log.files[0], limit: log.limit,
		judge: countingJudge{Set: b.deletions.state.Snapshot(), partitions: b.opts.Partitions}, through: b.deletions.last,
		keys: segment.NewKeyCache(keyCacheSize(b.opts)), blocks: b.opts.Blocks,
	}
	run := func(p *job.Pace) error { return annotate(w.run(p), "compact", w.source.reader.Name()) }
	end := func(failed error) (*job.Job, error) { return c.endRewrite(w, failed) }
	return &job.Job{Purpose: purpose, Run: run, End: end, Abandon: w.abandon}
}

func (w *rewrite) run(p *job.Pace) error {
	if w.purpose == job.Compaction { // an expiry does not know which segments have events of its prefix
		if isNeeded, err := w.probe(p); !isNeeded {
			return err
		}
		p.Pause()
	}
	lastCRC, err := w.write(p)
	if err == nil {
		err = w.syncAndReopen()
	}
	if err != nil {
		return err
	}
	p.Pause()
	if err := w.check(p, lastCRC); err != nil {
		return err
	}
	if drain := drainFor(w.fs, w.source.reader.Name(), wholeFile); drain != nil {
		return drain() // the rename must not wait for the journal
	}
	return nil
}

// probe reads until it finds a reason for the copy. Tombstones that another node has sent take as much space as their
// events until they are packed. If that was before the first record, the file gets a label now: only the loss of its
// label shows that a repair has brought the events back.
func (w *rewrite) probe(p *job.Pace) (isNeeded bool, _ error) {
	log := walk{limit: w.limit, files: []walked{w.source}}
	for {
		f, at, err := log.next()
		if err == io.EOF {
			return false, nil
		} else if err != nil {
			return false, err
		}
		_, changed, err := segment.Compact(&f, w.placeOf(at), w.judge.Set, w.keys)
		if err != nil {
			return false, err
		}
		if changed || f.Entry.HasTombstones() && packed.LabelOf(opened(w.file)) == (packed.Label{}) {
			return true, nil
		}
		p.Spend(f.Size / checkFactor)
	}
}

func (w *rewrite) placeOf(at index.Location) event.Place {
	return event.Place{Segment: w.source.reader.Number(), Offset: at.Offset}
}

// write copies the segment, and returns the checksum of its last frame.
func (w *rewrite) write(p *job.Pace) (crc uint32, _ error) {
	log := walk{limit: w.limit, files: []walked{w.source}}
	out, err := w.begin(&log)
	if err != nil {
		return 0, err
	}
	var frame []byte
	for {
		f, at, err := log.next()
		if err == io.EOF {
			return crc, out.Finish()
		} else if err != nil {
			return 0, err
		}
		e, _, err := segment.Compact(&f, w.placeOf(at), &w.judge, w.keys)
		if err != nil {
			return 0, err
		}
		frame, crc = segment.AppendFrame(frame[:0], w.seed, f.PrevCRC, e)
		if crc != f.CRC {
			return 0, fmt.Errorf("entry %d would get another checksum", e.Index)
		}
		if err := out.Write(frame); err != nil {
			return 0, err
		}
		if hasPaused := p.Spend(f.Size); hasPaused && w.takesReserve(log.off) {
			return 0, errReserved
		}
	}
}

// begin makes the file, and copies header and table.
func (w *rewrite) begin(log *walk) (*packed.Writer, error) {
	if w.takesReserve(0) {
		return nil, errReserved
	}
	if err := log.open(); err != nil {
		return nil, err
	}
	head, err := log.scan.Bytes(0, int(w.source.start))
	if err == nil {
		err = w.create()
	}
	if err != nil {
		return nil, err
	}
	out := packed.NewWriter(w.copy, w.source.end, labelOf(w.through))
	return out, out.Write(head)
}

// takesReserve says whether packing from an offset on would write into space that the reserve has released.
func (w *rewrite) takesReserve(from int64) bool {
	return w.purpose == job.Packing && !w.reserve.Allows(w.source.end-from)
}

// syncAndReopen makes the copy durable, and opens it for reading.
func (w *rewrite) syncAndReopen() error {
	if err := w.copy.Sync(); err != nil {
		return err
	}
	file, err := w.blocks.Open(w.fs, w.temp, vfs.Write)
	if err != nil {
		return err
	}
	err = w.copy.Close()
	w.copy = file
	return err
}

// check reads the copy back from the medium, since it is about to be the only one.
func (w *rewrite) check(p *job.Pace, lastCRC uint32) error {
	back := w.source
	back.reader = segment.NewReader(w.copy, w.temp, back.reader.Number(), w.seed)
	log := walk{limit: w.limit, files: []walked{back}}
	for {
		f, _, err := log.next()
		if err == io.EOF && log.last.CRC == lastCRC && placeOf(packed.LabelOf(w.copy)).CRC == w.through.CRC {
			return nil
		} else if err != nil {
			return fmt.Errorf("its copy does not read as it was written: %v", err) // not wrapped: no segment is corrupt
		}
		p.Spend(f.Size / checkFactor)
	}
}

func (c *compactor) endRewrite(w *rewrite, failed error) (*job.Job, error) {
	o := &c.b.opts
	next, err := w.install(cmp.Or(failed, c.b.writable("compaction")))
	switch {
	case err != nil:
		// A copy that stays has no deleted event that the segment lacks. So the segment's debt keeps anybody from
		// thinking that nothing is left, and the next compaction writes over the copy.
		_ = w.giveUp()
		return nil, err
	case w.copy == nil:
		o.Hooks.Sometimes("compaction: nothing to remove")
	case w.purpose == job.Packing:
		o.Hooks.Sometimes("compaction: segment packed")
	}
	if w.judge.removed > 0 {
		o.Hooks.Observe(&fact.Compacted{Bucket: o.Bucket, Segment: w.segment.number, Events: w.judge.removed})
	}
	next.End = func(failed error) (*job.Job, error) {
		if failed == nil {
			c.settle(w.segment, deletion.MarkOf(w.through), w.copy != nil)
		}
		return nil, failed
	}
	return next, nil
}

// settle notes that a segment's file durably reflects all records up to through. Only a file that was replaced says so
// in its label. For a segment that had nothing to remove, the file DeletionsName has to remember it.
func (c *compactor) settle(s *logFile, through deletion.Mark, replaced bool) {
	c.b.opts.Hooks.Sometimes("compaction: done")
	o := c.b.debtOf(s.number)
	if replaced {
		s.compacted = through
	} else {
		c.probed = true
	}
	o.restart(through)
	if o.first > 0 {
		o.since = c.b.stored // events were deleted while the segment was copied
	}
}
