package backup

import (
	"bytes"
	"errors"
	"io"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// writeMax is the most bytes that are written at once.
const writeMax = 1 << 20

// errReadAgain ends the first reading of a bucket at its first corruption. If the server was restarted meanwhile, what
// was not committed may have changed between two steps. Real corruption is still there when the bucket is read again.
var errReadAgain = errors.New("the bucket has to be read again")

// An action is what a segmentWriter does with the next bytes of the segment.
type action uint8

const (
	comparing action = iota // the older file has had all bytes so far
	appending               // the older file has ended, and gets them
	replacing               // a temporary file gets them
	packing                 // a temporary file has the whole packed segment already
	keeping                 // nothing: the older file differs, and a corrupt segment must not replace it
)

// segmentWriter brings the copy of a segment up to date while the segment is read. The file of the older backup is left
// as it is if it has the same bytes, and extended if it has their beginning. Corrupt bytes of the original are not
// compared, so the older file keeps what it has there. Any other file is replaced, unless the segment is corrupt.
type segmentWriter struct {
	copy      *Copy
	bucket    *Bucket
	segment   *inspect.Segment // nil: none has begun
	older     vfs.File         // nil: the older backup lacks the segment
	olderSize int64
	file      vfs.File // what is written
	action    action
	extends   bool // the temporary file begins with all of the older one

	written int64  // the copy has the bytes up to here
	buf     []byte // the bytes that follow
	theirs  []byte // the older file's bytes, while they are compared

	format     segment.StoreFormat // what the frames need
	term       uint64              // of the last frame
	hasContent bool                // it has frames or corrupt bytes: a header alone is not part of the log
	corrupt    bool                // it has corrupt bytes that the log before them can't supply
	refusal    error               // why neither this segment nor a later one is copied
}

// Segment implements [inspect.Visitor].
func (w *segmentWriter) Segment(s *inspect.Segment) error {
	w.segment = s
	older, err := packed.Open(w.copy.to, s.Name, vfs.Read)
	if err == nil {
		w.older = older
		w.olderSize, err = older.Size()
	}
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	w.corrupt = w.copy.reading.corruptHead == s.Number
	if w.older == nil || !isPackedAlike(s.Packed, w.older) {
		if err := w.replace(s.Packed); err != nil {
			return err
		}
	}
	if w.corrupt {
		return w.takeCorrupt(s.Start)
	}
	return nil
}

// isPackedAlike reports whether two files are both plain, or both compacted equally far.
func isPackedAlike(ours *packed.File, theirs vfs.File) bool {
	p, isPacked := theirs.(*packed.File)
	if ours == nil || !isPacked {
		return ours == nil && !isPacked
	}
	return packed.LabelOf(ours) == packed.LabelOf(p) && ours.Fingerprint() == p.Fingerprint()
}

// Frame implements [inspect.Visitor].
func (w *segmentWriter) Frame(off int64, f *segment.Frame) error {
	w.format = max(w.format, segment.FormatOf(f.Entry))
	w.term = f.Entry.Term
	w.hasContent = true
	end := off + f.Size
	if err := w.take(end); err != nil {
		return err
	}
	switch {
	case end == w.segment.Size: // a packed segment can be copied only while the walk has it open
		return w.flush(w.segment.Packed)
	case w.action == packing && w.copy.reading.log.EndsWith(f.Entry.Index):
		return w.unpack()
	}
	return nil
}

// Corruption implements [inspect.Visitor].
func (w *segmentWriter) Corruption(d *inspect.Corruption) error {
	c, r := w.copy, w.copy.reading
	if !c.again {
		return errReadAgain
	}
	if d.Segment == 0 { // raft.state is written anew
		w.bucket.Corruption = append(w.bucket.Corruption, Corruption{Corruption: *d, Right: true})
		return nil
	}
	if err := r.noteCorruption(c, d); err != nil {
		return err
	}
	if d.Header != nil {
		w.bucket.Corruption = append(w.bucket.Corruption, Corruption{Corruption: *d, Right: true})
		return w.putHeader(d.Header)
	}
	w.refusal = r.tail.check(w.bucket.ID, d)
	if w.refusal != nil {
		return w.refusal
	}
	parts, err := inspect.ReadParts(c.to, c.Identity, w.bucket.ID, d)
	if err != nil {
		return err
	}
	isRight := d.IsWhole(parts)
	w.bucket.Corruption = append(w.bucket.Corruption, Corruption{Corruption: *d, Right: isRight})
	if w.segment == nil || d.Segment != w.segment.Number {
		return nil // the file is missing; that of the older backup stays
	}
	if err := w.beginCorruption(d.From); err != nil {
		return err
	}
	switch {
	case d.Next == d.Segment:
		return w.takeCorrupt(d.To)
	case d.Foreign || isRight:
		return w.takeCorrupt(w.endOfOlder())
	}
	return w.takeCorrupt(max(w.segment.Size, w.endOfOlder()))
}

// endOfOlder returns up to where the older file stays if the rest of the segment is corrupt.
func (w *segmentWriter) endOfOlder() int64 {
	if w.action == comparing {
		return w.olderSize
	}
	return 0
}

// putHeader takes the right header in place of the corrupt one.
func (w *segmentWriter) putHeader(header []byte) error {
	if w.action == packing {
		if err := w.unpack(); err != nil {
			return err
		}
	}
	w.buf = append(w.buf, header...)
	return w.flush(nil)
}

// beginCorruption settles what becomes of the bytes before a corrupt range.
func (w *segmentWriter) beginCorruption(from int64) error {
	if err := w.take(from); err != nil {
		return err
	}
	w.corrupt = true
	isReplaced := w.action == packing || w.action == replacing && !w.extends
	switch {
	case isReplaced && w.older != nil:
		w.action = keeping
		return nil
	case w.action == packing:
		return w.unpack()
	}
	return w.flush(nil)
}

// take takes the bytes of the segment up to an offset.
func (w *segmentWriter) take(end int64) error {
	if w.action == packing || w.action == keeping {
		w.written = end
	}
	for at := w.written + int64(len(w.buf)); at < end; at = w.written + int64(len(w.buf)) {
		p, err := w.segment.Bytes(at, int(min(end-at, writeMax)))
		if err != nil || len(p) == 0 {
			return err
		}
		w.buf = append(w.buf, p...)
		if len(w.buf) >= writeMax {
			if err := w.flush(nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// takeCorrupt takes corrupt bytes up to an offset, as far as the older file has nothing in their place.
func (w *segmentWriter) takeCorrupt(end int64) error {
	if w.action == comparing {
		w.written = max(w.written, min(end, w.olderSize))
	}
	w.hasContent = w.hasContent || end > w.segment.Start
	return w.take(end)
}

// flush compares or writes the bytes in the buffer. whole is as in replace.
func (w *segmentWriter) flush(whole *packed.File) error {
	rest := w.buf
	w.buf = w.buf[:0]
	w.copy.passed(int64(len(rest)))
	end := w.written + int64(len(rest))
	if w.action == comparing {
		n := min(int64(len(rest)), w.olderSize-w.written)
		theirs, err := w.readOlder(w.written, n)
		if err != nil {
			return err
		}
		if bytes.Equal(theirs, rest[:n]) {
			w.written += n
			rest = rest[n:]
			if len(rest) > 0 {
				err = w.extend()
			}
		} else {
			err = w.replace(whole)
		}
		if err != nil {
			return err
		}
	}
	if w.action == appending {
		if err := w.announce(); err != nil {
			return err
		}
	}
	var err error
	if w.action == appending || w.action == replacing {
		err = w.write(rest, w.written)
	}
	w.written = end
	return err
}

func (w *segmentWriter) readOlder(off, n int64) ([]byte, error) {
	if int64(cap(w.theirs)) < n {
		w.theirs = make([]byte, n)
	}
	got, err := w.older.ReadAt(w.theirs[:n], off)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return w.theirs[:got], err
}

func (w *segmentWriter) write(p []byte, off int64) error {
	w.copy.Bytes += int64(len(p))
	_, err := w.file.WriteAt(p, off)
	return err
}

// extend goes on behind the end of the older file, in that file or else in a copy of it.
func (w *segmentWriter) extend() error {
	may, err := w.mayAppend()
	if err != nil {
		return err
	}
	if may {
		// A file that is write-protected can still be replaced.
		if f, err := w.copy.to.Open(w.segment.Name, vfs.Write); err == nil {
			w.file = f
			w.action = appending
			w.format = max(w.format, segment.Format6)
			return nil
		}
	}
	w.extends = true
	return w.beginTemp(nil)
}

// mayAppend reports whether the older file may be changed in place. It must be the last one of its log, no other
// generation of the backup may share it, and raft.state must be able to announce the append, which takes format 6.
func (w *segmentWriter) mayAppend() (bool, error) {
	c := w.copy
	isLast := w.segment.Number == c.reading.lastOlder
	isShared := c.o.HasLinks != nil && c.o.HasLinks(w.segment.Name)
	if !isLast || isShared || packed.Is(w.older) || c.Identity.Format < segment.Format6 {
		return false, nil
	}
	state, err := inspect.ReadState(c.to, c.Identity, w.bucket.ID)
	return state.Valid, err
}

// replace goes on with a file that will take the place of the older one, unless the segment is corrupt. If whole is not
// nil, the new file is a copy of that packed segment.
func (w *segmentWriter) replace(whole *packed.File) error {
	if w.corrupt && w.older != nil {
		w.action = keeping
		return nil
	}
	if w.corrupt {
		whole = nil
	}
	return w.beginTemp(whole)
}

// beginTemp begins the temporary file, with the bytes that were compared so far.
func (w *segmentWriter) beginTemp(whole *packed.File) error {
	f, err := w.copy.to.Open(w.segment.Name+vfs.TempSuffix, vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	w.file = f
	w.action = replacing
	if err := f.Truncate(0); err != nil {
		return err
	}
	if whole != nil {
		isWhole, err := whole.CopyTo(f)
		if err != nil || isWhole {
			w.action = packing
			return err
		}
		if err := f.Truncate(0); err != nil {
			return err
		}
	}
	for off := int64(0); off < w.written; off += writeMax {
		p, err := w.readOlder(off, min(w.written-off, writeMax))
		if err == nil {
			err = w.write(p, off)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unpack goes on with a plain file in place of the packed one.
func (w *segmentWriter) unpack() error {
	end := w.written
	w.action = replacing
	w.written = 0
	if err := w.file.Truncate(0); err != nil {
		return err
	}
	return w.take(end)
}

// finish completes the file. err is what ended the walk.
func (w *segmentWriter) finish(err error) error {
	if err == nil && w.hasContent {
		err = w.flush(nil)
	}
	if err == nil && w.hasContent && w.action == comparing && w.written < w.olderSize {
		err = w.replace(nil) // the rest of the older file is torn, or was never committed
	}
	isWritten := err == nil && w.hasContent && w.action != comparing && w.action != keeping
	if isWritten || w.action == appending { // what was appended stays, also if the walk has failed
		err = errors.Join(err, w.file.Sync())
	}
	for _, f := range []vfs.File{w.older, w.file} {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	if w.file != nil && w.action != appending {
		if err != nil || !isWritten {
			err = errors.Join(err, w.copy.to.Remove(w.segment.Name+vfs.TempSuffix))
		} else {
			err = w.rename()
		}
	}
	if err == nil && w.hasContent {
		w.record(isWritten)
	}
	return err
}

// rename gives the temporary file its name.
func (w *segmentWriter) rename() error {
	if err := w.announce(); err != nil {
		return err
	}
	to := w.copy.to
	if err := to.Rename(w.segment.Name+vfs.TempSuffix, w.segment.Name); err != nil {
		return err
	}
	return to.SyncDir(core.BucketDir(w.bucket.ID))
}

// record notes what has become of the segment.
func (w *segmentWriter) record(isWritten bool) {
	c := w.copy
	r := w.copy.reading
	number := w.segment.Number
	if w.action == packing {
		c.Bytes += w.segment.Packed.Stored()
		c.passed(w.written)
	}
	c.count(w.bucket, number, isWritten)
	r.last = number
	r.isShort = w.action == keeping
	if isWritten && w.segment.Packed != nil {
		c.round.noteCompacted(w.bucket.ID)
	}
	isTouched := false
	for i := range w.bucket.Corruption {
		if d := &w.bucket.Corruption[i]; d.Segment > 0 && touches(&d.Corruption, number) {
			isTouched = true
			d.OlderKept = d.OlderKept || w.action == keeping
			d.Right = d.Right && !d.OlderKept
		}
	}
	if !isTouched {
		r.reread.remove(number)
	}
}

// announce makes the files of the older backup allow the frames that it is about to get. If the bucket is not copied to
// its end, a lower term in raft.state would look like corruption. So would a torn append, since the frames behind the
// gap name commits. raft.state therefore calls all entries above its commit index one batch, until the bucket is done.
func (w *segmentWriter) announce() error {
	if err := w.raiseFormat(); err != nil {
		return err
	}
	c := w.copy
	older, err := inspect.ReadState(c.to, c.Identity, w.bucket.ID)
	if err != nil || !older.Valid {
		return err
	}
	st := segment.State{Term: max(older.Term, w.term), Commit: older.Commit, Batch: older.Batch}
	if w.action == appending {
		st.Batch = segment.Batch{First: older.Commit + 1, Count: bucket.BackupBatch}
	}
	if st.Term == older.Term && st.Batch == older.Batch {
		return nil
	}
	return writeState(c.to, c.Identity, w.bucket.ID, st)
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
