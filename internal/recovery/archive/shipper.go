package archive

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// Log is what a shipper needs of its bucket.
type Log interface {
	// Applied returns the index of the last applied entry.
	Applied() uint64
	// End returns the place behind that entry.
	End() event.Place
	// IsWhole says whether the log has no corrupt range, not even an accepted one.
	IsWhole() bool
	// CorruptRanges returns those that await a repair.
	CorruptRanges() []event.CorruptRange
	// Divergence says where the logs of the bucket have once differed.
	Divergence() segment.Divergence
	// PlaceOf returns where the frame of an applied entry is, with its crc.
	PlaceOf(index uint64) (event.Place, error)
	// Extent returns where the applied frames from an entry on are, as far as they stand in the same segment.
	Extent(first uint64) (segment.Extent, error)
	// Debt returns the last record that concerns a segment, and up to where the segment's file shows all deletions.
	// start is the offset of its first frame.
	Debt(number uint64) (last, shown deletion.Mark, start int64)
	// LastErasure returns the last erasure that concerns a segment, even if its events were trimmed before.
	LastErasure(number uint64) deletion.Mark
	// Deletions tells the fate of events.
	Deletions() *deletion.Current
	// Archival returns what the records say about the archive.
	Archival() deletion.Archival
	// Records returns the positions of the first records behind a mark, at most limit.
	Records(behind deletion.Mark, limit int) ([]segment.Position, error)
	// StoredBefore returns the place behind all that was stored before a time.
	StoredBefore(millis int64) (event.Place, error)
}

// A Visit is one look of a shipper at its log. It takes place on the bucket's leader, after a read index that was asked
// for when the finished jobs had ended. So the log has all that any leader has shipped before a job listed it.
type Visit struct {
	Log   Log
	Hooks actor.Hooks
	Now   actor.Instant
	Time  int64 // in milliseconds since 1970; 0 if the leader does not trust its clock

	Saved    End         // of the last point
	Lost     uint64      // the last entry of a lost point, or 0; see Ask.Lost
	Cut      uint64      // the entry for which a round waits, or 0
	Finished Jobs        // that have not been taken back yet
	IsBusy   [Lanes]bool // the last job of the lane has not ended
	MayPurge bool        // no other bucket of the node holds the memory for a purge
	// IsFailing says that no points are written. Their writer may miss a lost piece, which only a listing shows.
	IsFailing bool
	Doubt     uint64 // see Ask.Doubt
	IsBehind  bool   // a shipping job of the node is older than an interval
	Room      int64  // the memory that upkeep leaves for a shipping job; 0: enough
	// ChecksVersions says that the proofs cover old versions. That begins with format 8, because it may keep clients
	// waiting and delete versions, which the upgrade of a node must not do.
	ChecksVersions bool
}

// A Shipper keeps the pieces of one bucket in one directory, for one term of its leader.
type Shipper struct {
	o      *Options
	bucket event.BucketID
	dir    string
	since  actor.Instant // of its first visit
	// knowsAllPuts says that the bucket has had no other shipper, and that no Put of this one has failed.
	knowsAllPuts bool

	pieces       pieces
	unfinished   []string // objects that an interrupted Put has left
	mayBeSending bool     // one of those may be the piece that is under way
	isListed     bool
	listAt       actor.Instant
	listedAt     actor.Instant // when the last listing began
	settledAt    actor.Instant // a listing that begins from then on has every object that is not in pieces yet
	unchecked    []End         // that are in the archive, and have to be compared with the log
	isForeign    bool          // one of them is not of the log
	forkChecked  uint64        // see forkJob

	doubt     uint64        // that the last listing has answered
	probed    Piece         // by the last listing
	probeErr  error         // why that listing has found a piece unreadable
	flawed    flawedPiece   // that a join or a purge could not read
	lostUntil actor.Instant // the end of the warning about a lost piece

	saved          End           // of the last point
	savedMark      deletion.Mark // of that entry, or of an earlier one if isSavedCorrupt
	savedIndex     uint64        // the highest entry that a point has had
	isSavedCorrupt bool

	goal   uint64 // the entry up to which the log is to be shipped
	goalAt actor.Instant
	least  uint64 // see Progress.Least
	// pieceBytes is the size of the next piece. It shrinks while shipping fails, because the link may be too slow for the
	// deadline.
	pieceBytes int64
	frameBytes int64  // of the next frame, if that did not fit into a piece
	sending    uint64 // the first entry of the piece that is under way, or 0
	// hasShippedTombstones says that the last job has, so least has to rise.
	hasShippedTombstones bool

	// A failure of any other kind of job does not hold up shipping.
	shipping attempts
	listing  attempts // after the first time
	deleting attempts
	upkeep   attempts // purging and joining
	purge    purge
	versions versions
	joins    joinSize
}

