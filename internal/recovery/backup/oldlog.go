package backup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/split"
	"sierradb/internal/recovery/inspect"
)

// An oldLog is the log of a source, for a restore that writes new logs instead of copying files.
type oldLog struct {
	*Choice
	identity core.Identity
	bucket   event.BucketID
	revised  *revision // it is applied to each frame that is read; nil: frames are read as they are
	end      *logEnd   // all readings stop there, even if a server goes on; nil: it is not known yet

	// What the first reading has found.
	deletions         *inspect.Deletions
	timeline          deletion.Timeline
	first             int64         // the commit time of the first transaction that has one, else 0
	term              uint64        // the highest one of the log and its raft.state
	withoutCommitTime bool          // it has transactions without a commit time
	hasGroups         bool          // there are groups, or were
	last              deletion.Mark // of the last transaction
	splitEnd          deletion.Mark // of the marker of a split, else 0
	splitStored       int64         // the stored time of that marker
}

// logEnd is the last frame of a log. The zero value is the end of an empty log.
type logEnd struct {
	index, segment uint64
	crc            uint32
}

func endAt(at event.Place, f *segment.Frame) logEnd {
	return logEnd{index: f.Entry.Index, segment: at.Segment, crc: f.CRC}
}

// oldLog returns the log that is chosen for a bucket, with the plan's revision if it has one.
func (p *Plan) oldLog(b event.BucketID) *oldLog {
	c := &p.Choices[b]
	o := &oldLog{Choice: c, identity: p.Identity, bucket: b, revised: c.revision}
	if c.revision != nil {
		o.end = &c.revision.end
	}
	return o
}

// survey reads the log for the first time. It shows each transaction to look, unless that is nil.
func (o *oldLog) survey(look func(event.Place, *segment.Body)) error {
	return o.surveyFrames(withKeys(), func(at event.Place, _ *segment.Frame, body *segment.Body) error {
		if look != nil && body != nil {
			look(at, body)
		}
		return nil
	})
}

// surveyFrames is survey, but shows all frames, as walkDecoded does.
func (o *oldLog) surveyFrames(decode decoder, look func(event.Place, *segment.Frame, *segment.Body) error) error {
	o.deletions = inspect.NewDeletions(o.identity)
	var first deletion.Mark
	var end logEnd
	err := o.walkDecoded(decode, func(at event.Place, f *segment.Frame, body *segment.Body) error {
		end = endAt(at, f)
		o.term = max(o.term, f.Entry.Term)
		if body == nil {
			return look(at, f, nil)
		}
		o.last = deletion.MarkOf(at)
		if o.first == 0 {
			o.first, first = body.Stored, o.last
		}
		o.Stored = body.Stored
		o.withoutCommitTime = o.withoutCommitTime || body.Stored == 0
		if o.isOwn(body) {
			o.noteOwn(o.last, body)
		}
		if err := look(at, f, body); err != nil {
			return err
		}
		return o.deletions.Take(&f.Entry)
	})
	o.first = o.timeline.Time(first, o.first)
	o.end = &end
	return err
}

// noteOwn takes in a transaction of the own partition.
func (o *oldLog) noteOwn(at deletion.Mark, body *segment.Body) {
	defer body.Reset()
	var ev event.Event
	body.Next(&ev)
	switch {
	case deletion.IsRecord(&ev):
		o.timeline = o.timeline.With(deletion.Decode(&ev).Kind, at, body.Stored)
	case ev.Stream == split.MarkerStream:
		o.splitEnd, o.splitStored = at, body.Stored
	case !split.IsStream(ev.Stream):
		o.hasGroups = true
	}
}

// lastTime returns the commit time of the last transaction, 0 if it has none.
func (o *oldLog) lastTime() int64 { return o.timeline.Time(o.last, o.Stored) }

// splitTime returns the time at which the entries of a split end, 0 if the log has none.
func (o *oldLog) splitTime() int64 {
	return min(o.timeline.Time(o.splitEnd, o.splitStored), o.splitStored)
}

// isOfSplit says whether a split has written the frame at a place.
func (o *oldLog) isOfSplit(at event.Place) bool { return deletion.MarkOf(at) <= o.splitEnd }

// rules returns the retention policies of a log that was surveyed. A revision may add some behind its end.
func (o *oldLog) rules() []event.Rule {
	if o.revised != nil {
		return o.revised.kept.Rules()
	}
	return o.deletions.Rules()
}

// isOwn says whether a transaction is in the system partition.
func (o *oldLog) isOwn(body *segment.Body) bool {
	return event.IsOwn(body.Partition, o.identity.Partitions)
}

// recordOf returns the record that a transaction is, if it is one.
func (o *oldLog) recordOf(body *segment.Body) (deletion.Record, bool) {
	if !o.isOwn(body) {
		return deletion.Record{}, false
	}
	defer body.Reset()
	var ev event.Event
	if !body.Next(&ev) || !deletion.IsRecord(&ev) {
		return deletion.Record{}, false
	}
	return deletion.Decode(&ev), true
}

// isPurged says whether a record of a log that was surveyed is a trim or an expiry that a purge record covers. A
// retention policy is never covered, since only its trims and expiries delete.
func (o *oldLog) isPurged(r *deletion.Record, at event.Place) bool {
	trims := r.Kind == deletion.Trim || r.Kind == deletion.Expire
	return trims && deletion.MarkOf(at) <= o.deletions.Archival().Purged
}

