package inspect

import (
	"errors"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// Want says which frames of a segment ReadRun wants.
type Want struct {
	Segment  uint64
	From, To int64  // offsets; From 0 includes the header and its table; To 0: to the end of the file
	First    uint64 // index of the first entry
	Last     uint64 // and of the last one; 0: no limit; First-1: none
	PrevCRC  uint32 // crc of the frame of entry First-1
}

// wantsMore reports whether w wants the frame at offset off, which follows the entry last.
func (w Want) wantsMore(off int64, last uint64) bool {
	belowOffset := w.To == 0 || off < w.To
	belowEntry := w.Last == 0 || last < w.Last
	return belowOffset && belowEntry
}

// Run is a part of a segment file: whole frames, each continuing the one before it.
type Run struct {
	To      int64  // offset after its last frame; Want.From if there is none
	Last    uint64 // index of the last entry; Want.First-1 if there is none
	LastCRC uint32 // crc of its frame
}

// ReadRun reads the frames that w wants, as far as they are valid and continue each other. With
// From 0 the header must be valid and continue the log, too. A missing file is no error.
func ReadRun(fs vfs.FS, id core.Identity, b event.BucketID, w Want) (run Run, err error) {
	l := &Log{Bucket: b, fs: fs, identity: id}
	run = Run{To: w.From, Last: w.First - 1, LastCRC: w.PrevCRC}
	f, s, err := l.open(w.Segment)
	if errors.Is(err, vfs.ErrNotExist) {
		return run, nil
	}
	if err != nil {
		return run, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	last := segment.Tail{Index: run.Last, CRC: run.LastCRC}
	off := w.From
	if off == 0 {
		h, size, flaw, err := s.scan.Header()
		if err != nil || flaw != nil {
			return run, err
		}
		if !last.IsNamedBy(&h) {
			return run, nil
		}
		off = size
		if w.Last == w.First-1 {
			run.To = off // only the header is wanted
		}
	}
	for w.wantsMore(off, run.Last) {
		f, flaw, err := s.scan.Frame(off)
		if err != nil || flaw != nil {
			return run, err
		}
		fits := w.To <= 0 || off+f.Size <= w.To
		if !last.IsContinuedBy(&f) || !fits {
			return run, nil
		}
		off += f.Size
		last = f.Tail()
		run = Run{To: off, Last: last.Index, LastCRC: last.CRC}
	}
	return run, nil
}

// Part is a run of frames in one segment of a source (a backup or another node) for entries that are corrupt here.
type Part struct {
	Segment uint64
	From    int64
	First   uint64 // index of its first entry
	Run
}

// ReadParts returns what the source fs has of the entries that are missing at d, in one part for each segment. There is
// always a first part, which is empty if the source has nothing in that segment.
func ReadParts(fs vfs.FS, id core.Identity, b event.BucketID, d *Corruption) (parts []Part, err error) {
	w := Want{Segment: d.Segment, From: d.From, First: d.First, Last: d.Last, PrevCRC: d.PrevCRC}
	for {
		w.To = 0
		if d.Next == w.Segment {
			w.To = d.To
		}
		run, err := ReadRun(fs, id, b, w)
		if err != nil {
			return nil, err
		}
		empty := run.To == w.From
		if !empty || len(parts) == 0 {
			parts = append(parts, Part{w.Segment, w.From, w.First, run})
		}
		isLastSegment := w.Segment == d.Next || w.Segment+1 == d.Next && d.To == 0
		lacksSegment := empty && w.From == 0
		if run.Last == d.Last || d.Next > 0 && isLastSegment || lacksSegment {
			return parts, nil
		}
		w = Want{Segment: w.Segment + 1, First: run.Last + 1, Last: d.Last, PrevCRC: run.LastCRC}
	}
}

// IsWhole reports whether parts have all entries that are missing at c: the log goes on behind the parts, with a frame
// that names the checksum of their last frame.
func (c *Corruption) IsWhole(parts []Part) bool {
	last := parts[len(parts)-1]
	isNamedByNext := c.Next > 0 && last.Last == c.Last && last.LastCRC == c.NextCRC
	leavesGap := c.Next == last.Segment && last.To != c.To
	return isNamedByNext && !leavesGap
}

// HasHeader reports whether a segment file has a valid header.
func HasHeader(fs vfs.FS, id core.Identity, b event.BucketID, number uint64) (bool, error) {
	l := &Log{Bucket: b, fs: fs, identity: id}
	f, s, err := l.open(number)
	if err != nil {
		return false, err
	}
	_, _, flaw, err := s.scan.Header()
	return flaw == nil, errors.Join(err, f.Close())
}

// FrameCRC returns the crc of the frame of an entry, and false if no segment holds a valid one.
func FrameCRC(fs vfs.FS, id core.Identity, b event.BucketID, index uint64) (crc uint32, ok bool, err error) {
	files, err := Segments(fs, b)
	if err != nil {
		return 0, false, err
	}
	l := &Log{Bucket: b, fs: fs, identity: id}
	for i := len(files) - 1; i >= 0 && !ok && err == nil; i-- {
		f, s, openErr := l.open(files[i])
		if openErr != nil {
			return 0, false, openErr
		}
		h, _, flaw, headerErr := s.scan.Header()
		switch {
		case headerErr != nil:
			err = headerErr
		case flaw == nil && h.Base == index+1:
			crc, ok = h.PrevCRC, true
		case flaw != nil || h.Base <= index:
			_, err = s.scan.Search(segment.HeaderSize, func(_ int64, i uint64) bool {
				return i == index
			}, func(_ int64, f segment.Frame) bool {
				crc, ok = f.CRC, true
				return false
			})
		}
		err = errors.Join(err, f.Close())
	}
	return crc, ok, err
}

// LastFrame returns the highest entry up to index whose frame is valid, and that frame's crc. entry is 0 if there is
// none.
func LastFrame(fs vfs.FS, id core.Identity, b event.BucketID, index uint64) (entry uint64, crc uint32, err error) {
	files, err := Segments(fs, b)
	l := &Log{Bucket: b, fs: fs, identity: id}
	for i := len(files) - 1; i >= 0 && entry == 0 && err == nil; i-- {
		f, s, openErr := l.open(files[i])
		if openErr != nil {
			return 0, 0, openErr
		}
		_, err = s.scan.Search(segment.HeaderSize, func(_ int64, i uint64) bool {
			return entry < i && i <= index
		}, func(_ int64, f segment.Frame) bool {
			entry, crc = f.Entry.Index, f.CRC
			return entry < index
		})
		err = errors.Join(err, f.Close())
	}
	return entry, crc, err
}

// HighestTerm returns the highest term among the valid frames of p's entries, at any offset of p's segment, or 0 if
// there is no such frame.
func HighestTerm(fs vfs.FS, id core.Identity, b event.BucketID, p Part) (term uint64, err error) {
	l := &Log{Bucket: b, fs: fs, identity: id}
	f, s, err := l.open(p.Segment)
	if err != nil {
		return 0, unlessMissing(err)
	}
	_, err = s.scan.Search(0, func(_ int64, i uint64) bool {
		return p.First <= i && i <= p.Last
	}, func(_ int64, f segment.Frame) bool {
		term = max(term, f.Entry.Term)
		return true
	})
	return term, errors.Join(err, f.Close())
}

// HasDeletions reports whether the frames of p, which [ReadParts] has returned, have a tombstone or the record of a
// deletion or a retention policy. A frame that can't be read again counts as such.
func HasDeletions(fs vfs.FS, id core.Identity, b event.BucketID, p Part) (has bool, err error) {
	if p.Last < p.First {
		return false, nil
	}
	l := &Log{Bucket: b, fs: fs, identity: id}
	file, s, err := l.open(p.Segment)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	off := p.From
	if off == 0 {
		_, size, flaw, err := s.scan.Header()
		if err != nil || flaw != nil {
			return true, err
		}
		off = size
	}
	for off < p.To {
		f, flaw, err := s.scan.Frame(off)
		if err != nil || flaw != nil || hasDeletion(&f.Entry, id.Partitions) {
			return true, err
		}
		off += f.Size
	}
	return false, nil
}

func hasDeletion(e *segment.Entry, partitions int) bool {
	if e.Kind != segment.Transaction {
		return false
	}
	body, err := segment.DecodeBody(e.Index, e.Data)
	for ev := new(event.Event); err == nil && body.Next(ev); {
		if ev.Fate != event.Kept || event.IsOwn(body.Partition, partitions) && deletion.IsRecord(ev) {
			return true
		}
	}
	return err != nil
}

// SameSegment reports whether the directories a and b have the same complete segment, compacted equally far. It reads
// no frames, because the next segment's header says with which frame a segment ends.
func SameSegment(a, b vfs.FS, id core.Identity, bucket event.BucketID, number uint64) (bool, error) {
	type ends struct {
		size         int64
		before, last segment.Tail
		label        packed.Label
		content      uint32
	}
	read := func(fs vfs.FS) (e ends, ok bool, err error) {
		l := &Log{Bucket: bucket, fs: fs, identity: id}
		for i := range uint64(2) {
			f, s, err := l.open(number + i)
			if errors.Is(err, vfs.ErrNotExist) {
				return e, false, nil
			}
			if err != nil {
				return e, false, err
			}
			h, _, flaw, err := s.scan.Header()
			if err = errors.Join(err, f.Close()); err != nil || flaw != nil {
				return e, false, err
			}
			if i == 0 {
				e.size = s.Size
				e.before = h.Before()
				if p, ok := f.(*packed.File); ok {
					e.label = packed.LabelOf(f)
					e.content = p.Fingerprint()
				}
			} else {
				e.last = h.Before()
			}
		}
		return e, true, nil
	}
	x, ok, err := read(a)
	if err != nil || !ok {
		return false, err
	}
	y, ok, err := read(b)
	return ok && x == y, err
}

// CanSkip reports whether the successor of the next segment existed when the files were listed. A log that
// lacks its first segment can't begin with a skip, because only a read reports that loss.
func (l *Log) CanSkip() bool {
	return l.NextFile() > 0 && len(l.files) > 1 && l.files[1] == l.files[0]+1 && (l.started || l.files[0] == 1)
}

// Skip passes over the next segment without reading its frames, and returns the segment's size. [Log.CanSkip] must be
// true, and the header of the following segment must be valid.
func (l *Log) Skip() (size int64, err error) {
	f, s, err := l.open(l.files[0])
	if err != nil {
		return 0, err
	}
	size = s.Size
	if err := f.Close(); err != nil {
		return 0, err
	}
	if f, s, err = l.open(l.files[1]); err != nil {
		return 0, err
	}
	h, _, flaw, err := s.scan.Header()
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, err
	}
	if flaw != nil {
		return 0, &event.CorruptionError{File: s.Name, Reason: flaw.Error()}
	}
	l.files = l.files[1:]
	l.segment, l.offset = s.Number-1, 0
	l.beginAt(&h)
	return size, nil
}

// beginAt takes the state of the log before a segment from that segment's header.
func (l *Log) beginAt(h *segment.Header) {
	l.started = true
	l.last = h.Before()
	clear(l.next)
	l.unsure = make([]bool, len(l.next))
	for _, n := range h.NextSequences {
		if int(n.Partition) < len(l.next) {
			l.next[n.Partition] = n.Sequence
			l.unsure[n.Partition] = n.Unsure
		}
	}
}
