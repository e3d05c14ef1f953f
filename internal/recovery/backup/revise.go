package backup

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// An undo and a restore to a moment both take records out of the logs, so that deleted events come back. Each frame
// keeps its place and its checksum, and therefore versions, sequences, positions and groups stay valid.

// Revised says what an undo or a restore to a moment changes.
type Revised struct {
	// Records are the deletions and retention policies since the time, in the order of their commit times. A trim
	// is not listed as undone if other trims keep all its events deleted.
	Records []Reviewed
	// Unrelated counts the records that an undo leaves out of Records, because none of their streams has the prefix.
	Unrelated int
	// Revived counts the events that come back, with their content or without.
	Revived uint64
	// Lost is what was asked for, and does not come back.
	Lost Lost
	// Undoable and Final count the events that stay trimmed, and that neither an erasure nor a purge covers. The new
	// store has the content of the undoable ones, and tombstones of the others.
	Undoable, Final uint64

	// Streams has the ids of the streams that get events back from an undo, in ascending order.
	Streams []string
	// Appended has those of them that have taken appends since the deletion.
	Appended []string
	// LeftDeleted counts the events that an undo of all streams does not bring back, because the retention policies in
	// LeftTo would delete them again.
	LeftDeleted uint64
	LeftTo      []event.Rule
	// JustBefore is a trim or a retention policy that an undo misses by a few seconds, or nil.
	JustBefore *Reviewed
	// SharedTags are those that an event which an undo brings back has in common with a later event.
	SharedTags []SharedTag

	// Last is the latest event that a restore to a moment keeps; nil if it keeps none with a tick.
	Last *LastEvent
	// TickIsTime says that the moment was found by taking ticks for the time of day, for lack of commit times.
	TickIsTime bool
	// CutsFinal says that the source has an erasure or a purge record behind that moment. No later undo may then take
	// content from its archive.
	CutsFinal bool
	// UndoesUpgrade says that the new store has the format of that moment, because a MAXAGE of that moment would delete
	// snapshots in the source's format.
	UndoesUpgrade bool
}

// Reviewed is a record, and what becomes of it.
type Reviewed struct {
	deletion.Record
	Bucket  event.BucketID
	Time    int64 // its commit time, which may be deletion.Unknown
	Verdict Verdict
}

// Verdict says whether a record is undone, or why not.
type Verdict uint8

// The verdicts.
const (
	Undone          Verdict = iota
	SparedErasure           // an erasure is never undone
	SparedEmptying          // the trim has emptied a stream, which is how customers are forgotten
	SparedLoosening         // the record removes or loosens a retention policy, and an undo deletes nothing
	SparedPurged            // EDELETED ... BACKUP has covered the trim or the expiry
)

// Lost is what has to come back, but was compacted in all sources, or is purged.
type Lost struct {
	Events    uint64
	Streams   []string // the ids of the streams of these events, in ascending order
	Groups    []string // whose progress is lost, in ascending order
	AllGroups bool     // the list of groups is lost

	// Purged counts the events that stay trimmed only because a purge has made their deletion final.
	Purged        uint64
	PurgedStreams []string // the ids of their streams, in ascending order
}

// IsCompacted says whether anything is lost that another source might have.
func (l *Lost) IsCompacted() bool { return l.Events > 0 || len(l.Groups) > 0 || l.AllGroups }

// ContentError says that a restore needs content which no source has, or which it may take from none.
type ContentError struct{ Lost }

func (e *ContentError) Error() string {
	if e.IsCompacted() {
		return "no source has all the content that is to come back"
	}
	return "EDELETED ... BACKUP has made deletions final that are to be undone"
}

// A revision says how the log of one bucket differs from that of its source.
type revision struct {
	source *oldLog // the whole log, as it is
	older  []Source
	end    logEnd
	kept   *deletion.State // what the records that stay add up to
	undone map[uint64]bool // the entries whose records become tombstones
	// added has the transactions that follow the log. One with a timestamp gets no earlier commit time than that.
	added []event.Transaction
	// If purged is not 0, added[purgeAt] stands for a purge record that covers the frames before it, up to that mark. The
	// record is made when it is written, because only then are the marks of the added frames known.
	purged  deletion.Mark
	purgeAt int
	// final is what the erasures and the purged records of the whole source add up to. No content of that may stay.
	final *deletion.State
	// keepsTrimmed says that all other trimmed events of clients keep their content, so that a later undo finds it.
	keepsTrimmed bool
	// compacted has the segments of the revised log that have tombstones.
	compacted map[uint64]bool

	// asked is what would stay deleted of the streams with the prefix if nothing were purged. It is nil if no purge is in
	// the way.
	asked  *deletion.State
	prefix string

	// missing counts the events that have to come back, and whose content no source has; onMissing gets each of them
	// while the plan is made, and is nil afterwards.
	missing   uint64
	onMissing func(*event.Event)
	// revived has the events that come back in the frame that was read last. It is nil once the plan is made.
	revived map[event.Sequence]bool
}

