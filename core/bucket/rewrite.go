package bucket

import (
	"errors"
	"fmt"
	"io"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/reserve"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// compactedSuffix ends the name of a segment's compacted copy until the copy replaces the segment. Recovery removes
// such files.
const compactedSuffix = ".swept" + vfs.TempSuffix

// rewrite is the work of copying a segment with tombstones in place of the events that are deleted. It first reads the
// segment up to an event that has to go: an expiry does not know which segments have events of its prefix.
type rewrite struct {
	fs      vfs.FS
	temp    string
	segment *logFile // only for the bucket's goroutine
	file    vfs.File // that the segment had at the beginning
	seed    uint32
	source  walked
	state   *deletion.Set
	through event.Place // of the last record in state
	keys    *segment.KeyCache
	codec   packed.Codec
	blocks  *packed.Cache
	purpose deletion.Purpose
	reserve *reserve.Reserve // which packing must leave alone

	needed bool     // the copy would differ, or be smaller
	log    walk     // over the segment, and then over the copy
	copy   vfs.File // as it is written, and then as it is read
	writer *packed.Writer
	crc    uint32 // of the last frame that was copied
	frame  []byte
	judge  countingJudge // of the frames that are copied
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

func (b *Bucket) newRewrite(s *logFile) *rewrite {
	log := b.walk([]*logFile{s})
	state := b.deletions.state.Snapshot()
	return &rewrite{
		fs: b.fs, temp: s.name() + compactedSuffix, segment: s, file: s.file(), seed: s.seed, source: log.files[0],
		log: log, state: state, through: b.deletions.last, judge: countingJudge{Set: state, partitions: b.opts.Partitions},
		keys: segment.NewKeyCache(keyCacheSize(b.opts)), codec: b.Format().Codec(), reserve: b.opts.Reserve,
		blocks: b.opts.Blocks,
	}
}

// Purpose implements [deletion.Purposeful].
func (w *rewrite) Purpose() deletion.Purpose { return w.purpose }

// Step implements [deletion.Work].
func (w *rewrite) Step(n int64) (done bool, err error) {
	switch {
	case !w.needed:
		done, err = w.probe(checkFactor * n)
	case w.takesReserve():
		err = errReserved
	case w.copy == nil:
		if err = w.begin(); err == nil {
			err = w.write(n)
		}
	case w.writer != nil:
		err = w.write(n)
	default:
		done, err = w.check(checkFactor * n)
	}
	if done && w.needed { // the rename must not wait for the journal
		if drain := drainFor(w.fs, w.source.reader.Name(), wholeFile); drain != nil {
			err = drain()
		}
	}
	if err != nil {
		return false, fmt.Errorf("compact %s: %w", w.source.reader.Name(), err)
	}
	return done, nil
}

// takesReserve says whether packing would write into space that the reserve has released since it began.
func (w *rewrite) takesReserve() bool {
	writes := w.copy == nil || w.writer != nil
	return w.purpose == deletion.ForPacking && writes && !w.reserve.Allows(w.source.end-w.log.off)
}

// checkFactor is about how much faster a segment is read than copied.
const checkFactor = 4

// probe reads until it finds a reason for the copy. It is done if there is none. Tombstones that another node has sent
// take as much space as their events until they are packed. If that was before the first record, the file gets a label
// now: only the loss of its label shows that a repair has brought the events back.
func (w *rewrite) probe(n int64) (done bool, err error) {
	for n > 0 && !w.needed {
		f, at, err := w.log.next()
		if err == io.EOF {
			return true, nil
		} else if err != nil {
			return false, err
		}
		_, changed, err := segment.Compact(&f, w.placeOf(at), w.state, w.keys)
		if err != nil {
			return false, err
		}
		w.needed = changed || f.Entry.HasTombstones() && packed.LabelOf(opened(w.file)) == packed.Label{}
		n -= f.Size
	}
	if w.needed {
		w.log = walk{limit: w.log.limit, files: []walked{w.source}}
	}
	return false, nil
}

func (w *rewrite) placeOf(at index.Location) event.Place {
	return event.Place{Segment: w.source.reader.Number(), Offset: at.Offset}
}

// begin makes the file, and copies header and table.
func (w *rewrite) begin() (err error) {
	if err := w.log.open(); err != nil {
		return err
	}
	head, err := w.log.scan.Bytes(0, int(w.source.start))
	if err != nil {
		return err
	}
	if w.copy, err = w.fs.Open(w.temp, vfs.Write|vfs.Create); err != nil {
		w.copy = nil
		return err
	}
	w.writer = packed.NewWriter(w.copy, w.source.end, labelOf(w.through), w.codec)
	return errors.Join(w.copy.Truncate(0), w.writer.Write(head))
}

// write copies frames.
func (w *rewrite) write(n int64) error {
	for n > 0 {
		f, at, err := w.log.next()
		if err == io.EOF {
			return w.finish()
		} else if err != nil {
			return err
		}
		e, _, err := segment.Compact(&f, w.placeOf(at), &w.judge, w.keys)
		if err != nil {
			return err
		}
		w.frame, w.crc = segment.AppendFrame(w.frame[:0], w.seed, f.PrevCRC, e)
		if w.crc != f.CRC {
			return fmt.Errorf("entry %d would get another checksum", e.Index)
		}
		if err := w.writer.Write(w.frame); err != nil {
			return err
		}
		n -= f.Size
	}
	return nil
}

// finish makes the copy durable, and opens it for reading.
func (w *rewrite) finish() error {
	if err := w.writer.Finish(); err != nil {
		return err
	}
	if err := w.copy.Sync(); err != nil {
		return err
	}
	file, err := w.blocks.Open(w.fs, w.temp, vfs.Write)
	if err != nil {
		return err
	}
	err = w.copy.Close()
	w.copy = file
	w.writer = nil
	w.frame = nil
	back := w.source
	back.reader = segment.NewReader(file, w.temp, back.reader.Number(), w.seed)
	w.log = walk{limit: w.log.limit, files: []walked{back}}
	return err
}

// check reads the copy back from the medium, since it is about to be the only one.
func (w *rewrite) check(n int64) (done bool, err error) {
	for n > 0 {
		f, _, err := w.log.next()
		if err == io.EOF && w.log.last.CRC == w.crc && placeOf(packed.LabelOf(w.copy)).CRC == w.through.CRC {
			return true, nil
		} else if err != nil {
			// Not wrapped: no segment is corrupt.
			return false, fmt.Errorf("its copy does not read as it was written: %v", err)
		}
		n -= f.Size
	}
	return false, nil
}

// Abandon implements [deletion.Work].
func (w *rewrite) Abandon() {
	if w.copy != nil {
		_ = w.copy.Close() // nobody wants it any more
		w.copy = nil
	}
}

// giveUp removes the copy. If that fails, the copy has no deleted event that the segment lacks, so the segment's debt
// keeps anybody from thinking that nothing is left, and the next compaction writes over it.
func (w *rewrite) giveUp() {
	w.Abandon()
	_ = w.fs.Remove(w.temp)
}
