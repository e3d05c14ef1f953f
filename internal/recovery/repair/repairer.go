package repair

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// repairer makes one walk over the log of a bucket, and repairs corruption in the plan's view.
type repairer struct {
	*Plan
	bucket   event.BucketID
	source   inspect.State        // the source's raft.state
	scanned  bool                 // source.Commit includes the commit index that the source's frames name
	repaired bool                 // this walk has repaired something
	tried    map[place]bool       // places that an earlier walk found and repaired
	left     []inspect.Corruption // what this walk could not repair
	state    *inspect.Corruption  // raft.state is corrupt
	frail    []string             // packed segments in which one of the two block tables is corrupt
	segment  uint64               // the number of the segment that is being read
	read     []stretch            // the valid entries that this walk has read
	spared   []stretch            // misplaced entries, which the source's frames must not overwrite
	unproven []unprovenFrame      // the last frames that were read, as far as no later one says that they are committed
}

// stretch is a range of entries that can be read in one segment.
type stretch struct{ segment, first, last uint64 }

// lacks reports whether an entry of s is missing after the repair.
func (r *repairer) lacks(s stretch) bool {
	return slices.ContainsFunc(r.left, func(d inspect.Corruption) bool {
		return d.Missing() > 0 && d.First <= s.last && s.first <= d.Last
	})
}

// isSpared says whether the frames that are missing at d may belong where spared entries stand.
func (r *repairer) isSpared(d *inspect.Corruption) bool {
	return slices.ContainsFunc(r.spared, func(s stretch) bool { return d.Next == s.segment && d.Last+1 == s.first })
}

// place identifies a corruption across walks: where the log stops, and the last entry that is missing there.
type place struct {
	segment uint64
	off     int64
	last    uint64
}

// Segment implements [inspect.Visitor].
func (r *repairer) Segment(s *inspect.Segment) error {
	r.segment = s.Number
	if s.Packed == nil {
		return nil
	}
	r.Format = max(r.Format, segment.FormatOfFile(s.Packed))
	whole, err := s.Packed.IsWhole()
	if !whole {
		r.frail = append(r.frail, s.Name)
	}
	return err
}

// unpackFrail replaces each packed segment that has only one intact block table by a plain file. It leaves out segments
// with unrepaired corruption, because unpacking would discard their corrupt blocks.
func (r *repairer) unpackFrail() {
	for _, name := range r.frail {
		if !slices.ContainsFunc(r.left, func(d inspect.Corruption) bool { return d.File == name }) {
			r.Actions = append(r.Actions, Action{CorruptionError: inspect.FrailCorruption(name), How: "from the other"})
			r.view.patched(name)
		}
	}
}

// Frame implements [inspect.Visitor].
func (r *repairer) Frame(off int64, f *segment.Frame) error {
	r.noteUnproven(off, f)
	index := f.Entry.Index
	if n := len(r.read); n > 0 && r.read[n-1].segment == r.segment && r.read[n-1].last+1 == index {
		r.read[n-1].last = index
	} else {
		r.read = append(r.read, stretch{r.segment, index, index})
	}
	r.Format = max(r.Format, segment.FormatOf(f.Entry))
	r.passed(f.Size)
	return nil
}

