package repair

import (
	"errors"
	"io"
	"math"
	"math/bits"
	"slices"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// committed returns those of the source's frames for d that can be trusted although no later frame of the log names
// their checksum. Committed entries never change, so a backup of this node has the right entries, unless the log has
// diverged after an older backup was put in place. The remains of the log show such a divergence. The log of a cluster
// can't diverge, so there the committed entries of any node are right.
func (r *repairer) committed(d *inspect.Corruption, parts []inspect.Part) ([]inspect.Part, error) {
	last := d.Last
	if len(parts) > 0 {
		last = parts[len(parts)-1].Last
	}
	if last > r.source.Commit && !r.scanned {
		newest, err := inspect.ReadNewest(r.o.From, r.identity, r.bucket, r.source.Commit)
		if err != nil {
			return nil, err
		}
		r.source.Commit, r.scanned = newest.Commit, true
	}
	if r.o.Peer {
		if d.Next > 0 || last > r.source.Commit {
			return nil, nil // the peer will soon have all entries, or know that they are committed
		}
		return parts, nil
	}
	isUnrelated := r.Plan.source.Node != r.identity.Node && !r.identity.HasPeers()
	if r.source.Commit < d.First || isUnrelated {
		return nil, nil
	}
	if len(parts) > 0 && last > r.source.Commit {
		known := *d
		known.Last = r.source.Commit
		var err error
		if parts, err = inspect.ReadParts(r.o.From, r.identity, r.bucket, &known); err != nil {
			return nil, err
		}
	}
	if other, err := r.contradicts(d); err != nil || other {
		return nil, err
	}
	if len(parts) == 0 && r.Plan.source.Node == r.identity.Node {
		var err error
		if parts, err = r.scattered(d); err != nil {
			return nil, err
		}
	}
	if older, err := r.isOlder(d, parts); err != nil || older {
		return nil, err
	}
	return r.withoutReplaced(d, parts)
}

// Uncopied returns the corrupt buckets of a single server whose repaired logs lack the last entry of its backup. A
// backup can't show that its last entries are committed, although clients may have been told so. Uncopied must be
// called before [Plan.Apply].
func (p *Plan) Uncopied() (buckets []event.BucketID, _ error) {
	if p.o.From == nil || p.source.Node != p.identity.Node || p.identity.HasPeers() {
		return nil, nil
	}
	for _, b := range p.corrupt {
		newest, err := inspect.ReadNewest(p.o.From, p.identity, b, 0)
		if err != nil {
			return buckets, err
		}
		if newest.Last.Index == 0 {
			continue
		}
		has, err := newest.Last.IsIn(p.view, p.identity, b)
		if err != nil {
			return buckets, err
		}
		if !has {
			buckets = append(buckets, b)
		}
	}
	return buckets, nil
}

// mayBeUndone reports whether the source's parts may mean something else than the frames that the log has lost. An undo
// turns records into tombstones and tombstones into events, and no checksum shows that.
func (r *repairer) mayBeUndone(parts []inspect.Part) (bool, error) {
	if r.identity.SameRevision(r.Plan.source) && !r.isIdentityCopied {
		return false, nil
	}
	for _, p := range parts {
		if has, err := inspect.HasDeletions(r.o.From, r.identity, r.bucket, p); err != nil || has {
			return has, err
		}
	}
	return false, nil
}

// isOlder reports whether a later term has replaced the entries that the source has in parts. The evidence is a higher
// term in the entry before the corruption, or in a frame of these entries that a misdirected write has put elsewhere.
// isOlder reads the original files and not the view, in which that frame may be overwritten already.
func (r *repairer) isOlder(d *inspect.Corruption, parts []inspect.Part) (bool, error) {
	before := inspect.Part{Segment: d.Segment, First: d.First - 1, Run: inspect.Run{Last: d.First - 1}}
	reached, err := inspect.HighestTerm(r.fs, r.identity, r.bucket, before)
	if err != nil {
		return false, err
	}
	for _, p := range parts {
		ours, err := inspect.HighestTerm(r.fs, r.identity, r.bucket, p)
		if err != nil {
			return false, err
		}
		theirs, err := inspect.HighestTerm(r.o.From, r.identity, r.bucket, p)
		hasFrames := p.To > p.From
		if err != nil || ours > theirs || hasFrames && reached > theirs {
			return true, err
		}
	}
	return false, nil
}

// withoutReplaced ends the source's parts before the first entry for which the index files show a term that the parts
// have not reached. A log that has lost its end goes on in such a term, so the entries before it are still right.
func (r *repairer) withoutReplaced(d *inspect.Corruption, parts []inspect.Part) ([]inspect.Part, error) {
	for _, p := range slices.Backward(parts) {
		if p.Last < p.First {
			continue
		}
		theirs, err := inspect.HighestTerm(r.o.From, r.identity, r.bucket, p)
		if err != nil {
			return nil, err
		}
		replaced, err := r.firstIndexedAfter(theirs)
		if err != nil || replaced > p.Last {
			return parts, err
		}
		if replaced <= d.First {
			return nil, nil
		}
		known := *d
		known.Last = replaced - 1
		parts, err = inspect.ReadParts(r.o.From, r.identity, r.bucket, &known)
		if err == nil && len(parts) == 1 && parts[0].To == parts[0].From { // the source is corrupt there, too
			return r.scattered(&known)
		}
		return parts, err
	}
	return parts, nil
}

// firstIndexedAfter returns the first entry for which intact index files show a later term, or else math.MaxUint64.
func (r *repairer) firstIndexedAfter(term uint64) (uint64, error) {
	dir := core.BucketDir(r.bucket)
	names, err := r.fs.List(dir)
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return 0, err
	}
	options := bucket.IndexOptions(r.fs, dir, r.identity.Salt, r.bucket, r.identity.Partitions)
	x, _ := index.Open(options, names, math.MaxUint64)
	for _, t := range x.Sealed().Terms {
		if t.Term > term {
			return t.First, x.Close()
		}
	}
	return math.MaxUint64, x.Close()
}