// NewShipper returns the shipper of a bucket for a directory of the archive.
func NewShipper(o *Options, b event.BucketID, dir string, now actor.Instant) *Shipper {
	return &Shipper{
		o: o, bucket: b, dir: LogDirectory(dir, b), since: now, settledAt: now + o.settleTime(),
		pieces:               newPieces(nil, o.Limits),
		joins:                joinSize{o: o, bytes: o.PieceBytes},
		pieceBytes:           o.PieceBytes,
		hasShippedTombstones: true, // an earlier leader may have
	}
}

// NoteFirst says that the bucket has never had another shipper, so that a proof need not wait for late uploads. It has
// to be called before the first visit.
func (s *Shipper) NoteFirst() { s.knowsAllPuts = true }

// Visit takes the finished jobs back, fills in what p says about the pieces, and returns the next jobs.
func (s *Shipper) Visit(v *Visit, p *Progress) (next Jobs) {
	for _, job := range v.Finished {
		job.end(s, v.Now)
	}
	if !v.IsBusy[Shipping] {
		s.sending, s.mayBeSending = 0, false
	}
	if !s.pieces.needs(s.flawed.Piece) {
		s.flawed = flawedPiece{}
	}
	s.purge.isWanted = false
	if s.hasShippedTombstones {
		s.hasShippedTombstones = false
		s.least = v.Log.Applied()
	}
	// Without rounds, as when another bucket has no quorum, the log is shipped all the same.
	if v.Cut > s.goal || s.goal == 0 || v.Now-s.goalAt >= 2*s.o.Interval {
		s.goal, s.goalAt = v.Log.Applied(), v.Now
	}
	p.Verdict = unknown
	err := s.compare(v)
	if err == nil && !s.isForeign {
		s.noteDeletions(v)
		s.noteVersions(v)
		next = s.nextJobs(v)
		last, _ := s.pieces.whole()
		p.Shipped = last.Last
		// A listing may show these entries already. But their tombstones are not known yet, and the Put may bring back what
		// a purge would remove meanwhile.
		if s.sending > 0 {
			p.Shipped = min(p.Shipped, s.sending-1)
		}
		p.Proof.Clean, p.Proof.Why = s.prove(v, allDeletions)
		p.Proof.Erased, p.Proof.ErasedWhy = s.prove(v, erasures)
		p.Proof.Purged = uint64(s.purge.requests[allDeletions].asked)
		p.Verdict, p.Doubt = s.judge(), s.doubt
	}
	p.Least, p.Foreign = s.least, s.isForeign
	p.Err = s.o.TextOf(cmp.Or(err, s.shipping.err))
	upkeepErr := cmp.Or(s.listing.err, s.upkeep.err, s.probeErr, s.joins.warning())
	p.Warnings = s.o.warningsOf(s.deleting.err, upkeepErr, v.Now < s.lostUntil)
	s.o.warnOfVersions((*warnings)(&p.Warnings), s.versions.err())
	return next.of(s)
}

// compare finds out whether the last listing and the last point are of this log.
func (s *Shipper) compare(v *Visit) error {
	if (v.Saved != s.saved || s.isSavedCorrupt) && v.Saved.Index >= s.saved.Index {
		at, err := s.check(v, v.Saved)
		if err != nil {
			return err
		}
		s.saved = v.Saved
		s.isSavedCorrupt = v.Saved.Index > 0 && at.Segment == 0
		s.savedIndex = max(s.savedIndex, v.Saved.Index)
		s.savedMark = max(s.savedMark, deletion.MarkOf(at))
	}
	for ; len(s.unchecked) > 0; s.unchecked = s.unchecked[1:] {
		if _, err := s.check(v, s.unchecked[0]); err != nil {
			return err
		}
	}
	return nil
}