// Corruption implements [inspect.Visitor].
func (r *repairer) Corruption(d *inspect.Corruption) error {
	if d.Segment == 0 {
		r.state = d
		return nil
	}
	defer func() { r.unproven = nil }()
	if d.Uncommitted {
		// Only the bucket's leader knows whether these entries count. A running node notes the loss and asks it.
		if !r.o.Peer {
			r.left = append(r.left, *d)
		}
		return nil
	}
	at := place{d.Segment, d.From, d.Last}
	if r.tried[at] {
		// An earlier walk has restored the bytes as they were written, and they are still invalid.
		r.left = append(r.left, *d)
		return nil
	}
	a := Action{CorruptionError: d.CorruptionError, Entries: d.Missing()}
	how := ""
	if d.Header != nil {
		r.view.replace(d.File, piece{data: d.Header, size: int64(len(d.Header))}, false)
		how = "from the log before it"
	}
	if how == "" { // before the source is tried, which may have events that are deleted here
		if ok, err := r.flipBackPacked(d); err != nil {
			return err
		} else if ok {
			how = howFlipped
		}
	}
	if how == "" && r.isSpared(d) {
		d.Reason += "; the copy is not used here: later entries stand in this place, and would be lost"
	} else if how == "" && r.o.From != nil {
		ok, err := r.fromSource(d, &a)
		if err == nil && !ok {
			ok, err = r.withReplacedFromSource(d, &a)
		}
		switch {
		case err != nil:
			return err
		case ok && r.o.Peer:
			how = "from another node"
			r.EndRepaired = r.EndRepaired || d.Next == 0
		case ok:
			how = "from the copy"
		}
	}
	if how == "" {
		if ok, err := r.flipBack(d); err != nil {
			return err
		} else if ok {
			how = howFlipped
		}
	}
	if how == "" && d.Foreign && d.First > 1 {
		r.view.discard(d.File) // the file belongs to another log
		how = "the file is moved away"
	}
	if how == "" {
		r.left = append(r.left, *d)
		return nil
	}
	r.repaired = true
	r.tried[at] = true
	a.How = how
	r.Actions = append(r.Actions, a)
	return nil
}

// fromSource takes as many of the missing frames from the source as it has. The next walk reports the frames that are
// still missing as a new corruption.
func (r *repairer) fromSource(d *inspect.Corruption, a *Action) (bool, error) {
	parts, err := inspect.ReadParts(r.o.From, r.identity, r.bucket, d)
	if err != nil {
		return false, err
	}
	isEmpty := len(parts) == 1 && parts[0].To == parts[0].From
	isWhole := !isEmpty && d.IsWhole(parts)
	var moved piece
	if !isWhole && d.Next == d.Segment {
		all, behind, err := r.misplaced(d)
		if err != nil {
			return false, err
		}
		if len(all) > 0 {
			parts, moved = all, behind
			isWhole = true
		}
	}
	if !isWhole {
		if isEmpty {
			parts = nil
		}
		if parts, err = r.committed(d, parts); err != nil || len(parts) == 0 {
			return false, err
		}
	}
	if undone, err := r.mayBeUndone(parts); err != nil {
		return false, err
	} else if undone && r.isIdentityCopied {
		d.Reason += "; the copy is not used here yet, because it may have deletions that a restore has undone, and " +
			"store.state is lost: if the store was not restored since the copy was made, repair it a second time"
		r.o.AcceptLoss = false // the second repair may still get these entries
		return false, nil
	} else if undone {
		d.Reason += "; the copy is not used here, because it may have deletions that a restore has undone: " +
			"name a backup that was made after that restore, or repeat the restore"
		return false, nil
	}
	if d.Foreign {
		r.view.discard(d.File)
	}
	for i, p := range parts {
		if p.To == p.From {
			continue
		}
		// If the source ends within the missing frames, the rest of the file stays: it may be repaired in another way.
		logGoesOnLater := isWhole && d.Next != p.Segment
		nextPartBeginsSegment := i < len(parts)-1 && parts[i+1].From == 0
		cut := logGoesOnLater || nextPartBeginsSegment
		r.view.replace(inspect.SegmentPath(r.bucket, p.Segment), piece{off: p.From, size: p.To - p.From, from: r.o.From}, cut)
	}
	if moved.size > 0 {
		r.view.replace(inspect.SegmentPath(r.bucket, d.Next), moved, false)
	}
	a.Entries = 0
	for _, p := range parts {
		a.Entries += p.Last + 1 - p.First
	}
	return true, nil
}

