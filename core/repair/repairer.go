package repair

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/core/segment"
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
}

// stretch is a range of entries that can be read in one segment.
type stretch struct{ segment, first, last uint64 }

// lacks reports whether an entry of s is missing after the repair.
func (m *repairer) lacks(s stretch) bool {
	return slices.ContainsFunc(m.left, func(d inspect.Corruption) bool {
		return d.Missing() > 0 && d.First <= s.last && s.first <= d.Last
	})
}

// isSpared says whether the frames that are missing at d may belong where spared entries stand.
func (m *repairer) isSpared(d *inspect.Corruption) bool {
	return slices.ContainsFunc(m.spared, func(s stretch) bool { return d.Next == s.segment && d.Last+1 == s.first })
}

// place identifies a corruption across walks: where the log stops, and the last entry that is missing there.
type place struct {
	segment uint64
	off     int64
	last    uint64
}

// Segment implements [inspect.Visitor].
func (m *repairer) Segment(s *inspect.Segment) error {
	m.segment = s.Number
	if s.Packed == nil {
		return nil
	}
	whole, err := s.Packed.IsWhole()
	if !whole {
		m.frail = append(m.frail, s.Name)
	}
	return err
}

// unpackFrail replaces each packed segment that has only one intact block table by a plain file. It leaves out segments
// with unrepaired corruption, because unpacking would discard their corrupt blocks.
func (m *repairer) unpackFrail() {
	for _, name := range m.frail {
		if !slices.ContainsFunc(m.left, func(d inspect.Corruption) bool { return d.File == name }) {
			m.Actions = append(m.Actions, Action{CorruptionError: inspect.FrailCorruption(name), How: "from the other"})
			m.view.repaired(name)
		}
	}
}

// Frame implements [inspect.Visitor].
func (m *repairer) Frame(_ int64, f *segment.Frame) error {
	if n, index := len(m.read), f.Entry.Index; n > 0 && m.read[n-1].segment == m.segment && m.read[n-1].last+1 == index {
		m.read[n-1].last = index
	} else {
		m.read = append(m.read, stretch{m.segment, index, index})
	}
	m.Format = max(m.Format, segment.FormatOf(f.Entry))
	m.passed(f.Size)
	return nil
}

// Corruption implements [inspect.Visitor].
func (m *repairer) Corruption(d *inspect.Corruption) error {
	if d.Segment == 0 {
		m.state = d
		return nil
	}
	at := place{d.Segment, d.From, d.Last}
	if m.tried[at] {
		// An earlier walk has restored the bytes as they were written, and they are still invalid.
		m.left = append(m.left, *d)
		return nil
	}
	a := Action{CorruptionError: d.CorruptionError, Entries: d.Missing()}
	how := ""
	if d.Header != nil {
		m.view.replace(d.File, piece{data: d.Header, size: int64(len(d.Header))}, false)
		how = "from the log before it"
	}
	if how == "" { // before the source is tried, which may have events that are deleted here
		if ok, err := m.flipBackPacked(d); err != nil {
			return err
		} else if ok {
			how = howFlipped
		}
	}
	if how == "" && m.isSpared(d) {
		d.Reason += "; the copy is not used here: later entries stand in this place, and would be lost"
	} else if how == "" && m.o.From != nil {
		ok, err := m.fromCopy(d, &a)
		switch {
		case err != nil:
			return err
		case ok && m.o.Peer:
			how = "from another node"
			m.EndRepaired = m.EndRepaired || d.Next == 0
		case ok:
			how = "from the copy"
		}
	}
	if how == "" {
		if ok, err := m.flipBack(d); err != nil {
			return err
		} else if ok {
			how = howFlipped
		}
	}
	if how == "" && d.Foreign && d.First > 1 {
		m.view.discard(d.File) // the file belongs to another log
		how = "the file is moved away"
	}
	if how == "" {
		m.left = append(m.left, *d)
		return nil
	}
	m.repaired, m.tried[at], a.How = true, true, how
	m.Actions = append(m.Actions, a)
	return nil
}

