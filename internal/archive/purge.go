package archive

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// A purge removes deleted content from the pieces. A piece owes the deletions behind its clean mark that concern its
// segment. Once such a deletion is twice as old as Options.Undo, all deletions that are older than Options.Undo are
// applied. So a piece is written again at most once in that time, unless a purge record asks for more.

// purge is a shipper's part that does so.
type purge struct {
	// The places behind all that was stored before Options.Undo, and before twice that time. They are looked for only
	// while a piece owes deletions.
	aged, overdue deletion.Mark
	agedAt        actor.Instant // when to look again
	owed          deletion.Mark // the lowest clean mark of a piece that owes deletions; deletion.Never if none does

	// state has the records behind from, up to read; it is nil between purges. The bucket's own state would not do,
	// since it also has the deletions that may still be undone.
	state      *deletion.State
	from, read deletion.Mark
	through    deletion.Mark // the mark that read has to reach
	isWanted   bool          // the last visit would have begun a purge, but another bucket had the memory
}

// recordsMax is how many records one job reads.
const recordsMax = 4096

// WantsPurge says whether the shipper holds the memory for a purge, or waits for it.
func (s *Shipper) WantsPurge() bool { return s.purge.state != nil || s.purge.isWanted }

// owes says whether a piece may have content that a record up to a mark has deleted.
func (p *stored) owes(log Log, through deletion.Mark) bool {
	last, _, _ := log.Debt(p.Segment)
	return p.clean < min(last, through)
}

// noteDeletions raises the clean marks of the pieces that owe nothing, and finds out which deletions are old enough.
func (s *Shipper) noteDeletions(v *Visit) {
	p := &s.purge
	p.owed = deletion.Never
	end, isWhole := deletion.MarkOf(v.Log.End()), v.Log.IsWhole()
	for i := range s.pieces {
		if piece := &s.pieces[i]; piece.owes(v.Log, deletion.Never) {
			p.owed = min(p.owed, piece.clean)
		} else if isWhole {
			piece.clean = max(piece.clean, end)
		}
	}
	if p.owed == deletion.Never || v.Time == 0 || v.Now < p.agedAt {
		return
	}
	p.agedAt = v.Now + min(s.o.Undo/16, 60*actor.Second)
	undo := int64(s.o.Undo / actor.Millisecond)
	aged, err := v.Log.StoredBefore(v.Time - undo)
	overdue, overdueErr := v.Log.StoredBefore(v.Time - 2*undo)
	if err == nil && overdueErr == nil { // the scrub and the readers report a log that can't be read
		p.aged, p.overdue = deletion.MarkOf(aged), deletion.MarkOf(overdue)
	}
}

// purgeThrough returns up to which record the pieces are to be purged now, or 0. The last point must have that record,
// or a restore would get tombstones without it.
func (s *Shipper) purgeThrough(log Log) (through deletion.Mark) {
	isOwed := func(through deletion.Mark) bool {
		return s.purge.owed < through &&
			slices.ContainsFunc(s.pieces, func(piece stored) bool { return piece.owes(log, through) })
	}
	if isOwed(min(s.purge.overdue, s.savedMark)) {
		through = min(s.purge.aged, s.savedMark)
	}
	if asked := log.Archival().Purged; asked <= s.savedMark && isOwed(asked) {
		through = max(through, asked)
	}
	return through
}

// purgeJob returns the next job of a purge, or nil.
func (s *Shipper) purgeJob(v *Visit) *Job {
	p := &s.purge
	if !v.Log.IsWhole() { // records may be lost
		p.state = nil
		return nil
	}
	if p.state != nil && p.read >= p.through {
		for i := range s.pieces {
			if piece := &s.pieces[i]; piece.clean >= p.from && piece.owes(v.Log, p.through) {
				v.Hooks.Sometimes("archive: piece purged")
				b := s.builderAt(piece.Piece)
				_, _, start := v.Log.Debt(piece.Segment)
				b.purge(p.state, s.o.Partitions, start)
				b.Clean = p.through
				return s.endingPurge(s.rewriteJob(v, b, s.pieces[i:i+1]))
			}
		}
		p.state = nil
	}
	if p.state == nil {
		p.through = s.purgeThrough(v.Log)
		p.isWanted = p.through > 0 && !v.MayPurge
		if p.through == 0 || !v.MayPurge {
			return nil
		}
		p.state = deletion.NewState(s.o.Partitions)
		p.from = p.owed
		p.read = p.owed
	}
	positions, err := v.Log.Records(p.read, recordsMax)
	if err != nil {
		s.note(&s.upkeep, v.Now, err)
		p.state = nil
		return nil
	}
	return s.endingPurge(s.readJob(v, positions))
}

