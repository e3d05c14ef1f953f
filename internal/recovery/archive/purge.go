package archive

import (
	"cmp"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
)

// A purge removes deleted content from the pieces. A piece owes the deletions behind its clean mark that concern its
// segment. Once such a deletion is twice as old as Options.Undo, all deletions that are older than Options.Undo are
// applied. So a piece is written again at most once in that time, unless a purge record asks for more. A purgeerased
// record asks for the erasures alone, which have a clean mark of their own.

// purge is a shipper's part that does so.
type purge struct {
	// The deletions up to oldEnough may be purged, and those up to overdue must be. Both marks are looked for only while
	// a piece owes deletions, and not before ageAt.
	oldEnough, overdue deletion.Mark
	ageAt              actor.Instant
	// clockOffset is the least that the time of day was ahead of the monotonic clock, in milliseconds; 0 before any.
	clockOffset int64

	requests [scopes]request
	lowest   cleanMarks

	// state has the records behind from, up to read; it is nil between purges. The bucket's own state would not do,
	// since it also has the deletions that may still be undone.
	state      *deletion.State
	scope      scope // of those records
	from, read deletion.Mark
	through    deletion.Mark // the mark that read has to reach
	isWanted   bool          // the last visit would have begun a purge, but another bucket had the memory
}

// request is what the purge records of one scope cover.
type request struct {
	asked deletion.Mark // by those in the last point
	// announced is what those cover that stand up to announcedAt.
	announced, announcedAt deletion.Mark
}

// askedIn returns what all purge records of a log cover.
func askedIn(log Log) marks {
	a := log.Archival()
	return marks{allDeletions: a.Purged, erasures: a.Erased}
}

// recordsMax is how many records one job reads.
const recordsMax = 4096

// WantsPurge says whether the shipper holds the memory for a purge, or waits for it.
func (s *Shipper) WantsPurge() bool { return s.purge.state != nil || s.purge.isWanted }

// noteDeletions raises the clean marks of the pieces that owe nothing, and finds out which deletions are old enough.
func (s *Shipper) noteDeletions(v *Visit) {
	p := &s.purge
	s.noteAsked(v.Log)
	p.lowest = s.pieces.raiseMarks(v.Log)
	if v.Time == 0 {
		return
	}
	// A single server trusts its clock unless it has a retention policy. A jump of that clock must not end all undos.
	now, undo := int64(v.Now/actor.Millisecond), int64(s.o.Undo/actor.Millisecond)
	p.clockOffset = min(cmp.Or(p.clockOffset, math.MaxInt64), v.Time-now)
	time := min(v.Time, now+p.clockOffset+undo/agings)
	if min(p.lowest.owing[allDeletions], p.lowest.obsolete[allDeletions]) == deletion.Never || v.Now < p.ageAt {
		return
	}
	oldEnough, err := v.Log.StoredBefore(time - undo - undo/agings)
	overdue, overdueErr := v.Log.StoredBefore(time - 2*undo + undo/agings)
	p.ageAt = v.Now + s.o.Undo/agings
	if err == nil && overdueErr == nil { // the scrub and the readers report a log that can't be read
		p.oldEnough, p.overdue = deletion.MarkOf(oldEnough), deletion.MarkOf(overdue)
	}
}

// noteAsked lets a purge record take effect once the last point has it. Without the record, a restore would take the
// purged content for lost, or bring it back from an older backup.
func (s *Shipper) noteAsked(log Log) {
	for in, purged := range askedIn(log) {
		r := &s.purge.requests[in]
		if r.asked == r.announced && purged > r.announced {
			r.announced, r.announcedAt = purged, deletion.MarkOf(log.End())
		}
		if r.announcedAt <= s.savedMark {
			r.asked = r.announced
		}
	}
}

// agings is how often within Options.Undo a shipper looks for the deletions that have become old enough.
const agings = 16

// purgeThrough returns up to which record the pieces are to be purged now, or 0, and in which scope. The last point
// must have that record, or a restore would get tombstones without it.
func (s *Shipper) purgeThrough() (_ scope, through deletion.Mark) {
	p := &s.purge
	if p.lowest.owing[allDeletions] < min(p.overdue, s.savedMark) {
		through = min(p.oldEnough, s.savedMark)
	}
	for in := range scopes {
		if asked := min(p.requests[in].asked, s.savedMark); p.lowest.owing[in] < asked {
			through = max(through, asked)
		}
		if through > 0 {
			return in, through
		}
	}
	return allDeletions, 0
}