// check notes if the log lacks an entry of the archive. A corrupt frame can't be compared, and counts as a match: the
// archive may be what repairs it.
func (s *Shipper) check(v *Visit, end End) (at event.Place, err error) {
	if end.Index <= v.Log.Applied() && end.Index > 0 {
		at, err = v.Log.PlaceOf(end.Index)
	}
	switch {
	case errors.Is(err, event.ErrCorrupt):
		return event.Place{}, nil
	case err != nil:
		return event.Place{}, err
	case end.Index > v.Log.Applied() || at.CRC != end.CRC:
		v.Hooks.Sometimes("archive: another history")
		s.isForeign = true
	}
	return at, nil
}

// nextJobs returns a job for each free lane that has work. A listing never runs beside other upkeep, whose changes it
// would undo.
func (s *Shipper) nextJobs(v *Visit) (jobs Jobs) {
	last, next := s.pieces.whole()
	isMissing := next > 0 || last.Last < s.saved.Index
	mayShip := !v.IsBusy[Shipping] && s.shipping.isDue(v.Now)
	switch {
	case !s.isListed || isMissing && s.mayAppear():
		if mayShip && (!s.isListed || v.Now >= s.listedAt+s.o.Interval && !v.IsBusy[Upkeep]) {
			jobs[Shipping] = s.listJob(v, &s.shipping)
		}
		return jobs
	case !isMissing && last.Last >= s.goal:
		s.shipping = attempts{} // a Put that seemed to fail has been listed
	case mayShip:
		jobs[Shipping] = s.shipJob(v, last, next)
	}
	if !v.IsBusy[Upkeep] {
		jobs[Upkeep] = s.upkeepJob(v, isMissing)
	}
	return jobs
}

func (s *Shipper) upkeepJob(v *Visit, isMissing bool) *Job {
	s.pieces.expire(v.Now)
	if s.needsListing(v) {
		if !s.listing.isDue(v.Now) {
			return nil
		}
		return s.listJob(v, &s.listing)
	}
	s.listing = attempts{}
	if s.flawed.err != nil && v.Now >= s.flawed.readAt {
		return s.rereadJob(v)
	}
	var job *Job
	if s.deleting.isDue(v.Now) {
		job = s.deleteJob()
	}
	if job == nil && !isMissing { // otherwise an old version may be the only object with some entries
		job = s.versionJob(v)
	}
	if job != nil || isMissing || !s.upkeep.isDue(v.Now) {
		return job
	}
	job = s.forkJob(v)
	if job == nil {
		job = s.purgeJob(v)
	}
	if job != nil || v.IsBehind || !s.upkeep.isDue(v.Now) {
		return job
	}
	job = s.joinJob(v)
	if job == nil {
		s.upkeep = attempts{}
	}
	return job
}

func (s *Shipper) needsListing(v *Visit) bool {
	isDoubted := v.Doubt != 0 && v.Doubt != s.doubt || v.IsFailing && v.Now >= s.listedAt+s.o.PutLimit()
	lacksNames := len(s.pieces.obsolete) == 0 && s.pieces.dropped != noMarks
	return v.Now >= s.listAt || lacksNames || isDoubted || !s.isSettled() && v.Now >= s.settledAt
}

// mayAppear says whether the last pieces of the previous leader may not be listed yet. They may have content that this
// log has lost since.
func (s *Shipper) mayAppear() bool { return s.listedAt < s.since+s.o.PutLimit() }

// isSettled says whether the last listing began after all late uploads.
func (s *Shipper) isSettled() bool { return s.isListed && s.listedAt >= s.settledAt }

// knowsAllObjects says whether no object can exist or appear that the shipper does not know.
func (s *Shipper) knowsAllObjects() bool { return s.isSettled() || s.isListed && s.knowsAllPuts }

// note takes the outcome of a try. Shipping is tried again at least once in an interval.
func (s *Shipper) note(a *attempts, now actor.Instant, err error) {
	pauseMax := s.o.Interval
	if a != &s.shipping {
		pauseMax = s.o.PutLimit()
	}
	a.note(now, err, pauseMax)
}