// misplaced handles a misdirected write that has put the frames behind d too early, inside the missing frames. It
// returns the source's parts for d, which then reach beyond d.To, and a piece that moves the misplaced frames to their
// right offset. Those frames may exist nowhere else. If other data stands at the right offset, misplaced returns
// nothing.
func (r *repairer) misplaced(d *inspect.Corruption) (parts []inspect.Part, moved piece, err error) {
	all := *d
	all.Next, all.To = 0, 0
	if parts, err = inspect.ReadParts(r.o.From, r.identity, r.bucket, &all); err != nil {
		return nil, moved, err
	}
	last := parts[len(parts)-1]
	overlapsNext := last.Segment == d.Next && last.To > d.To
	isNamedByNext := last.Last == d.Last && last.LastCRC == d.NextCRC
	if !overlapsNext || !isNamedByNext {
		return nil, moved, nil
	}
	run, err := inspect.ReadRun(r.view, r.identity, r.bucket, inspect.Want{
		Segment: d.Next, From: d.To, First: d.Last + 1, PrevCRC: d.NextCRC,
	})
	if err != nil || run.To == d.To || run.To-d.To > copyMax {
		return nil, moved, err
	}
	frames, there := make([]byte, run.To-d.To), make([]byte, run.To-d.To)
	f, err := r.view.Open(inspect.SegmentPath(r.bucket, d.Next), vfs.Read)
	if err != nil {
		return nil, moved, err
	}
	_, err = f.ReadAt(frames, d.To)
	if _, thereErr := f.ReadAt(there, last.To); err == nil && !errors.Is(thereErr, io.EOF) {
		err = thereErr
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, moved, err
	}
	clear(there[:max(0, run.To-last.To)]) // where the old and the new place overlap, the bytes are the frames' own
	if !bytes.Equal(there, frames) && len(bytes.TrimLeft(there, "\x00")) > 0 {
		return nil, moved, nil // the bytes there may be newer frames
	}
	return parts, piece{off: last.To, size: int64(len(frames)), data: frames}, nil
}

const howFlipped = "from its checksum, since a single bit had flipped"

// flipBackPacked corrects single flipped bits in the compressed blocks of packed segments.
func (r *repairer) flipBackPacked(d *inspect.Corruption) (bool, error) {
	if d.Missing() == 0 || !r.identity.HasCommitTimes() {
		return false, nil
	}
	repairing := packed.Repairing(r.fs)
	parts, err := inspect.ReadParts(repairing, r.identity, r.bucket, d)
	if err != nil || !d.IsWhole(parts) {
		return false, err
	}
	for _, p := range parts {
		if p.To > p.From {
			right := piece{off: p.From, size: p.To - p.From, from: repairing}
			r.view.replace(inspect.SegmentPath(r.bucket, p.Segment), right, false)
		}
	}
	return true, nil
}

// flipBack corrects a single flipped bit in each of the missing frames, by means of the frame's checksum.
func (r *repairer) flipBack(d *inspect.Corruption) (bool, error) {
	if d.Missing() == 0 || d.From == 0 {
		return false, nil
	}
	f, err := r.view.Open(d.File, vfs.Read)
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	seed := segment.Seed(r.identity.Salt, r.bucket, d.Segment)
	off, prev := d.From, d.PrevCRC
	var pieces []piece
	for index := d.First; index <= d.Last; index++ {
		b := make([]byte, segment.RepairMax+segment.FrameAlign)
		if d.Next == d.Segment {
			b = b[:min(int64(len(b)), d.To-off)]
		}
		n, err := f.ReadAt(b, off)
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
		frame := segment.RepairFrame(seed, b[:n], index, prev)
		if frame == nil {
			return false, nil
		}
		pieces = append(pieces, piece{off: off, size: int64(len(frame)), data: frame})
		off += int64(len(frame))
		prev = segment.FrameCRC(frame)
	}
	breaksChain := d.Next > 0 && prev != d.NextCRC
	leavesGap := d.Next == d.Segment && off != d.To
	if breaksChain || leavesGap {
		return false, nil
	}
	for _, p := range pieces {
		r.view.replace(d.File, p, false)
	}
	return true, nil
}
