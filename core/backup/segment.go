package backup

import (
	"cmp"
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/inspect"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// writeMax is the most bytes that are written at once.
const writeMax = 1 << 20

// segmentWriter writes the copy of a segment while that is read.
type segmentWriter struct {
	copy    *Copy
	bucket  *Bucket
	segment *inspect.Segment // nil: none has begun
	file    vfs.File
	end     int64 // of what was copied
	written int64 // of that, what is in the file
	buf     []byte
	packed  bool                // file is a whole copy of the packed segment, which will do unless that has corruption
	format  segment.StoreFormat // what its frames need
	worse   bool                // the copy lacks committed entries that the segment of the older backup has
	refusal error               // why neither this segment nor a later one is copied
}

// Segment implements [inspect.Visitor].
func (w *segmentWriter) Segment(s *inspect.Segment) error {
	var err error
	w.segment = s
	w.file, err = w.copy.to.Open(s.Name+vfs.TempSuffix, vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	if err := w.file.Truncate(0); err != nil {
		return err
	}
	if head := w.copy.head; head.segment == s.Number {
		w.worse = head.keep
		if head.to > 0 {
			err = w.copyOlder(olderRun{to: min(head.to, s.Start)})
		}
		return cmp.Or(err, w.copyTo(s.Start))
	}
	if s.Packed != nil {
		if w.packed, err = s.Packed.CopyTo(w.file); err != nil {
			return err
		}
		if w.packed {
			w.end = s.Start
			return nil
		}
		if err := w.file.Truncate(0); err != nil {
			return err
		}
	}
	return w.copyTo(s.Start)
}

// corruptHead is what the older backup has of a segment that begins inside the corruption of an earlier one.
type corruptHead struct {
	segment uint64
	to      int64 // up to here, the older segment is right
	keep    bool  // the older backup has more of the missing entries, for which the copy has no place
}

// findHead returns that for a corrupt place, and the zero value if there is no such segment in the older backup.
func (w *segmentWriter) findHead(d inspect.Corruption, older olderFrames) (head corruptHead, err error) {
	to, id := w.copy.to, w.copy.Identity
	files, err := inspect.Segments(to, w.bucket.ID)
	if err != nil || d.To == 0 || !slices.Contains(files, d.Next) {
		return head, err
	}
	head.segment = d.Next
	if older.last.Segment == d.Next {
		head.to = older.last.To
	} else if older.whole { // only the header is corrupt
		next := inspect.Want{Segment: d.Next, First: d.Last + 1, Last: d.Last + 1, PrevCRC: d.NextCRC}
		run, err := inspect.ReadRun(to, id, w.bucket.ID, next)
		head.to = min(run.To, d.To)
		return head, err
	}
	if !older.whole {
		d.First = max(d.First, older.last.Last+1)
		head.keep, err = w.olderHasAny(&d)
	}
	return head, err
}

// unpack goes on with a plain file, into which parts of the older backup can be put.
func (w *segmentWriter) unpack() error {
	end := w.end
	w.packed, w.end = false, 0
	if err := w.file.Truncate(0); err != nil {
		return err
	}
	return w.copyTo(end)
}

// Frame implements [inspect.Visitor].
func (w *segmentWriter) Frame(off int64, f *segment.Frame) error {
	w.format = max(w.format, segment.FormatOf(f.Entry))
	if w.packed {
		w.end = off + f.Size
		return nil
	}
	return w.copyTo(off + f.Size)
}

// Corruption implements [inspect.Visitor]. What the older backup has of the corrupt entries stays in the copy.
// Other corrupt bytes are copied as they are.
func (w *segmentWriter) Corruption(d *inspect.Corruption) error {
	corruption := Corruption{Corruption: *d}
	defer func() { w.bucket.Corruption = append(w.bucket.Corruption, corruption) }()
	if d.Segment == 0 {
		corruption.Right = true // raft.state is written anew
		return nil
	}
	older, err := w.findOlder(*d)
	corruption.Right = older.whole
	if err != nil {
		return err
	}
	if d.Next > d.Segment {
		if w.copy.head, err = w.findHead(*d, older); err != nil {
			return err
		}
		corruption.OlderKept = w.copy.head.keep
	}
	if err := w.checkTail(d, older); err != nil || w.refusal != nil {
		return err
	}
	if w.segment == nil || d.Segment != w.segment.Number {
		return nil // the file is missing; that of the older backup stays
	}
	if older.unplaced {
		w.worse, corruption.OlderKept = true, true
	}
	if w.packed && d.From < w.segment.Size {
		if err := w.unpack(); err != nil {
			return err
		}
	} else if w.packed {
		return nil // what is missing comes behind it
	}
	if d.From == 0 {
		w.buf, w.end = w.buf[:0], 0 // the header that Segment has copied is corrupt
	}
	if d.Header != nil {
		corruption.Right = true
		w.buf, w.end = append(w.buf, d.Header...), d.To
		return nil
	}
	for _, run := range older.runs {
		if err := w.copyOlder(run); err != nil {
			return err
		}
	}
	switch {
	case d.Next == d.Segment:
		return w.copyTo(d.To)
	case d.Foreign || corruption.Right || older.goesOn: // the older segment is complete
		return nil
	}
	return w.copyTo(w.segment.Size)
}

// olderFrames is what the older backup has of the entries that are missing at a corrupt place.
type olderFrames struct {
	runs   []olderRun   // in the segment in which the corruption begins
	last   inspect.Part // the last row of them
	goesOn bool         // later segments have more
	whole  bool         // nothing is missing then
	// unplaced says that it has more committed entries, for which the copy has no place. A misdirected write may have
	// put later frames there.
	unplaced bool
}

// olderRun is a row of frames that belongs in front of the offset to. The older backup has it displaced by some bytes.
type olderRun struct{ to, displaced int64 }

func (w *segmentWriter) findOlder(d inspect.Corruption) (o olderFrames, err error) {
	for {
		there, parts, err := w.olderParts(d)
		if err != nil {
			return o, err
		}
		o.whole = there.IsWhole(parts)
		if !o.whole {
			if parts, err = w.committedParts(&there, parts); err != nil {
				return o, err
			}
		}
		p, displaced := parts[0], there.From-d.From
		o.runs, o.goesOn = append(o.runs, olderRun{p.To - displaced, displaced}), len(parts) > 1
		o.last = parts[len(parts)-1]
		if o.whole || o.goesOn {
			return o, nil
		}
		if p.To == p.From {
			o.unplaced, err = w.olderHasAny(&d)
			return o, err
		}
		d.From, d.First, d.PrevCRC = p.To-displaced, p.Last+1, p.LastCRC
	}
}

// olderHasAny says whether the older backup has a committed entry that is missing at a corrupt place.
func (w *segmentWriter) olderHasAny(d *inspect.Corruption) (bool, error) {
	last := w.copy.older
	if d.Next > 0 {
		last = min(last, d.Last)
	}
	if last < d.First {
		return false, nil
	}
	entry, _, err := inspect.LastFrame(w.copy.to, w.copy.Identity, w.bucket.ID, last)
	return entry >= d.First, err
}

// olderParts returns what the older backup has of corrupt entries, and the corruption with the offsets in that backup.
func (w *segmentWriter) olderParts(d inspect.Corruption) (inspect.Corruption, []inspect.Part, error) {
	to, id := w.copy.to, w.copy.Identity
	parts, err := inspect.ReadParts(to, id, w.bucket.ID, &d)
	if err != nil || parts[0].To > parts[0].From || len(parts) > 1 || d.From == 0 || d.Next > 0 && d.Missing() == 0 {
		return d, parts, err
	}
	by, err := inspect.Displacement(to, id, w.bucket.ID, &d)
	if err != nil || by == 0 {
		return d, parts, err
	}
	d.From += by
	if d.Next == d.Segment {
		d.To += by
	}
	parts, err = inspect.ReadParts(to, id, w.bucket.ID, &d)
	return d, parts, err
}

// committedParts returns those parts that hold entries which the older backup knows to be committed. The others
// may have been replaced in the log since.
func (w *segmentWriter) committedParts(d *inspect.Corruption, parts []inspect.Part) ([]inspect.Part, error) {
	committed := w.copy.older
	switch {
	case parts[len(parts)-1].Last <= committed:
		return parts, nil
	case committed == 0:
		parts[0].To = parts[0].From
		return parts[:1], nil
	}
	known := *d
	known.Last = max(d.First-1, committed)
	return inspect.ReadParts(w.copy.to, w.copy.Identity, w.bucket.ID, &known)
}

// copyOlder copies a part of the segment from the older backup.
func (w *segmentWriter) copyOlder(run olderRun) error {
	if run.to <= w.end {
		return nil
	}
	f, err := packed.Open(w.copy.to, w.segment.Name, vfs.Read)
	if err != nil {
		return err
	}
	for w.end < run.to && err == nil {
		p := make([]byte, min(run.to-w.end, writeMax))
		var n int
		if n, err = f.ReadAt(p, w.end+run.displaced); n == len(p) {
			err = nil
		}
		w.buf = append(w.buf, p[:n]...)
		w.end += int64(n)
		if err == nil {
			err = w.flush()
		}
	}
	return errors.Join(err, f.Close())
}

// copyTo copies the bytes of the segment up to an offset.
func (w *segmentWriter) copyTo(end int64) error {
	for w.end < end {
		p, err := w.segment.Bytes(w.end, int(min(end-w.end, writeMax)))
		if err != nil || len(p) == 0 {
			return err
		}
		w.buf = append(w.buf, p...)
		w.end += int64(len(p))
		if len(w.buf) >= writeMax {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *segmentWriter) flush() error {
	_, err := w.file.WriteAt(w.buf, w.written)
	w.written += int64(len(w.buf))
	w.copy.Bytes += int64(len(w.buf))
	w.copy.passed(int64(len(w.buf)))
	w.buf = w.buf[:0]
	return err
}

// finish completes the file and gives it its name. err is what ended the walk.
func (w *segmentWriter) finish(err error) error {
	if w.file == nil {
		return err
	}
	if err == nil && w.packed {
		w.copy.Bytes += w.segment.Packed.Stored()
		w.copy.passed(w.end)
	} else if err == nil {
		err = w.flush()
	}
	if err == nil {
		err = w.file.Sync()
	}
	name, to := w.segment.Name, w.copy.to
	err = errors.Join(err, w.file.Close())
	if err != nil || w.worse || w.refusal != nil || w.end == w.segment.Start { // without a frame it is not part of the log
		return errors.Join(err, to.Remove(name+vfs.TempSuffix))
	}
	w.bucket.Copied++
	w.copy.last = w.segment.Number
	if w.bucket.Copied == 1 && !w.copy.again {
		w.copy.written = w.segment.Number
	}
	if err := cmp.Or(w.raiseFormat(), w.raiseTerm()); err != nil {
		return err
	}
	if err := to.Rename(name+vfs.TempSuffix, name); err != nil {
		return err
	}
	return to.SyncDir(core.BucketDir(w.bucket.ID))
}

// raiseFormat makes store.state of the older backup name a format before that has a segment which needs it: older
// programs would take that for corruption. The original may have got that format since the backup began.
func (w *segmentWriter) raiseFormat() error {
	c, needed := w.copy, w.format
	if w.segment.Packed != nil {
		needed = max(needed, segment.FormatOfFile(w.segment.Packed))
	}
	if needed <= c.allowed {
		return nil
	}
	old, _, err := core.ReadIdentity(c.to)
	if err == nil && old.Format < needed {
		old.Format = needed
		err = core.WriteIdentity(c.to, old)
	}
	if err != nil && !errors.Is(err, vfs.ErrNotExist) { // without a store.state nobody opens it
		return err
	}
	c.Identity.Format, c.allowed = max(c.Identity.Format, needed), needed
	return nil
}

// raiseTerm puts the term of the segment's frames into raft.state of the older backup. If the bucket is not copied to
// its end, a lower one would look like corruption.
func (w *segmentWriter) raiseTerm() error {
	c := w.copy
	older, err := inspect.ReadState(c.to, c.Identity, w.bucket.ID)
	if _, term, _ := c.log.Last(); err == nil && older.Valid && older.Term < term {
		return writeState(c.to, c.Identity, w.bucket.ID, segment.State{Term: term, Commit: older.Commit})
	}
	return err
}