// fromSource takes as many of the missing frames from the source as it has. The next walk reports the frames that are
// still missing as a new corruption.
func (m *repairer) fromCopy(d *inspect.Corruption, a *Action) (bool, error) {
	parts, err := inspect.ReadParts(m.o.From, m.identity, m.bucket, d)
	if err != nil {
		return false, err
	}
	isEmpty := len(parts) == 1 && parts[0].To == parts[0].From
	isWhole, moved := !isEmpty && d.IsWhole(parts), piece{}
	if !isWhole && d.Next == d.Segment {
		all, behind, err := m.misplaced(d)
		if err != nil {
			return false, err
		}
		if len(all) > 0 {
			parts, moved, isWhole = all, behind, true
		}
	}
	if !isWhole {
		if isEmpty {
			parts = nil
		}
		if parts, err = m.committed(d, parts); err != nil || len(parts) == 0 {
			return false, err
		}
	}
	if d.Foreign {
		m.view.discard(d.File)
	}
	for i, p := range parts {
		if p.To == p.From {
			continue
		}
		// If the source ends within the missing frames, the rest of the file stays: it may be repaired in another way.
		cut := isWhole && d.Next != p.Segment || i < len(parts)-1 && parts[i+1].From == 0
		m.view.replace(inspect.SegmentPath(m.bucket, p.Segment), piece{off: p.From, size: p.To - p.From, from: m.o.From}, cut)
	}
	if moved.size > 0 {
		m.view.replace(inspect.SegmentPath(m.bucket, d.Next), moved, false)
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
func (m *repairer) misplaced(d *inspect.Corruption) (parts []inspect.Part, moved piece, err error) {
	all := *d
	all.Next, all.To = 0, 0
	if parts, err = inspect.ReadParts(m.o.From, m.identity, m.bucket, &all); err != nil {
		return nil, moved, err
	}
	last := parts[len(parts)-1]
	if last.Segment != d.Next || last.To <= d.To || last.Last != d.Last || last.LastCRC != d.NextCRC {
		return nil, moved, nil
	}
	run, err := inspect.ReadRun(m.view, m.identity, m.bucket, inspect.Want{
		Segment: d.Next, From: d.To, First: d.Last + 1, PrevCRC: d.NextCRC,
	})
	if err != nil || run.To == d.To || run.To-d.To > copyMax {
		return nil, moved, err
	}
	frames, there := make([]byte, run.To-d.To), make([]byte, run.To-d.To)
	f, err := m.view.Open(inspect.SegmentPath(m.bucket, d.Next), vfs.Read)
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
func (m *repairer) flipBackPacked(d *inspect.Corruption) (bool, error) {
	if d.Missing() == 0 || !m.identity.HasCommitTimes() {
		return false, nil
	}
	repairing := packed.Repairing(m.fs)
	parts, err := inspect.ReadParts(repairing, m.identity, m.bucket, d)
	if err != nil || !d.IsWhole(parts) {
		return false, err
	}
	for _, p := range parts {
		if p.To > p.From {
			right := piece{off: p.From, size: p.To - p.From, from: repairing}
			m.view.replace(inspect.SegmentPath(m.bucket, p.Segment), right, false)
		}
	}
	return true, nil
}

// flipBack corrects a single flipped bit in each of the missing frames, by means of the frame's checksum.
func (m *repairer) flipBack(d *inspect.Corruption) (bool, error) {
	if d.Missing() == 0 || d.From == 0 {
		return false, nil
	}
	f, err := m.view.Open(d.File, vfs.Read)
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	seed := segment.Seed(m.identity.Salt, m.bucket, d.Segment)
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
	if d.Next > 0 && prev != d.NextCRC || d.Next == d.Segment && off != d.To {
		return false, nil
	}
	for _, p := range pieces {
		m.view.replace(d.File, p, false)
	}
	return true, nil
}
