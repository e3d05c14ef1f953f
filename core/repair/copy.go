package repair

import (
	"errors"
	"io"
	"math/bits"

	"sierradb/core/inspect"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// committed returns those of the missing frames that are right although no frame behind them says so. Committed entries
// never change, so a backup of this node has the right ones, unless the log went on in another way after an older
// backup was put in place. What is left of the log tells. In a cluster that can't be, and another node has them, too.
func (m *repairer) committed(d *inspect.Corruption, parts []inspect.Part) ([]inspect.Part, error) {
	last := d.Last
	if len(parts) > 0 {
		last = parts[len(parts)-1].Last
	}
	if last > m.source.Commit && !m.scanned {
		commit, err := inspect.Committed(m.o.From, m.identity, m.bucket)
		if err != nil {
			return nil, err
		}
		m.source.Commit, m.scanned = max(m.source.Commit, commit), true
	}
	if m.o.Peer {
		if d.Next > 0 || last > m.source.Commit {
			return nil, nil // it will soon have all, or know that they are committed
		}
		return parts, nil
	}
	if m.source.Commit < d.First || m.Plan.source.Node != m.identity.Node && !m.identity.HasPeers() {
		return nil, nil
	}
	if len(parts) > 0 && last > m.source.Commit {
		known := *d
		known.Last = m.source.Commit
		var err error
		if parts, err = inspect.ReadParts(m.o.From, m.identity, m.bucket, &known); err != nil {
			return nil, err
		}
	}
	if other, err := m.contradicts(d); err != nil || other {
		return nil, err
	}
	if len(parts) == 0 && m.Plan.source.Node == m.identity.Node {
		var err error
		if parts, err = m.scattered(d); err != nil {
			return nil, err
		}
	}
	if older, err := m.isOlder(d, parts); err != nil || older {
		return nil, err
	}
	return parts, nil
}

// isOlder says whether a later term has written other entries than the copy has in parts: the entry before the
// corruption is of that term, or a disk has put one of their frames in a wrong place. It looks at the files as they
// were, since that place may be repaired already.
func (m *repairer) isOlder(d *inspect.Corruption, parts []inspect.Part) (bool, error) {
	before := inspect.Part{Segment: d.Segment, First: d.First - 1, Run: inspect.Run{Last: d.First - 1}}
	reached, err := inspect.HighestTerm(m.fs, m.identity, m.bucket, before)
	if err != nil {
		return false, err
	}
	for _, p := range parts {
		ours, err := inspect.HighestTerm(m.fs, m.identity, m.bucket, p)
		if err != nil {
			return false, err
		}
		theirs, err := inspect.HighestTerm(m.o.From, m.identity, m.bucket, p)
		if err != nil || ours > theirs || p.To > p.From && reached > theirs {
			return true, err
		}
	}
	return false, nil
}

// scattered returns what the copy has of the missing frames behind corruption of its own. No frame before them names
// them, so the last one that the copy has before the corruption must be that of the log.
func (m *repairer) scattered(d *inspect.Corruption) ([]inspect.Part, error) {
	log, err := inspect.Open(m.o.From, m.identity, m.bucket)
	if err != nil {
		return nil, err
	}
	g := &gatherer{missing: d, last: min(d.Last, m.source.Commit)}
	if err = log.Walk(g); err != nil && !errors.Is(err, errGathered) {
		return nil, err
	}
	if g.before == 0 {
		return g.parts, nil
	}
	crc, ok, err := inspect.FrameCRC(m.view, m.identity, m.bucket, g.before)
	if err != nil || ok && crc != g.beforeCRC {
		return nil, err
	}
	return g.parts, nil
}

// gatherer visits the log of the copy and notes where it has missing entries.
type gatherer struct {
	missing   *inspect.Corruption
	last      uint64 // that is wanted
	segment   *inspect.Segment
	parts     []inspect.Part
	before    uint64 // the last entry before the missing ones that the copy has, 0 for none
	beforeCRC uint32 // of its frame
}

var errGathered = errors.New("all entries are found")

// Segment implements [inspect.Visitor].
func (g *gatherer) Segment(s *inspect.Segment) error {
	g.segment = s
	return nil
}

// Corruption implements [inspect.Visitor].
func (g *gatherer) Corruption(*inspect.Corruption) error { return nil }

// Frame implements [inspect.Visitor].
func (g *gatherer) Frame(off int64, f *segment.Frame) error {
	index, n := f.Entry.Index, len(g.parts)
	if index > g.last {
		return errGathered
	}
	d, number, to := g.missing, g.segment.Number, off+f.Size
	if index < d.First {
		g.before, g.beforeCRC = index, f.CRC
		return nil
	}
	if number == d.Segment && off < d.From || d.Next > 0 && (number > d.Next || number == d.Next && to > d.To) {
		return nil // something else stands there
	}
	if n == 0 || g.parts[n-1].Segment != number || g.parts[n-1].To != off {
		g.parts = append(g.parts, inspect.Part{Segment: number, From: off, First: index})
		n++
	}
	g.parts[n-1].Run = inspect.Run{To: to, Last: index, LastCRC: f.CRC}
	return nil
}

// contradicts says whether the log has other entries at d than the copy: the frame behind the corruption names the last
// one, and what is left of the first frame may have its checksum.
func (m *repairer) contradicts(d *inspect.Corruption) (bool, error) {
	if d.Next > 0 && d.Last <= m.source.Commit {
		crc, ok, err := inspect.FrameCRC(m.o.From, m.identity, m.bucket, d.Last)
		if err != nil || ok {
			return crc != d.NextCRC, err
		}
	}
	first, err := inspect.ReadRun(m.o.From, m.identity, m.bucket, inspect.Want{
		Segment: d.Segment, From: d.From, First: d.First, Last: d.First, PrevCRC: d.PrevCRC,
	})
	if err != nil || first.Last != d.First || d.From == 0 {
		return false, err // it is in the next segment, which is lost
	}
	f, err := m.view.Open(inspect.SegmentPath(m.bucket, d.Segment), vfs.Read)
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	head := make([]byte, segment.FrameHead+1)
	_, err = f.ReadAt(head, d.From)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	// A head that is corrupt tells nothing, nor does that of a frame with tombstones.
	crc, isHead := segment.FrameCRC(head), segment.FramePrev(head) == d.PrevCRC && !segment.FrameHasTombstones(head)
	return isHead && crc != 0 && bits.OnesCount32(crc^first.LastCRC) > 1, errors.Join(err, f.Close())
}
