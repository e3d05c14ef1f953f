package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/bisect"
)

// deletions holds what the records in the bucket's own partition have deleted, and which segments still contain it.
type deletions struct {
	state   *deletion.Set
	current *deletion.Current              // a snapshot of state, for all who read frames
	counted int64                          // of its bytes, in Options.DeletionMemory
	loaded  bool                           // records count from now on: recovery is over
	records uint64                         // how many of them state has
	last    event.Place                    // of the last one
	hurry   deletion.Mark                  // of the last record that asks for compaction at once
	clients deletion.Mark                  // no event of a client stands behind it
	firsts  map[expiredPart]event.Sequence // what FirstSequence has found since the last expiry
	rounds  []round                        // in the order of the log
	debts   []debt                         // by segment, counted from 0
	reads   int                            // see AppliedReads
	unsaved int                            // streams and records that the file DeletionsName lacks
}

// debt says which deletions a segment's file does not reflect yet. A compaction settles the debt.
type debt struct {
	first   deletion.Mark // no record before it has deleted anything that is still in the file; 0: none has at all
	last    deletion.Mark // the last record that has deleted any of its events, compacted or not
	erased  deletion.Mark // the last erasure of any of its events, even of one that was trimmed before
	since   int64         // stored time of first; 0 if it is overdue
	dead    uint64        // events that were trimmed since it was compacted
	expired bool          // an expiry has passed all of it since then
}

// appliedRecord is a record of a deletion at its place in the log.
type appliedRecord struct {
	deletion.Record
	at       event.Place
	stored   int64
	owesAll  bool     // every segment has got its debt
	searches int      // for the end of a stream's events in a segment, so far
	costMax  int      // of the index, at which the searches end
	owed     []uint64 // the segments whose reasons were looked for, in order
	edges    []spanEdge
	// isRepeated says that the events at hand were trimmed before. Only the archive has to learn of their erasure.
	isRepeated bool
}

// spanEdge says how many more streams of clients lose events in each segment from one on, and how many more events.
// Each stream of a record may span the whole log, and the edges let one pass over the segments serve them all.
type spanEdge struct {
	segment         uint64
	streams, events int64
}

// A record begins no further search in the index after so many searches or reads, because appends wait meanwhile. One
// search takes hundreds of reads if a stream has many index files, and they are not cached.
const searchesMax, searchReadsMax = 64, 1024

func (b *Bucket) maySearch(r *appliedRecord) bool {
	return r.searches < searchesMax && b.index.Cost() < r.costMax
}

// applyRecord updates the deletions for an entry that was just applied, which may hold a record.
func (b *Bucket) applyRecord(e *segment.Entry) {
	d := &b.deletions
	d.reads = 0
	p, ok := e.Partition()
	switch {
	case !ok || !d.loaded:
	case !event.IsOwn(p, b.opts.Partitions):
		d.clients = deletion.MarkOf(b.End())
	default:
		if r, ev, stored, ok := b.recordOf(e); ok {
			d.records = uint64(ev.Version) + 1
			before := b.index.Cost()
			b.delete(&appliedRecord{Record: r, at: b.End(), stored: stored})
			d.reads = b.index.Cost() - before + len(r.Firsts) // each stream is also looked up in the tables
			b.publishDeletions()
		} else if n := deletion.SubjectSegment(ev.Stream); n > 0 && n <= uint64(len(b.segs)) {
			b.segs[n-1].lacksReasons = false
		}
	}
}

// AppliedReads estimates how many blocks the last Apply has read.
func (b *Bucket) AppliedReads() int { return b.deletions.reads }

// IndexReads counts the work of all searches in the index so far, in reads.
func (b *Bucket) IndexReads() int { return b.index.Cost() }

// publishDeletions shows the state to readers, and counts its memory.
func (b *Bucket) publishDeletions() {
	b.deletions.current.Set(b.deletions.state.Snapshot())
	b.countDeletions(b.deletions.state.Bytes())
}

func (b *Bucket) countDeletions(bytes int64) {
	b.opts.DeletionMemory.Add(bytes - b.deletions.counted)
	b.deletions.counted = bytes
}