// countVersions raises the next versions of some streams of clients by the events of a transaction.
func (o *oldLog) countVersions(body *segment.Body, next map[event.StreamKey]event.Version) {
	var ev event.Event
	for len(next) > 0 && !o.isOwn(body) && body.Next(&ev) {
		if _, isWanted := next[event.StreamKey{Key: ev.Key, ID: ev.Stream}]; isWanted {
			next[event.StreamKey{Key: ev.Key, ID: strings.Clone(ev.Stream)}] = ev.Version + 1
		}
	}
}

// timeOf returns the commit time of the transaction at a place, 0 if it has none.
func (o *oldLog) timeOf(at event.Place, body *segment.Body) int64 {
	return o.timeline.Time(deletion.MarkOf(at), body.Stored)
}

var (
	errEnough = errors.New("no more entries are wanted")
	// errChanged says that two readings of a log differ in what matters.
	errChanged = errors.New("a running server has changed the log meanwhile: stop it, or use a backup of it")
)

// walk calls each with the frames of the log, which may lack none.
func (o *oldLog) walk(each func(event.Place, *segment.Frame) error) error {
	return o.read(&gapless{log: o, each: each})
}

// A decoder decodes the transaction of an entry.
type decoder func(e *segment.Entry) (segment.Body, error)

// withKeys returns a decoder for one reading of a log.
func withKeys() decoder {
	keys := segment.NewKeyCache(4096)
	return func(e *segment.Entry) (segment.Body, error) { return segment.DecodeBodyWith(e.Index, e.Data, keys) }
}

// withOwnKeys is a faster decoder for a reader that needs partition keys only in the system partition.
func (o *oldLog) withOwnKeys(e *segment.Entry) (segment.Body, error) {
	if p, _ := e.Partition(); event.IsOwn(p, o.identity.Partitions) {
		return segment.DecodeBody(e.Index, e.Data)
	}
	return segment.DecodeBodyWithoutKey(e.Index, e.Data)
}

// walkBodies is walk with the decoded transactions. body is nil for an entry of another kind.
func (o *oldLog) walkBodies(each func(at event.Place, f *segment.Frame, body *segment.Body) error) error {
	return o.walkDecoded(withKeys(), each)
}

func (o *oldLog) walkDecoded(decode decoder, each func(event.Place, *segment.Frame, *segment.Body) error) error {
	var body segment.Body
	return o.walk(func(at event.Place, f *segment.Frame) (err error) {
		if f.Entry.Kind != segment.Transaction {
			return each(at, f, nil)
		}
		if body, err = decode(&f.Entry); err != nil {
			return err
		}
		return each(at, f, &body)
	})
}

func (o *oldLog) read(g *gapless) error {
	if o.end != nil && o.end.index == 0 {
		return nil
	}
	if o.revised != nil {
		g.reviser = o.revised.newReviser()
		defer g.reviser.close()
	}
	log, err := inspect.Open(o.FS, o.identity, o.bucket)
	if err == nil {
		o.term = max(o.term, log.State.Term)
		log.IgnoresSynced = true
		err = log.Walk(g)
	}
	switch {
	case errors.Is(err, errEnough):
		err = nil
	case err == nil && o.end != nil:
		err = fmt.Errorf("%s: %w", o.Name, errChanged)
	}
	return cmp.Or(checkLook(o.FS, o.id, o.bucket, o.look), err)
}

// gapless visits an old log. A new one could not say that events are missing in it.
type gapless struct {
	log     *oldLog
	each    func(event.Place, *segment.Frame) error
	reviser *reviser // nil: the log has no revision
	segment *inspect.Segment
	header  []byte // of segment, with its table
	last    uint64 // index of the last entry that was read
}

// Segment implements [inspect.Visitor].
func (g *gapless) Segment(s *inspect.Segment) error {
	header, err := s.Bytes(0, int(s.Start))
	g.segment, g.header = s, slices.Clone(header)
	return err
}

// Corruption implements [inspect.Visitor].
func (g *gapless) Corruption(corruption *inspect.Corruption) error {
	if corruption.Header != nil {
		g.header = corruption.Header
	}
	if corruption.Segment == 0 || corruption.Header != nil {
		return nil // all entries are there
	}
	return &LossError{Choice: g.log.Choice, Corruption: &corruption.CorruptionError}
}

// Frame implements [inspect.Visitor].
func (g *gapless) Frame(off int64, f *segment.Frame) error {
	g.last++
	if f.Entry.Index != g.last {
		return &LossError{Choice: g.log.Choice}
	}
	isLast := g.log.end != nil && g.last == g.log.end.index
	if isLast && f.CRC != g.log.end.crc {
		return fmt.Errorf("%s: %w", g.log.Name, errChanged)
	}
	at := event.Place{Segment: g.segment.Number, Offset: off}
	if g.reviser != nil {
		var err error
		if f, err = g.reviser.revise(at, f); err != nil {
			return err
		}
	}
	if err := g.each(at, f); err != nil || !isLast {
		return err
	}
	return errEnough
}

// LossError says that a log can't be written anew, because it lacks entries.
type LossError struct {
	Choice     *Choice
	Corruption *event.CorruptionError // nil: an operator has given the entries up
}

func (e *LossError) Error() string {
	if e.Corruption == nil {
		return fmt.Sprintf("%s has given up lost events, and a new log can't have gaps", e.Choice.Name)
	}
	return fmt.Sprintf("%s: %v", e.Choice.Name, e.Corruption)
}