// endingPurge makes the failure of a job end the purge, so that the other buckets of the node get their turn.
func (s *Shipper) endingPurge(job *Job) *Job {
	done := job.done
	job.done = func(now actor.Instant, err error) {
		done(now, err)
		if err != nil {
			s.purge.state = nil
		}
	}
	return job
}

// readJob adds the next records to the state. If that reaches its share of the memory, the purge goes only so far, and
// another one follows.
func (s *Shipper) readJob(v *Visit, positions []segment.Position) *Job {
	p := &s.purge
	state, read, through := p.state, p.read, p.through
	partitions, bytesMax, hooks := s.o.Partitions, s.o.Memory/4, v.Hooks
	isOwn := func(f deletion.First) bool { return event.IsOwn(f.Partition, partitions) }
	isFull := false
	return &Job{
		run: func(Store) error {
			var cursor segment.Cursor
			cursor.Plan(positions)
			for _, pos := range positions {
				at := deletion.MarkOf(pos.Place(0))
				if at > through {
					read = through
					return nil
				}
				var ev event.Event
				if err := cursor.Event(pos, &ev); err != nil {
					return err
				}
				if !deletion.IsRecord(&ev) || !event.IsOwn(ev.Partition, partitions) {
					return pos.Misplaced()
				}
				record := deletion.Decode(&ev)
				record.Firsts = slices.DeleteFunc(record.Firsts, isOwn)
				state.Apply(&record)
				read = at
				isFull = state.Bytes() > bytesMax
				if isFull {
					return nil
				}
			}
			if len(positions) < recordsMax {
				read = through
			}
			return nil
		},
		done: func(now actor.Instant, err error) {
			s.note(&s.upkeep, now, err)
			p.read = read
			if isFull {
				hooks.Sometimes("archive: purge in parts")
				p.through = read
			}
		},
	}
}

// purgeIfDue gives a new piece its clean mark. If the file of its segment has content that a purge would remove, or may
// have removed from a piece that is lost now, the piece gets all of the bucket's deletions.
func (s *Shipper) purgeIfDue(v *Visit, b *builder, from segment.Extent) {
	last, shown, start := v.Log.Debt(b.Segment)
	// A record deletes nothing behind itself.
	b.Clean = max(shown, deletion.MarkOf(event.Place{Segment: b.Segment, Offset: from.Offset})-1)
	due := max(s.purge.aged, v.Log.Archival().Purged, s.savedMark)
	if b.First <= s.saved.Index {
		v.Hooks.Sometimes("archive: piece written again")
	}
	if b.Clean < min(last, due) {
		b.purge(v.Log.Deletions(), s.o.Partitions, start)
		if v.Log.IsWhole() {
			b.Clean = deletion.MarkOf(v.Log.End())
		}
	}
}

// prove returns the mark up to which no object has deleted content or will get any, and why that is not further on.
func (s *Shipper) prove(v *Visit) (clean uint64, why event.ArchiveWait) {
	_, next := s.pieces.whole()
	switch owed := s.purge.owed; {
	case !v.Log.IsWhole():
		return 0, event.ArchiveLogCorrupt
	case !s.isSettled() || len(s.unfinished) > 0 || next > 0:
		return 0, event.ArchiveUnsettled
	case owed >= s.savedMark:
		return uint64(s.savedMark), event.ArchiveBehind
	case owed < max(v.Log.Archival().Purged, s.purge.overdue):
		return uint64(owed), event.ArchivePurging
	default:
		return uint64(owed), event.ArchiveKeeps
	}
}