// revise gives each log its revision, unless nothing is to change. later may be nil.
func (p *Plan) revise(from []Source, o PlanOptions, later *laterErasures) error {
	if err := p.checkOlder(o.Older); err != nil {
		return err
	}
	var logs []*revision
	for b := range p.Choices {
		c := &p.Choices[b]
		if c.FS == nil {
			continue
		}
		others := slices.DeleteFunc(slices.Clone(from), func(s Source) bool { return s.Name == c.Name })
		logs = append(logs, &revision{
			source: p.oldLog(event.BucketID(b)), older: append(others, o.Older...),
			kept: deletion.NewState(p.Identity.Partitions), undone: make(map[uint64]bool),
			final: deletion.NewState(p.Identity.Partitions), keepsTrimmed: !o.Compact && p.Buckets == p.Identity.Buckets,
		})
	}
	p.Revised = new(Revised)
	var err error
	switch {
	case o.Undo != nil:
		err = p.planUndo(logs, o.Undo)
	case o.Until != nil:
		err = p.planUntil(logs, o.Until)
	default:
		for i := 0; i < len(logs) && err == nil; i++ {
			err = logs[i].keepWhole(p.Revised)
		}
	}
	for i := 0; i < len(logs) && err == nil && later != nil; i++ {
		var erased uint64
		erased, err = logs[i].repeatErasures(later)
		p.ErasedLater += erased
	}
	if err != nil {
		return err
	}
	if !p.takesBack && (p.ErasedLater == 0 || p.WhyNoSplit() == nil) { // a split applies the erasures itself
		p.Revised = nil
		return nil
	}
	slices.SortStableFunc(p.Revised.Records, func(a, b Reviewed) int { return cmp.Compare(a.Time, b.Time) })
	lost := &p.Revised.Lost
	lost.Streams, lost.PurgedStreams = sortedSet(lost.Streams), sortedSet(lost.PurgedStreams)
	if !o.AcceptLoss && (lost.IsCompacted() || lost.Purged > 0) {
		return &ContentError{*lost}
	}
	for _, r := range logs {
		r.source.revision = r
	}
	return nil
}

// noteFinal takes in the next record of the source.
func (r *revision) noteFinal(record *deletion.Record, at event.Place) {
	if record.Kind.Erases() || r.source.isPurged(record, at) {
		r.final.Apply(record)
	}
}

// isOnlyTrimmed says whether an event of a client stays deleted by records that a later undo may take back. The fate
// by kept does not tell: it is the same for a forgotten customer, and for an event that is both trimmed and erased.
func (r *revision) isOnlyTrimmed(ev *event.Event, at event.Place) bool {
	return r.isOfClient(ev) && r.kept.Fate(ev, at) == event.Trimmed && r.final.Fate(ev, at) == event.Kept
}

// add appends a record to the revised log.
func (r *revision) add(record *deletion.Record) {
	r.added = append(r.added, record.Transaction(event.PartitionID(r.source.identity.Partitions)))
}

