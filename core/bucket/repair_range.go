package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"sort"

	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/deferred"
	"sierradb/internal/base/job"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// repairRange is a run of corrupt frames that was found while the bucket is served, and that Repair overwrites with
// entries from another replica. It begins at the frame of an applied entry, right after an intact frame.
type repairRange struct {
	file  *logFile
	entry uint64 // 0: there is none
	last  uint64 // the last applied entry when scan was made; scan does not see later frames
	off   int64
	prev  uint32 // crc of the frame before it
	scan  *segment.Scanner
	head  []patch // the header of a packed segment, if that is corrupt, too

	written int   // how many entries Repair has made durable
	end     int64 // the offset after them
}

// Rebuilt reports that corruption was repaired from the bucket's own files.
type Rebuilt struct {
	Bucket event.BucketID
	What   string
}

// lookBehind is how many bytes after the corruption are checked, too: they may be corrupt as well, and a Scanner has
// read them anyway.
const lookBehind = segment.Lookahead

// FindRepairRange returns the first unreadable entry near the corruption that the error found reports, and remembers
// the place for Repair. It reads from an intact frame before the reported offset until a little after that offset,
// within one segment. It returns 0 if all these frames are intact, or if Repair could not help.
func (b *Bucket) FindRepairRange(found error) (entry uint64, err error) {
	b.repairRange = repairRange{}
	var corruption *event.CorruptionError
	canRepair := b.failed == nil && !b.opts.ReadOnly && b.IsWhole()
	if !errors.As(found, &corruption) || !canRepair {
		return 0, nil
	}
	number, _ := segmentNumber(path.Base(corruption.File))
	i := int(number) - 1
	if i < 0 || i >= len(b.segs) || b.segs[i].name() != corruption.File {
		return 0, nil
	}
	b.segs[i].keep()
	if err := b.takeOpened(b.segs[i]); err != nil {
		return 0, err
	}
	log := b.walk(b.segs[i : i+1])
	var head []patch
	hasNewHeader := b.newHeader == b.segs[i] // a disk that has lost that write must not get it again and again
	b.newHeader = nil
	if err = log.open(); errors.Is(err, event.ErrCorrupt) {
		if err = b.openHeadless(&log, b.segs[i]); err == nil && !hasNewHeader {
			if head, err = b.repairHeader(b.segs[i], &log); errors.Is(err, event.ErrCorrupt) {
				err = nil // the header needs the index, whose rebuild needs the entries: they come first
			}
		}
	}
	if err != nil {
		return 0, err
	}
	for off, back := corruption.Offset, int64(0); off > log.off && head == nil; back = 2*back + lookBehind {
		entry, at, err := b.lastBefore(i, off)
		if err != nil {
			return 0, err
		}
		f, flaw, err := log.scan.FrameOf(at, entry, b.termOf(entry))
		if err != nil {
			return 0, err
		}
		if flaw == nil {
			log.moveTo(at, f.Before())
			break
		}
		off = at - back
	}
	for log.off < min(corruption.Offset+lookBehind, b.segs[i].end) && log.last.Index < b.applied {
		f, err := log.read()
		if errors.Is(err, event.ErrCorrupt) {
			entry := log.last.Index + 1
			b.repairRange = repairRange{
				file: b.segs[i], entry: entry, last: b.applied, off: log.off, prev: log.last.CRC,
				scan: log.scan, head: head,
			}
			return entry, nil
		} else if err != nil {
			return 0, err
		}
		log.pass(&f)
	}
	if head != nil {
		b.compactor.wantUnpacked(b.segs[i], head)
	}
	return 0, nil
}

// IsRepairRangePacked says whether the entry that FindRepairRange has returned is in a packed segment. Then the
// following entries of its compressed block are corrupt, too, and Repair should get them all at once: an entry that
// Repair does not get is lost on this node, even if the block was only misread.
func (b *Bucket) IsRepairRangePacked() bool {
	return b.repairRange.entry > 0 && packed.Is(b.repairRange.file.file())
}