// delete notes which segments have what a record deletes, and adds it to the state.
func (b *Bucket) delete(r *appliedRecord) {
	d := &b.deletions
	r.costMax = b.index.Cost() + searchReadsMax
	switch r.Kind {
	case deletion.Trim:
		b.oweTrims(r)
	case deletion.TrimErase:
		b.oweTrims(r)
		b.oweTrimErase(r)
	case deletion.Erase:
		b.oweErasure(r)
	case deletion.Expire:
		d.firsts = nil
		from, through := d.state.Expired(r.Expiry.Prefix), min(r.Expiry.Through, deletion.MarkOf(r.at))
		for n := max(1, from.Segment()); n <= through.Segment() && from < through; n++ {
			if o := b.owe(r, n); o != nil && n < through.Segment() {
				o.expired = true
			}
		}
	case deletion.Keep, deletion.KeepStream, deletion.Applied:
		d.noteRound(r)
	case deletion.Hurry:
		d.hurry = deletion.MarkOf(r.at)
	}
	d.state.Apply(&r.Record)
	d.state.Correct(r.Kind, deletion.MarkOf(r.at), r.stored)
	d.last = r.at
	d.unsaved += 1 + len(r.Firsts) + 10*r.searches
}

// debtOf returns the debt of the segment with a number, for a change.
func (b *Bucket) debtOf(number uint64) *debt {
	d := &b.deletions
	for uint64(len(d.debts)) < number {
		d.debts = append(d.debts, debt{})
	}
	b.tallies.touch(int(number) - 1)
	return &d.debts[number-1]
}

// owe notes that a record deletes something in a segment, and so perhaps the reasons for those events in later
// segments. It returns the segment's debt, or nil if the segment's file reflects the record already.
func (b *Bucket) owe(r *appliedRecord, number uint64) *debt {
	if i, found := slices.BinarySearch(r.owed, number); !found {
		r.owed = slices.Insert(r.owed, i, number)
		b.oweReasons(r, number)
	}
	return b.oweSegment(r, number)
}

// oweReasons notes a debt for each segment that has reasons for the events of another one. No reason is appended
// behind the record that deletes its subject.
func (b *Bucket) oweReasons(r *appliedRecord, subjects uint64) {
	s := b.segs[subjects-1]
	if s.lacksReasons { // each trim of old streams may concern thousands of segments
		return
	}
	own, stream := event.PartitionID(b.opts.Partitions), deletion.ReasonStream(subjects)
	next, err := b.NextVersion(own, stream)
	s.lacksReasons = next == 0 && err == nil
	for v := event.Version(0); v < next && err == nil; {
		var at deletion.Mark
		if at, err = b.markOf(own, stream, v); err != nil || at > deletion.MarkOf(r.at) {
			break
		}
		b.oweSegment(r, at.Segment())
		v, err = b.firstBehind(own, stream, v+1, next, deletion.MarkOf(event.Place{Segment: at.Segment() + 1}))
	}
	if err != nil {
		b.oweAll(r)
	}
}

func (b *Bucket) oweSegment(r *appliedRecord, number uint64) *debt {
	o, at := b.debtOf(number), deletion.MarkOf(r.at)
	if r.Kind.Erases() {
		o.erased = at
	}
	if r.isRepeated {
		return nil
	}
	b.index.Learn(r.at)
	o.last = at
	if at <= b.segs[number-1].compacted {
		b.index.Owe(number, index.Debt{First: at}, at) // a file that recovery has made is due, but not overdue
		return nil
	}
	b.index.Owe(number, index.Debt{First: at, Since: r.stored}, at)
	if o.first == 0 {
		o.first, o.since = at, r.stored
	}
	return o
}

// oweAll gives a debt to every segment up to a record, when the index can't say where the record deletes.
func (b *Bucket) oweAll(r *appliedRecord) {
	if r.owesAll {
		return
	}
	r.owesAll = true
	b.opts.Hooks.Sometimes("deletion: place unknown")
	for n := range r.at.Segment {
		b.oweSegment(r, n+1)
	}
}

func (b *Bucket) oweErasure(r *appliedRecord) {
	if isErased, _ := b.deletions.state.IsErased(r.Event); isErased { // after an error, a debt too many does no harm
		return
	}
	var room [1]segment.Position
	n := uint64(r.Event.Sequence)
	if found, _ := b.PartitionPositions(room[:0], r.Event.Partition, n, n, 1, false); len(found) > 0 {
		b.owe(r, found[0].Segment.Number())
	} else {
		b.oweAll(r)
	}
}

func (b *Bucket) oweTrims(r *appliedRecord) {
	for _, f := range r.Firsts {
		b.oweTrim(r, f)
	}
	b.oweSpans(r)
}

// oweTrimErase notes an erasure in the segments of all events that a record names, from version 0 on. A wrong retention
// policy may have trimmed them, and the archive then keeps them for an undo.
func (b *Bucket) oweTrimErase(r *appliedRecord) {
	repeated := &appliedRecord{Record: r.Record, at: r.at, costMax: r.costMax, isRepeated: true}
	b.oweTrims(repeated)
	b.deletions.unsaved += 10 * repeated.searches
}