// review reads the revised log, and adds to the report what comes back and what is lost. It shows each event to look,
// with the index of its entry and the commit time.
func (r *revision) review(report *Revised, look func(ev *event.Event, at event.Place, index uint64, time int64)) error {
	r.revived = make(map[event.Sequence]bool)
	r.compacted = make(map[uint64]bool)
	lost, purged := make(map[string]bool), make(map[string]bool)
	r.missing = math.MaxUint64
	var missing uint64
	r.onMissing = func(ev *event.Event) {
		missing++
		if r.isOfClient(ev) {
			report.Lost.Events++
			lost[strings.Clone(ev.Stream)] = true
		}
	}
	log := r.log()
	var ev event.Event
	err := log.walkBodies(func(at event.Place, f *segment.Frame, body *segment.Body) error {
		if f.Entry.HasTombstones() {
			r.compacted[at.Segment] = true
		}
		for body != nil && body.Next(&ev) {
			if r.isOfClient(&ev) && r.revived[ev.Sequence] {
				report.Revived++
			}
			switch {
			case !r.isOnlyTrimmed(&ev, at):
			case ev.Fate == event.Kept:
				report.Undoable++
			default:
				report.Final++
			}
			if r.isKeptOutByPurge(&ev, at) {
				report.Lost.Purged++
				purged[strings.Clone(ev.Stream)] = true
			}
			look(&ev, at, f.Entry.Index, log.timeOf(at, body))
		}
		return nil
	})
	r.missing, r.onMissing = missing, nil
	r.revived = nil
	report.Lost.Streams = append(report.Lost.Streams, slices.Sorted(maps.Keys(lost))...)
	report.Lost.PurgedStreams = append(report.Lost.PurgedStreams, slices.Sorted(maps.Keys(purged))...)
	return err
}

// isKeptOutByPurge says whether an event would come back if nothing were purged.
func (r *revision) isKeptOutByPurge(ev *event.Event, at event.Place) bool {
	return r.asked != nil && r.isOfClient(ev) && strings.HasPrefix(ev.Stream, r.prefix) &&
		r.kept.Fate(ev, at) == event.Trimmed && r.asked.Fate(ev, at) == event.Kept
}

// log returns the revised log.
func (r *revision) log() *oldLog {
	revised := *r.source
	revised.revised, revised.end = r, &r.end
	return &revised
}

func (r *revision) isOfClient(ev *event.Event) bool {
	return !event.IsOwn(ev.Partition, r.source.identity.Partitions)
}

// revives says whether an event, as the source has it, is trimmed there and not by the records that stay. A tombstone
// counts without its record, which an interrupted backup may lack, and which a running server may have appended behind
// the end. That does not hold for a stream without the prefix, nor for a reason, whose missing record may be an
// erasure.
func (r *revision) revives(ev *event.Event, at event.Place) bool {
	isReason := !r.isOfClient(ev) && deletion.IsReason(ev.Stream)
	isMeant := !isReason && (!r.isOfClient(ev) || strings.HasPrefix(ev.Stream, r.prefix))
	isTrimmed := ev.Fate == event.Trimmed && isMeant || r.source.deletions.Fate(ev, at) == event.Trimmed
	return isTrimmed && r.kept.Fate(ev, at) != event.Trimmed
}

// isOfClients says whether a record deletes events of clients, or sets a retention policy.
func isOfClients(record *deletion.Record, partitions int) bool {
	switch record.Kind {
	case deletion.Trim, deletion.TrimErase:
		isOfClient := func(f deletion.First) bool { return !event.IsOwn(f.Partition, partitions) }
		return slices.ContainsFunc(record.Firsts, isOfClient)
	case deletion.Erase, deletion.Expire, deletion.Keep, deletion.KeepStream:
		return true
	}
	return false
}

// dropIdleTrims takes those undone trims and expiries of a bucket out of the report that delete no more than the
// records which stay. Even a trim that deletes nothing has a record, which repeats the first version of its stream.
func (r *Revised) dropIdleTrims(b event.BucketID, stay *deletion.State) {
	deletesMore := func(f deletion.First) bool { return f.Version > stay.First(f.Partition, f.Stream) }
	r.Records = slices.DeleteFunc(r.Records, func(one Reviewed) bool {
		isIdle := one.Kind == deletion.Trim && !slices.ContainsFunc(one.Firsts, deletesMore) ||
			one.Kind == deletion.Expire && one.Expiry.Through <= stay.Expired(one.Expiry.Prefix)
		return one.Bucket == b && one.Verdict == Undone && isIdle
	})
}

// emptiesStream says whether a record leaves a stream without events. next has the next versions at the record's place.
func emptiesStream(record *deletion.Record, next map[event.StreamKey]event.Version) bool {
	return slices.ContainsFunc(record.Firsts, func(f deletion.First) bool { return f.Version >= next[f.Stream] })
}

func sortedSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

// TimeError says that a time is outside the logs.
type TimeError struct {
	Late  bool  // the time is behind their end; otherwise it is before their beginning
	Limit int64 // when they end or begin, in milliseconds since 1970
}

func (e *TimeError) Error() string {
	if e.Late {
		return "the time is after the last entry of the log"
	}
	return "the time is before the beginning of the log"
}
