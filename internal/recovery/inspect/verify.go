package inspect

import (
	"cmp"
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// Report is what a bucket holds, and what is corrupt in it.
type Report struct {
	Bucket     event.BucketID
	Holding    Holding
	Segments   int
	Entries    uint64 // valid entries
	Events     uint64 // events of clients in those entries, including deleted events
	Tombstones uint64 // those of Events whose content compaction has removed
	Bytes      int64  // of the valid frames
	Last       uint64 // index of the last entry
	Corruption []Corruption
	Lost       []Lost
	// Frail are the packed segments that have lost no event, but in which one of the two block tables is corrupt.
	Frail []string
	// TicksBack counts the transactions whose tick is below that of the previous transaction, and FirstTickBack is the
	// entry of the first such transaction. This is not corruption: a leader that can't read its last tick may give a
	// lower tick. It disturbs the order across buckets, but loses no event.
	TicksBack, FirstTickBack uint64
}

// FrailCorruption says what is wrong with one of [Report.Frail].
func FrailCorruption(name string) event.CorruptionError {
	return event.CorruptionError{File: name, Reason: "one of the two tables of the packed file is corrupt"}
}

// Verify reads all that a store has of a bucket from the disk, and checks every frame. progress, if not nil, is
// called with the number of bytes that were read since the last call.
func Verify(fs vfs.FS, id core.Identity, b event.BucketID, progress func(bytes int64)) (Report, error) {
	r, _, err := VerifyDeleted(fs, id, b, event.Place{}, progress)
	return r, err
}

func (r *reporter) verify(fs vfs.FS, id core.Identity) error {
	r.deletions = NewDeletions(id)
	r.deletions.onlyErasures = r.onlyErasures
	r.deletions.marks = r.marks
	if r.Holding == ReplicaLost {
		r.Report.Corruption = []Corruption{LostReplica(r.Bucket)}
	}
	if !r.Holding.HasLog() {
		return nil
	}
	l, err := Open(fs, id, r.Bucket)
	if err != nil {
		return err
	}
	l.Evict = true
	r.keys = l.keys
	err = l.Walk(r)
	r.Last, r.Lost = l.last.Index, l.Lost
	r.Frail = slices.DeleteFunc(r.Frail, func(name string) bool {
		return slices.ContainsFunc(r.Report.Corruption, func(d Corruption) bool { return d.File == name })
	})
	return err
}

// VerifyIndex reads the index files and the saved deletions of a bucket, and returns their corruption. All of these
// files can be rebuilt from the log.
func VerifyIndex(fs vfs.FS, id core.Identity, b event.BucketID) (corruption []event.CorruptionError, err error) {
	o := bucket.IndexOptions(fs, core.BucketDir(b), id.Salt, b, id.Partitions)
	names, err := fs.List(o.Dir)
	if err != nil {
		return nil, unlessMissing(err)
	}
	for _, name := range names {
		if !index.IsName(name) {
			continue
		}
		var d *event.CorruptionError
		if _, err := index.ReadFile(o, name, nil); errors.As(err, &d) {
			corruption = append(corruption, *d)
		} else if unlessMissing(err) != nil { // a server may have merged the file with others
			return nil, err
		}
	}
	ofDeletions, err := bucket.VerifyDeletions(fs, o.Dir, segment.Seed(id.Salt, b, 0))
	return append(corruption, ofDeletions...), err
}

// reporter counts what a walk finds.
type reporter struct {
	Report
	progress func(bytes int64)
	unstated int64 // bytes since the last call of progress

	keys         *segment.KeyCache
	segment      uint64      // the number of the segment that is being read
	upTo         event.Place // of the last record that counts
	onlyErasures bool        // see Search
	deletions    *Deletions
	marks        *deletionMarks // see Deletions
	lastSegment  uint64         // the segment of the previous frame
	gaps         []string       // the segments around entries that are missing, also if their loss was accepted
	tick         int64          // of the transaction before
	reached      bool           // the log has the frame of upTo
}

// Segment implements [Visitor].
func (r *reporter) Segment(s *Segment) error {
	r.Segments++
	r.segment = s.Number
	if s.Packed == nil {
		return nil
	}
	whole, err := s.Packed.IsWhole()
	if !whole {
		r.Frail = append(r.Frail, s.Name)
	}
	return err
}

// Frame implements [Visitor].
func (r *reporter) Frame(off int64, f *segment.Frame) error {
	for n := r.lastSegment; f.Entry.Index != r.Last+1 && n <= r.segment; n++ {
		r.gaps = append(r.gaps, SegmentPath(r.Bucket, n))
	}
	r.Entries++
	r.Last = f.Entry.Index
	r.lastSegment = r.segment
	r.Bytes += f.Size
	if f.Entry.Kind == segment.Transaction {
		r.count(&f.Entry)
	}
	r.unstated += f.Size
	if r.unstated >= segment.Lookahead && r.progress != nil {
		r.progress(r.unstated)
		r.unstated = 0
	}
	switch (event.Place{Segment: r.segment, Offset: off, Item: r.upTo.Item}).Compare(r.upTo) {
	case 1:
		if !r.deletions.inRound { // else the first round of a new retention policy counts, too
			return nil
		}
	case 0:
		r.reached = r.upTo.CRC == f.CRC || r.upTo.CRC == 0
	}
	return r.deletions.takeAt(deletion.MarkOf(event.Place{Segment: r.segment, Offset: off}), &f.Entry)
}

// count checks the tick of a transaction and counts its events. The walk has decoded the entry before.
func (r *reporter) count(e *segment.Entry) {
	h, _ := segment.DecodeHead(e.Index, e.Data)
	if h.Tick < r.tick {
		r.TicksBack++
		r.FirstTickBack = cmp.Or(r.FirstTickBack, e.Index)
	}
	r.tick = h.Tick
	if event.IsOwn(h.Partition, r.deletions.partitions) {
		return
	}
	r.Events += uint64(h.Count)
	if !e.HasTombstones() {
		return
	}
	body, _ := segment.DecodeBodyWith(e.Index, e.Data, r.keys)
	for ev := new(event.Event); body.Next(ev); {
		if ev.Fate != event.Kept {
			r.Tombstones++
		}
	}
}

// Corruption implements [Visitor].
func (r *reporter) Corruption(d *Corruption) error {
	r.Report.Corruption = append(r.Report.Corruption, *d)
	return nil
}

// Size returns how many bytes there are to read in all segment files of a store.
func Size(fs vfs.FS, id core.Identity) (int64, error) { return StoredSize(packed.FS(fs), id) }

// StoredSize returns how many bytes the segment files take on the disk, which is less than [Size] if some are packed.
func StoredSize(fs vfs.FS, id core.Identity) (size int64, err error) {
	for b := range id.Buckets {
		n, err := fileSizes(fs, event.BucketID(b))
		if err != nil {
			return 0, err
		}
		size += n
	}
	return size, nil
}

// BucketSize is [Size] for one bucket.
func BucketSize(fs vfs.FS, b event.BucketID) (int64, error) { return fileSizes(packed.FS(fs), b) }

func fileSizes(fs vfs.FS, b event.BucketID) (size int64, err error) {
	files, err := Segments(fs, b)
	if err != nil {
		return 0, err
	}
	for _, n := range files {
		f, err := fs.Open(SegmentPath(b, n), vfs.Read)
		if errors.Is(err, vfs.ErrNotExist) {
			continue // removed since
		}
		if err != nil {
			return 0, err
		}
		n, err := f.Size()
		if err = errors.Join(err, f.Close()); err != nil {
			return 0, err
		}
		size += n
	}
	return size, nil
}