// oweTrim gives a debt to the segments with the events that a stream loses. Once the record has used up its searches,
// all segments between the first and the last of these events count alike. Events of the own partition have no deadline
// for their removal: they only count as dead.
func (b *Bucket) oweTrim(r *appliedRecord, f deletion.First) {
	own := event.IsOwn(f.Partition, b.opts.Partitions)
	batchBytes := b.trimmedBatchBytes(f)
	lose := func(number, events uint64) {
		if !own {
			b.owe(r, number)
		}
		b.countDead(r, number, events, batchBytes)
	}
	var first, last deletion.Mark
	v, err := b.firstLost(r, f)
	if v < f.Version && err == nil {
		last, err = b.markOf(f.Partition, f.Stream, f.Version-1)
	}
	for v < f.Version && err == nil {
		if first, err = b.markOf(f.Partition, f.Stream, v); err != nil {
			break
		}
		from, n := v, first.Segment()
		if !own && n < last.Segment() && !b.maySearch(r) {
			each := int64(uint64(f.Version-from) / (last.Segment() - n + 1))
			r.edges = append(r.edges, spanEdge{n, 1, each}, spanEdge{last.Segment() + 1, -1, -each})
			return
		}
		if n == last.Segment() || !b.maySearch(r) {
			for i := n; i <= last.Segment(); i++ {
				lose(i, uint64(f.Version-from)/(last.Segment()-n+1))
			}
			return
		}
		r.searches++
		v, err = b.firstBehind(f.Partition, f.Stream, v+1, f.Version, deletion.MarkOf(event.Place{Segment: n + 1}))
		lose(n, uint64(v-from))
	}
	if err != nil && !own {
		b.oweAll(r)
	}
}

// firstLost returns the first version of a stream for which a record gives a debt.
func (b *Bucket) firstLost(r *appliedRecord, f deletion.First) (event.Version, error) {
	if r.isRepeated {
		return 0, nil
	}
	return b.firstBelow(f.Partition, f.Stream, f.Version)
}

// oweSpans gives a debt to the segments between the edges of a record.
func (b *Bucket) oweSpans(r *appliedRecord) {
	slices.SortFunc(r.edges, func(a, b spanEdge) int { return cmp.Compare(a.segment, b.segment) })
	var sum spanEdge
	for _, edge := range r.edges {
		for n := sum.segment; n < edge.segment && sum.streams > 0; n++ {
			b.owe(r, n)
			b.countDead(r, n, uint64(sum.events), 0)
		}
		sum = spanEdge{edge.segment, sum.streams + edge.streams, sum.events + edge.events}
	}
}

// countDead counts events that a record trims in a segment, unless the segment's file reflects the record already.
// bytes is as in weigh.
func (b *Bucket) countDead(r *appliedRecord, number, events, bytes uint64) {
	if deletion.MarkOf(r.at) > b.segs[number-1].compacted && !r.isRepeated {
		b.debtOf(number).dead += b.weigh(number, events, bytes)
	}
}

// markOf returns where an event of a stream is.
func (b *Bucket) markOf(p event.PartitionID, key event.StreamKey, v event.Version) (deletion.Mark, error) {
	var room [1]segment.Position
	found, err := b.StreamPositions(room[:0], p, key, uint64(v), uint64(v), 1, false)
	if len(found) == 0 {
		return 0, cmp.Or(err, fmt.Errorf("%w: stream %q has no version %d", event.ErrInvalid, key.ID, v))
	}
	return deletion.MarkOf(found[0].Place(0)), nil
}

// firstBehind returns the first version from lo on that stands behind a mark, or hi if none below that does. After an
// error it may be too low.
func (b *Bucket) firstBehind(
	p event.PartitionID, key event.StreamKey, lo, hi event.Version, mark deletion.Mark,
) (_ event.Version, failed error) {
	n := uint64(max(hi, lo) - lo)
	isBehind := func(i uint64) bool {
		// A lost event is not behind the mark if a later one is not. The steps double, since a corrupt range may be large.
		for step := uint64(0); i+step < n; step = 2*step + 1 {
			at, err := b.markOf(p, key, lo+event.Version(i+step))
			if err == nil {
				return at > mark
			}
			failed = cmp.Or(failed, err)
		}
		return true
	}
	if n > 0 && isBehind(n-1) { // most often none is
		hi = lo + event.Version(bisect.First(0, n-1, isBehind))
	}
	return hi, failed
}