// openHeadless is walk.open for a segment whose header is corrupt. It takes the checksum that the header would name
// from the last frame of the previous segment. The next start derives the header again.
func (b *Bucket) openHeadless(log *walk, s *logFile) (err error) {
	log.moveTo(s.start, segment.Tail{Index: s.base - 1})
	if s.base > 1 {
		before, off, err := b.locateBy(b.nearIfWhole, s.base-1)
		if err != nil {
			return err
		}
		scan, err := segment.NewScanner(before.reader(), log.limit)
		if err != nil {
			return err
		}
		f, flaw, err := scan.Frame(off)
		if err != nil {
			return err
		}
		if flaw != nil || f.Entry.Index != s.base-1 { // a bad read can return another frame that is whole
			return corrupt(before.name(), off, fmt.Sprintf("entry %d can't be read", s.base-1))
		}
		log.last = f.Tail()
	}
	log.scan, err = segment.NewScanner(s.reader(), log.limit)
	return err
}

// repairHeader rewrites the header of a segment, since a compaction can't wait for the next start. log stands at the
// segment's first frame. The header of a packed segment is not written but returned as a patch: its compressed block
// also holds frames, which another node has to send first.
func (b *Bucket) repairHeader(s *logFile, log *walk) (later []patch, err error) {
	h := segment.Header{
		Seed: s.seed, Number: s.number, Base: s.base, PrevTerm: b.termOf(s.base - 1), PrevCRC: log.last.CRC,
	}
	for p := range b.nextSequences {
		p := event.PartitionID(p)
		before := sort.Search(int(b.NextSequence(p)), func(n int) bool {
			found, failed := b.PartitionPositions(nil, p, uint64(n), uint64(n), 1, false)
			err = cmp.Or(err, failed)
			return len(found) == 0 || found[0].Segment.Number() >= s.number
		})
		if before > 0 {
			h.NextSequences = append(h.NextSequences, segment.NextSequence{Partition: p, Sequence: event.Sequence(before)})
		}
	}
	head := segment.AppendHeader(nil, h)
	if err != nil || int64(len(head)) != s.start {
		return nil, err
	}
	if packed.Is(s.file()) {
		return []patch{{data: head}}, nil
	}
	synced := func() {
		b.newHeader = s
		b.opts.Hooks.Observe(&Rebuilt{Bucket: b.opts.Bucket, What: "the header of " + s.name() + " was rewritten"})
	}
	if err := b.overwrite(s, head, 0, synced); err != nil {
		return nil, err
	}
	b.newHeader = nil
	log.scan, err = segment.NewScanner(s.reader(), log.limit)
	return nil, err
}

// overwrite writes over corrupt bytes of a segment, syncs the file, and then calls synced. After a shortage the bytes
// stay corrupt; after any other error the bucket is read-only.
func (b *Bucket) overwrite(s *logFile, data []byte, off int64, synced func()) error {
	judge := func(err error) error {
		if err != nil && !vfs.IsShortage(err) {
			return b.poison(fmt.Errorf("repair %s at %d: %w", s.name(), off, err))
		}
		return err
	}
	if err := b.prepareChange(s, off); err != nil {
		return deferred.Then(err, judge)
	}
	file := s.file()
	if _, err := file.WriteAt(data, off); err != nil {
		return judge(err)
	}
	return b.later(file.Sync, func(err error) error {
		switch {
		case s.file() != file: // a compaction has copied the repaired bytes, and has synced its copy
			synced()
			return nil
		case vfs.IsShortage(err):
			err = cmp.Or(file.Evict(), err) // the cache may have what is not on the disk
		case err == nil:
			synced()
		}
		return judge(err)
	})
}

// nearIfWhole is [index.Index.Near] for a repair of the log. It does without a corrupt index file, because that file
// can be rebuilt only after the repair.
func (b *Bucket) nearIfWhole(entry uint64) (uint64, index.Location, error) {
	near, at, err := b.index.Near(entry)
	if errors.Is(err, event.ErrCorrupt) {
		return 0, index.Location{}, nil
	}
	return near, at, err
}