// purgeJob returns the next job of a purge, or nil.
func (s *Shipper) purgeJob(v *Visit) *Job {
	p := &s.purge
	if len(v.Log.CorruptRanges()) > 0 { // the repair may bring records back
		p.state = nil
		return nil
	}
	if p.state != nil && p.read >= p.through {
		if piece, found := s.pieces.toPurge(p.scope, p.from, p.through); found {
			v.Hooks.Sometimes("archive: piece purged")
			b := s.builderAt(piece.Piece)
			_, _, start := v.Log.Debt(piece.Segment)
			b.removeDeleted(deletion.NewSet(p.state), s.o.Partitions, start)
			clean := piece.clean
			clean.raise(p.scope, p.through)
			b.setMarks(clean)
			return s.endingPurge(s.rewriteJob(v, b, []stored{piece}, false))
		}
		p.state = nil
	}
	if p.state == nil {
		p.scope, p.through = s.purgeThrough()
		p.isWanted = p.through > 0 && !v.MayPurge
		if p.through == 0 || !v.MayPurge {
			return nil
		}
		p.state = deletion.NewState(s.o.Partitions)
		p.from = p.lowest.owing[p.scope]
		p.read = p.from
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
	state := p.state
	in := p.scope
	read := p.read
	through := p.through
	partitions := s.o.Partitions
	bytesMax := s.o.Memory / 4
	hooks := v.Hooks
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
				if in == allDeletions || record.Kind.Erases() {
					state.Apply(&record)
				}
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

// cleanNewPiece gives a piece from the log its clean mark. The file of its segment may have content that is due for a
// purge, or that a purge has removed from the lost piece which this one replaces. The piece then gets all of the
// bucket's deletions.
func (s *Shipper) cleanNewPiece(v *Visit, b *builder, from segment.Extent) {
	last, shown, start := v.Log.Debt(b.Segment)
	begin := event.Place{Segment: b.Segment}
	if v.Log.IsWhole() { // otherwise its frames may stand further back than those of the other replicas
		begin.Offset = from.Offset
	}
	b.Clean = max(shown, deletion.MarkOf(begin)-1) // a record deletes nothing behind itself
	due := max(s.purge.oldEnough, v.Log.Archival().Purged, v.lostMark())
	if b.First <= s.savedIndex { // in a corrupt log, the marks don't show that a piece begins behind all points
		due = max(due, s.savedMark)
	}
	if b.First <= s.saved.Index {
		v.Hooks.Sometimes("archive: piece written again")
	}
	if b.Clean < min(last, due) {
		b.removeDeleted(v.Log.Deletions(), s.o.Partitions, start)
		if v.Log.IsWhole() {
			b.Clean = deletion.MarkOf(v.Log.End())
		}
	}
}

// lostMark returns the mark of the last entry of a lost point. A recovery may have shortened the log since.
func (v *Visit) lostMark() deletion.Mark {
	if v.Lost == 0 {
		return 0
	}
	if v.Lost < v.Log.Applied() {
		if at, err := v.Log.PlaceOf(v.Lost); err == nil {
			return deletion.MarkOf(at)
		}
	}
	return deletion.MarkOf(v.Log.End())
}

// proveCurrent returns the mark up to which no current object has or will get content that was deleted in a scope, and
// why that is not further on.
func (s *Shipper) proveCurrent(v *Visit, in scope) (clean uint64, why status.ArchiveWait) {
	_, next := s.pieces.whole()
	owing := min(s.purge.lowest.owing[in], s.purge.lowest.obsolete[in])
	clean = uint64(min(owing, s.purge.lowest.needed[in], s.savedMark))
	switch {
	case !v.Log.IsWhole():
		return 0, status.ArchiveLogCorrupt
	case !s.knowsAllObjects() || len(s.unfinished) > 0 || next > 0:
		return 0, status.ArchiveUnsettled
	case owing >= s.savedMark:
		return clean, status.ArchiveBehind
	case owing < max(askedIn(v.Log)[in], s.purge.overdue):
		return clean, status.ArchivePurging
	default:
		return clean, status.ArchiveKeeps
	}
}