// notePut takes the outcome of a job that has tried to write a piece.
func (s *Shipper) notePut(p Piece, now actor.Instant, err error) {
	if err == nil {
		s.pieces.addWritten(p, now+s.o.settleTime())
		s.clearFlaw(p)
	} else {
		s.settledAt = now + s.o.settleTime()
		s.knowsAllPuts = false
	}
}

// shipJob makes the piece that follows last. If next is not 0, a piece with that entry exists. It returns nil if the
// log can't be read.
func (s *Shipper) shipJob(v *Visit, last Piece, next uint64) *Job {
	from, err := v.Log.Extent(last.Last + 1)
	if err != nil {
		s.note(&s.shipping, v.Now, unreadable(err))
		return nil
	}
	number, offset := from.Reader.Number(), int64(0)
	if number == last.Segment {
		offset = last.Offset + last.Bytes
	}
	if next > 0 {
		from.Last = min(from.Last, next-1)
	}
	b := newBuilder(number, s.o.seed(s.bucket, number), last.End(), offset)
	_, _, b.start = v.Log.Debt(number)
	s.cleanNewPiece(v, b, from)
	s.sending = b.First
	dir, bytesMax := s.dir, max(min(s.pieceBytes, cmp.Or(v.Room/3, s.pieceBytes)), s.frameBytes)
	if from.Bytes < bytesMax && s.goal <= from.Last { // a shipper that is behind has to catch up
		b.pause = s.o.newPause()
	}
	hasPut := false
	isLost := b.First <= s.saved.Index
	hooks := v.Hooks
	var nextBytes int64
	return &Job{
		Bytes: 3 * min(from.Bytes, bytesMax),
		run: func(store Store) (err error) {
			if nextBytes, err = b.read(from, bytesMax); err != nil || b.Bytes == 0 {
				return unreadable(err)
			}
			hasPut = true
			return store.Put(dir+b.Name(), b.object())
		},
		done: func(now actor.Instant, err error) {
			switch {
			case err != nil:
				s.pieceBytes = max(min(bytesMax, s.pieceBytes)/2, s.o.PieceBytes/64)
			case !hasPut: // the next job gets the memory for the frame
				s.frameBytes = nextBytes
				return
			default:
				s.pieceBytes = min(2*bytesMax, s.o.PieceBytes)
				s.frameBytes = 0
			}
			s.note(&s.shipping, now, err)
			if errors.Is(err, errOtherHistory) {
				s.listAt = now
			}
			if hasPut {
				s.notePut(b.Piece, now, err)
				s.hasShippedTombstones = b.hasTombstones
			}
			if isLost && err == nil {
				s.lostUntil = now + lostFor
				hooks.Observe(new(Lost))
			}
		},
	}
}

// unreadable adds the remedy to an error of the log.
func unreadable(err error) error {
	if !errors.Is(err, event.ErrCorrupt) {
		return err
	}
	return fmt.Errorf("%w; the archive takes no log with a gap: repair it, or export and import its events", err)
}

// deleteJob deletes obsolete and unfinished objects. It returns nil if there are none.
func (s *Shipper) deleteJob() *Job {
	obsolete := slices.Clone(s.pieces.obsolete[:min(len(s.pieces.obsolete), deletesMax)])
	// The Put that is under way may store one of them again, behind its deletion.
	obsolete = slices.DeleteFunc(obsolete, func(p stored) bool { return p.First == s.sending })
	var names []string
	if !s.mayBeSending {
		names = slices.Clone(s.unfinished[:min(len(s.unfinished), deletesMax)])
	}
	unfinished := len(names)
	for _, p := range obsolete {
		names = append(names, p.Name())
	}
	if len(names) == 0 {
		s.deleting = attempts{}
		return nil
	}
	dir := s.dir
	return &Job{
		run: func(store Store) error { return deleteAll(store, dir, names) },
		done: func(now actor.Instant, err error) {
			s.note(&s.deleting, now, err)
			if err == nil {
				for _, p := range obsolete {
					s.pieces.remove(p.Piece)
				}
				s.unfinished = s.unfinished[unfinished:]
			}
		},
	}
}

func deleteAll(store Store, dir string, names []string) error {
	for _, name := range names {
		if err := store.Delete(dir + name); err != nil {
			return err
		}
	}
	return nil
}