// lastBefore returns an applied entry of a segment whose frame begins before off, and the frame's offset. It is the
// last such entry whose offset memory or the index knows, or else the segment's first entry.
func (b *Bucket) lastBefore(segment int, off int64) (entry uint64, at int64, err error) {
	s, end := b.segs[segment], b.applied+1
	if segment+1 < len(b.segs) {
		end = min(end, b.segs[segment+1].base)
	}
	if end <= s.base { // none is applied, or all are lost and count as entries of the next segment
		return s.base, s.start, nil
	}
	place := func(i uint64) (uint64, int64) {
		if i >= s.known {
			return i, s.offset(i)
		}
		near, at, nearErr := b.nearIfWhole(i)
		if err = errors.Join(err, nearErr); near < s.base {
			return s.base, s.start
		}
		return near, at.Offset
	}
	n := sort.Search(int(end-s.base), func(n int) bool {
		_, at := place(s.base + uint64(n))
		return at >= off
	})
	entry, at = place(s.base + uint64(max(1, n)) - 1)
	return entry, at, err
}

// Repair overwrites corrupt frames with entries from another replica, and syncs them: committed entries are the same on
// all replicas. entries must begin with the entry that FindRepairRange has returned. Repair stops before the first
// entry that is intact here or does not belong here. It returns how many entries it has written, and the offset after
// them.
//
// For a packed segment it returns job.ErrUnpacking: call it again when the job of NextUnpacking is done. After
// event.ErrInvalid or a shortage (vfs.IsShortage) Repair may be tried again; after any other error the bucket is
// read-only.
func (b *Bucket) Repair(entries []segment.Entry) (n int, end int64, err error) {
	rr := b.repairRange
	if rr.written > 0 {
		b.repairRange = repairRange{}
		return rr.written, rr.end, nil
	}
	var frames []byte
	crc, whole := rr.prev, false
	for end = rr.off; n < len(entries) && !whole && b.isLost(entries[n], rr.entry+uint64(n)); n++ {
		e := entries[n]
		if end+segment.FrameSize(len(e.Data)) > rr.file.end {
			break
		}
		frames, crc = segment.AppendFrame(frames, rr.file.seed, crc, e)
		end = rr.off + int64(len(frames))
		term, _ := b.Term(e.Index + 1)
		next, flaw, err := rr.scan.FrameOf(end, e.Index+1, term)
		if err != nil {
			return 0, 0, fmt.Errorf("%w: %v", event.ErrInvalid, err)
		}
		whole = flaw == nil
		if whole && next.PrevCRC != crc {
			return 0, 0, fmt.Errorf("%w: the log does not go on as entry %d of another node does", event.ErrInvalid, e.Index)
		}
	}
	if n == 0 {
		return 0, 0, fmt.Errorf("%w: what another node has sent is not the corrupt entry %d", event.ErrInvalid, rr.entry)
	}
	if err = b.raiseFormat(segment.FormatOf(entries[:n]...)); err != nil {
		return 0, 0, deferred.Then(err, func(err error) error {
			if err != nil {
				return fmt.Errorf("%w: %v", event.ErrInvalid, err)
			}
			return nil
		})
	}
	if packed.Is(rr.file.file()) {
		b.compactor.wantUnpacked(rr.file, append(rr.head, patch{rr.off, frames}))
		return 0, 0, job.ErrUnpacking
	}
	written, writtenEnd := n, end
	synced := func() { b.repairRange.written, b.repairRange.end = written, writtenEnd }
	if err := b.overwrite(rr.file, frames, rr.off, synced); err != nil {
		// an earlier try may have unpacked it without them
		return 0, 0, err
	}
	b.repairRange = repairRange{}
	return n, end, nil
}

// isLost says whether e can be the corrupt entry at an index.
func (b *Bucket) isLost(e segment.Entry, index uint64) bool {
	term, _ := b.Term(index)
	inRange := b.repairRange.entry > 0 && index <= b.repairRange.last
	matches := e.Index == index && e.Term == term
	valid := e.Kind.Known() && len(e.Data) <= b.DataMax()
	return inRange && matches && valid
}