// firstBelow returns the first version of a stream that is kept, or limit if none below that is.
func (b *Bucket) firstBelow(p event.PartitionID, key event.StreamKey, limit event.Version) (event.Version, error) {
	state := b.deletionsInUse()
	first, err := state.TryFirst(b.attempt, p, key)
	first = min(first, limit)
	if through := state.Expired(key.ID); err == nil && through > 0 && !event.IsOwn(p, b.opts.Partitions) {
		return b.firstBehind(p, key, first, limit, through)
	}
	return first, err
}

// loadDeletions ends recovery: it reads the file DeletionsName, and the records behind it.
func (r *recovery) loadDeletions() error {
	b := r.b
	d := &b.deletions
	d.loaded = true
	d.clients = deletion.MarkOf(b.End())
	b.compactor.left = notLooked
	b.verifyIndex()
	own, used := b.own()
	if !used {
		r.removeUnusedTables()
		if r.setAside {
			_, b.compactor.left = findLeftovers(b.fs, b.dir)
		}
		return nil
	}
	if err := b.readDeletions(); err != nil {
		return err
	}
	r.removeUnusedTables()
	b.oweIndex()
	if b.opts.ReadOnly {
		_, b.compactor.left = findLeftovers(b.fs, b.dir)
	} else {
		b.compactor.left = Leftovers(b.fs, b.dir)
	}
	if !d.state.TellsErasures() {
		b.rereadErasures(own, r.mayWriteTables())
	}
	err := b.replayRecords(own, r.mayWriteTables())
	switch {
	case errors.Is(err, event.ErrCorrupt) && r.from < indexInMemory:
		return errIndexMismatch // only a recovery that reads all of the log can step over corruption
	case errors.Is(err, event.ErrCorrupt):
		return fmt.Errorf("%w: the disk, its cable or the memory is failing: %v", event.ErrUnavailable, err)
	}
	b.publishDeletions()
	return err
}

// replayRecords adds the records that the state lacks, except those that are lost in a corrupt range.
func (b *Bucket) replayRecords(own event.PartitionID, writesTables bool) error {
	d := &b.deletions
	next, err := b.NextVersion(own, deletion.Stream)
	if err != nil && b.IsWhole() {
		return err
	}
	var cursor segment.Cursor
	var positions []segment.Position
	for d.records < uint64(next) {
		positions, err = b.StreamPositions(positions[:0], own, deletion.Stream, d.records, uint64(next)-1, 1024, false)
		if len(positions) == 0 && b.IsWhole() {
			return err
		} else if len(positions) == 0 {
			d.records++
		}
		cursor.Plan(positions)
		for _, pos := range positions {
			record, err := readRecord(&cursor, pos, own, d.records)
			if err != nil {
				return err
			}
			b.delete(&appliedRecord{Record: record, at: pos.Place(cursor.CRC()), stored: cursor.Stored()})
			d.records++
		}
		writesTables = writesTables && b.compactor.saver.saveNow()
	}
	return nil
}

// rereadErasures reads the records that a file of 0.11.0 includes, because that file does not tell erasures from trims.
// The file says all else, so a record that can't be read prevents no start. The next start then tries again.
func (b *Bucket) rereadErasures(own event.PartitionID, writesTables bool) {
	d := &b.deletions
	var cursor segment.Cursor
	var positions []segment.Position
	read := uint64(0)
	for next := uint64(0); next < d.records; next += uint64(max(len(positions), 1)) {
		positions, _ = b.StreamPositions(positions[:0], own, deletion.Stream, next, d.records-1, 1024, false)
		cursor.Plan(positions)
		for i, pos := range positions {
			if record, err := readRecord(&cursor, pos, own, next+uint64(i)); err == nil {
				d.state.ApplyAgain(&record)
				read++
			}
		}
		writesTables = writesTables && b.compactor.saver.saveNow()
	}
	if read == d.records {
		d.state.SetTellsErasures()
		d.unsaved += int(read)
	}
}

// readRecord reads the record with a version, which has to stand at a position.
func readRecord(
	cursor *segment.Cursor, pos segment.Position, own event.PartitionID, version uint64,
) (deletion.Record, error) {
	var ev event.Event
	if err := cursor.Event(pos, &ev); err != nil {
		return deletion.Record{}, err
	}
	if !deletion.IsRecord(&ev) || ev.Partition != own || uint64(ev.Version) != version {
		return deletion.Record{}, pos.Misplaced()
	}
	return deletion.Decode(&ev), nil
}