// scattered returns the missing frames that the source has behind a corrupt range of its own. The chain of checksums
// does not link those frames to the log. So the source's last frame before the missing entries must equal the log's
// frame of that entry.
func (r *repairer) scattered(d *inspect.Corruption) ([]inspect.Part, error) {
	log, err := inspect.Open(r.o.From, r.identity, r.bucket)
	if err != nil {
		return nil, err
	}
	g := &gatherer{missing: d, last: min(d.Last, r.source.Commit)}
	if err = log.Walk(g); err != nil && !errors.Is(err, errGathered) {
		return nil, err
	}
	if g.before == 0 {
		return g.parts, nil
	}
	crc, ok, err := inspect.FrameCRC(r.view, r.identity, r.bucket, g.before)
	if err != nil || ok && crc != g.beforeCRC {
		return nil, err
	}
	return g.parts, nil
}

// gatherer walks the source's log, and collects the parts that have the missing entries.
type gatherer struct {
	missing   *inspect.Corruption
	last      uint64 // the last entry that is wanted
	segment   *inspect.Segment
	parts     []inspect.Part
	before    uint64 // the source's last entry before the missing entries, 0 for none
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
	index := f.Entry.Index
	if index > g.last {
		return errGathered
	}
	d := g.missing
	number := g.segment.Number
	to := off + f.Size
	if index < d.First {
		g.before, g.beforeCRC = index, f.CRC
		return nil
	}
	isBefore := number == d.Segment && off < d.From
	endsBehind := number > d.Next || number == d.Next && to > d.To
	if isBefore || d.Next > 0 && endsBehind {
		return nil // the log has valid frames at this offset
	}
	n := len(g.parts)
	if n == 0 || g.parts[n-1].Segment != number || g.parts[n-1].To != off {
		g.parts = append(g.parts, inspect.Part{Segment: number, From: off, First: index})
		n++
	}
	g.parts[n-1].Run = inspect.Run{To: to, Last: index, LastCRC: f.CRC}
	return nil
}

// contradicts reports whether the log had other entries at d than the source has. Two checksums can show that: the
// frame behind the corruption names the checksum of the last missing frame, and the head of the first missing frame may
// still have its own.
func (r *repairer) contradicts(d *inspect.Corruption) (bool, error) {
	if d.Next > 0 && d.Last <= r.source.Commit {
		crc, ok, err := inspect.FrameCRC(r.o.From, r.identity, r.bucket, d.Last)
		if err != nil || ok {
			return crc != d.NextCRC, err
		}
	}
	first, err := inspect.ReadRun(r.o.From, r.identity, r.bucket, inspect.Want{
		Segment: d.Segment, From: d.From, First: d.First, Last: d.First, PrevCRC: d.PrevCRC,
	})
	if err != nil || first.Last != d.First || d.From == 0 {
		return false, err // the first missing frame is in the next segment, which is lost
	}
	f, err := r.view.Open(inspect.SegmentPath(r.bucket, d.Segment), vfs.Read)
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
	// A corrupt head proves nothing, nor does the head of a frame with tombstones. A difference of one bit may be the
	// corruption itself.
	crc := segment.FrameCRC(head)
	isHead := segment.FramePrev(head) == d.PrevCRC && !segment.FrameHasTombstones(head)
	return isHead && crc != 0 && bits.OnesCount32(crc^first.LastCRC) > 1, errors.Join(err, f.Close())
}
