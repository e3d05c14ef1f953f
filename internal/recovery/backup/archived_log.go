package backup

import (
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// An archive is restored segment by segment, each whole or not at all. A log goes from its last segment to its first: a
// record deletes what precedes it, so each segment can be compacted as soon as it is downloaded.
//
// In the archive, a tombstone is as long as its event, so logs that are not compacted may not fit on the disk that held
// the store. Compaction is never turned on automatically even so, because its deletions can't be undone afterwards.
//
// The caller downloads the objects in parallel, into a spool. One goroutine reads that and writes the store, so that
// the simulator can run this code. In return, one core decompresses, verifies and packs all data. The names of the
// objects don't tell how large the packed segments will be, so a restore can only warn that they may not fit.

// copiesSegments reports whether the plan restores the logs of an archive as they are.
func (p *Plan) copiesSegments() bool {
	return p.archive != nil && p.Revised == nil && p.Buckets == p.Identity.Buckets
}

// plainPercent is how much of the free space plain segments may take. The rest is for the index, which the first start
// builds.
const plainPercent = 70

// fit decides whether a disk is too small for so many bytes of plain segments.
func (p *Plan) fit(to vfs.FS, bytes int64) error {
	free, err := Room(to)
	p.PacksAll = uint64(bytes) > free/100*plainPercent
	return err
}

// copyArchive fills the buckets of a copy from the archive of its plan.
func (c *Copy) copyArchive() error {
	var logs []*archivedLog
	var order []archivefs.SegmentID
	var bytes int64
	for b := range event.BucketID(c.Identity.Buckets) {
		l := &archivedLog{copy: c, made: Bucket{ID: b}}
		if err := l.open(); err != nil {
			return err
		}
		for _, s := range slices.Backward(l.segments) {
			if !l.finished[s.Number] {
				order = append(order, s.SegmentID)
				bytes += s.Bytes
			}
		}
		logs = append(logs, l)
	}
	c.plan.archive.Expect(order)
	err := c.plan.fit(c.to, bytes)
	for i := 0; i < len(logs) && err == nil; i++ {
		err = logs[i].restore()
		if errors.Is(err, errFlawed) {
			err = c.copyFlawed(event.BucketID(i))
		}
		logs[i] = nil // its deletions take memory
	}
	return err
}

// copyFlawed copies a log like that of a backup, which finds and reports its corrupt ranges.
func (c *Copy) copyFlawed(b event.BucketID) error {
	err := removeBelow(c.to, core.BucketDir(b))
	for err == nil && (len(c.Buckets) <= int(b) || c.reading != nil) {
		_, err = c.Step()
	}
	return err
}

// An archivedLog restores the log of one bucket.
type archivedLog struct {
	copy     *Copy
	segments []archivefs.Segment
	isWhole  bool
	finished map[uint64]bool // the segments that an earlier run has written
	made     Bucket
	keys     *segment.KeyCache

	// Of the segments that were read so far.
	deletions *inspect.Deletions // empty unless the plan compacts
	term      uint64
	stored    int64  // the last commit time
	storedAt  uint64 // the entry that has it
}

// open looks at what the archive and the target have of the log.
func (l *archivedLog) open() error {
	c, b := l.copy, l.made.ID
	if err := errors.Join(makeBucketDir(c.to, b), removeUnfinished(c.to, b)); err != nil {
		return err
	}
	l.segments, l.isWhole = c.plan.archive.Segments(b)
	numbers, err := inspect.Segments(c.to, b)
	l.finished = make(map[uint64]bool)
	for _, number := range numbers {
		l.finished[number] = true
	}
	return err
}

func (l *archivedLog) restore() error {
	c, b := l.copy, l.made.ID
	if !l.isWhole {
		return errFlawed
	}
	l.keys = segment.NewGrowingKeyCache(64, 4096)
	l.deletions = inspect.NewDeletions(c.Identity)
	for i, s := range slices.Backward(l.segments) {
		one := &archivedSegment{Segment: s, log: l, isSealed: i < len(l.segments)-1}
		if err := one.restore(); err != nil {
			return err
		}
		c.plan.archive.Release(s.SegmentID)
	}
	state, err := inspect.ReadState(c.plan.archive, c.Identity, b)
	if err != nil {
		return err
	}
	l.made.Entries = state.Commit
	c.Buckets = append(c.Buckets, l.made)
	c.plan.Choices[b].Stored = l.stored
	c.term = max(c.term, l.term, state.Term, c.Identity.RestoredAt())
	return writeState(c.to, c.Identity, b, segment.State{Term: c.term, Commit: state.Commit})
}

// note takes in what an entry says about the log. It may get an entry several times.
func (l *archivedLog) note(e *segment.Entry) error {
	c := l.copy
	l.term = max(l.term, e.Term)
	c.Identity.Format = max(c.Identity.Format, segment.FormatOf(*e))
	if e.Kind != segment.Transaction {
		return nil
	}
	body, err := segment.DecodeBodyWith(e.Index, e.Data, l.keys)
	if err != nil {
		return errFlawed
	}
	if body.Stored > 0 && e.Index > l.storedAt {
		l.stored, l.storedAt = body.Stored, e.Index
	}
	if c.plan.compacts {
		return l.deletions.Take(e)
	}
	return nil
}

// Any implements [segment.Judge].
func (l *archivedLog) Any() bool { return l.deletions.Any() }

// Fate implements [segment.Judge].
func (l *archivedLog) Fate(ev *event.Event, at event.Place) (event.Fate, error) {
	return l.deletions.Fate(ev, at), nil
}
