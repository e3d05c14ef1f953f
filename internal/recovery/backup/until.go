package backup

import (
	"maps"
	"slices"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"

	"github.com/google/uuid"
)

// Until is the moment at which the logs of a restore end. No effect is kept without its cause, and later erasures are
// applied, as are the later deletions that a purge record covers.
type Until struct {
	Time   int64      // in milliseconds since 1970
	Before *uuid.UUID // the id of an event, just before whose transaction the logs end; it takes the place of Time
	// Points are those of an archive of the logs, in ascending order. They convert the time to a tick, and the last one
	// says that the logs are complete up to its time.
	Points []archive.PointName
}

// LastEvent is the latest event that a restore keeps.
type LastEvent struct {
	ID      uuid.UUID
	Stream  string
	Version event.Version
	Time    int64 // its commit time, which may be 0 or deletion.Unknown

	tick int64
}

// groupsEarlier is how long before the moment, in milliseconds, the progress of groups is cut off. The commit times of
// two buckets may differ a little, and a progress must not outlive the append that its handler has made.
const groupsEarlier = 2000

// planUntil decides where the logs end.
func (p *Plan) planUntil(logs []*revision, u *Until) error {
	m, err := findMoment(logs, u)
	if err != nil {
		return err
	}
	p.Revised.TickIsTime = m.tickIsTime
	p.until = m.time
	groups := make([]groupsAtEnd, len(logs))
	format, isUpgraded, mayExpire := segment.FormatMin, false, false
	for i, r := range logs {
		c := &cutter{revision: r, moment: m, report: p.Revised}
		if err := c.cut(); err != nil {
			return err
		}
		format, isUpgraded = max(format, c.format), isUpgraded || c.isUpgraded
		splitTime := r.source.splitTime()
		if c.cutsSplit || splitTime > 0 && m.time < splitTime {
			return splitError(logs)
		}
		err := r.review(p.Revised, func(ev *event.Event, _ event.Place, _ uint64, _ int64) {
			if !r.isOfClient(ev) {
				groups[i].take(ev)
			} else if c.format < segment.Format8 {
				mayExpire = mayExpire || c.isSnapshotUnderAge(ev)
			}
		})
		if err != nil {
			return err
		}
	}
	// Snapshots expire from format 8 on, and only the upgrade asks whether they may (decision 0360).
	if mayExpire && isUpgraded && format < p.Identity.Format {
		p.Identity.Format = format
		p.Revised.UndoesUpgrade = true
	}
	if p.Buckets != p.Identity.Buckets {
		return nil // another number of buckets leaves out all groups
	}
	return p.dropGroups(logs, groups)
}

// A cutter finds the end of one log at a moment. The log ends before its first transaction of a client above the tick.
// Entries of the system partition repeat an older tick, so those behind the last transaction of a client go by their
// commit times. The progress of a group may end the log before the moment, and the deletions in between are then
// appended again.
type cutter struct {
	*revision
	*moment
	report *Revised

	next    map[event.PartitionID]event.Sequence // of the events that stay
	last    deletion.Mark                        // of the last transaction of a client that stays
	pending []Reviewed                           // the records behind the end so far
	earlier int                                  // how many of the first pending records came before the moment
	isLate  bool                                 // an entry behind the end so far came after the moment
	isOver  bool                                 // the end is final

	format     segment.StoreFormat // that the entries up to the end need
	seenFormat segment.StoreFormat // that all entries so far need
	// isUpgraded says that the source has an upgrade to format 8. A store that began in that format may have no entry
	// that needs it.
	isUpgraded bool

	cutsSplit bool   // the log ends before the marker of a split
	lastFinal uint64 // the entry of the source's last erasure or purge record
}

func (c *cutter) cut() error {
	c.next = make(map[event.PartitionID]event.Sequence)
	if err := c.source.walkBodies(c.take); err != nil {
		return err
	}
	c.report.CutsFinal = c.report.CutsFinal || c.lastFinal > c.end.index
	versions, err := c.readPurged()
	if err != nil {
		return err
	}
	partitions := c.source.identity.Partitions
	for i, r := range c.pending {
		switch {
		case !isOfClients(&r.Record, partitions):
		case r.Kind == deletion.Erase && r.Event.Sequence >= c.next[r.Event.Partition]:
		case i < c.earlier:
			c.repeat(r.Record)
			// A later undo or restore must find the record at the time that the server has logged.
			c.added[len(c.added)-1].Events[0].Timestamp = r.Time
		case r.Kind == deletion.Erase:
			// Without the record, a repair from an older backup would bring the content back.
			c.repeat(r.Record)
			r.Verdict = SparedErasure
			c.report.Records = append(c.report.Records, r)
		case r.Kind == deletion.TrimErase:
			c.repeatTrimErase(r, versions)
		case r.Verdict == SparedPurged:
			c.repeatPurged(r, versions)
		default:
			c.report.Records = append(c.report.Records, r)
		}
		if r.Verdict == SparedPurged {
			c.purgeAt = len(c.added)
		}
	}
	c.repeatPurge()
	stay := c.kept.Snapshot()
	for _, r := range c.pending {
		if isFinal(r) { // kept has it only up to the end of the log
			stay.Apply(&r.Record)
		}
	}
	c.report.dropIdleTrims(c.source.bucket, stay)
	return nil
}

// isSnapshotUnderAge says whether an event may be a snapshot that expires only with its events, under a MAXAGE at
// the end of the log.
func (c *cutter) isSnapshotUnderAge(ev *event.Event) bool {
	sources := deletion.SourcesOf(ev.Stream)
	return len(sources) > 0 && slices.ContainsFunc(c.kept.Rules(), func(rule event.Rule) bool {
		return rule.MaxAge > 0 && slices.ContainsFunc(sources, rule.AppliesTo) && !rule.AppliesTo(ev.Stream)
	})
}

// isFinal says whether a record is a trim or an expiry that no restore undoes.
func isFinal(r Reviewed) bool { return r.Verdict == SparedPurged || r.Kind == deletion.TrimErase }

// readPurged returns the next versions, at the end, of the streams that a final trim behind the end names. It also
// works out what was asked for. As in an undo, nobody asks for a stream that was emptied and purged, because that is
// how customers are forgotten.
func (c *cutter) readPurged() (atEnd map[event.StreamKey]event.Version, _ error) {
	if !slices.ContainsFunc(c.pending[c.earlier:], isFinal) {
		return nil, nil
	}
	c.asked = c.kept.Snapshot()
	next := make(map[event.StreamKey]event.Version)
	for i, r := range c.pending {
		if i < c.earlier || r.Kind.Erases() {
			c.asked.Apply(&r.Record)
		}
		if i >= c.earlier && isFinal(r) {
			for _, f := range r.Firsts {
				next[f.Stream] = 0
			}
		}
	}
	if len(next) == 0 {
		return nil, nil
	}
	err := c.source.walkBodies(func(at event.Place, f *segment.Frame, body *segment.Body) error {
		if atEnd == nil && f.Entry.Index > c.end.index {
			atEnd = maps.Clone(next)
		}
		if body == nil {
			return nil
		}
		record, isRecord := c.source.recordOf(body)
		if !isRecord {
			c.source.countVersions(body, next)
		} else if atEnd != nil && c.source.isPurged(&record, at) && emptiesStream(&record, next) {
			c.asked.Apply(&record)
		}
		return nil
	})
	return atEnd, err
}

// repeatPurged appends a purged deletion from after the moment again, as far as it concerns the events that stay.
func (c *cutter) repeatPurged(r Reviewed, next map[event.StreamKey]event.Version) {
	record := r.Record
	record.Firsts = nil
	for _, f := range r.Firsts {
		f.Version = min(f.Version, next[f.Stream])
		if f.Version > c.kept.First(f.Partition, f.Stream) {
			record.Firsts = append(record.Firsts, f)
		}
	}
	if len(record.Firsts) > 0 || min(r.Expiry.Through, c.last) > c.kept.Expired(r.Expiry.Prefix) {
		c.repeat(record)
		c.report.Records = append(c.report.Records, r)
	}
}

// repeatPurge appends the last purge record again if the log ends before it, just behind the purged deletions that are
// appended again. Without that record, a later undo could take the purged content from an older source.
func (c *cutter) repeatPurge() {
	if c.end.index == 0 || c.source.deletions.Archival().Purged == c.kept.Archival().Purged {
		return
	}
	c.purged = c.source.deletions.Archival().Purged
	if c.purgeAt > 0 {
		c.purged = deletion.Never
	}
	c.added = slices.Insert(c.added, c.purgeAt, event.Transaction{})
}

// repeatTrimErase appends a trim with ERASE from after the moment again, as far as it concerns the events that stay.
func (c *cutter) repeatTrimErase(r Reviewed, next map[event.StreamKey]event.Version) {
	record := deletion.Record{Kind: deletion.TrimErase}
	for _, f := range r.Firsts {
		f.Version = min(f.Version, next[f.Stream])
		if f.Version > 0 {
			record.Firsts = append(record.Firsts, f)
		}
	}
	if len(record.Firsts) > 0 {
		c.repeat(record)
		r.Verdict = SparedErasure
		c.report.Records = append(c.report.Records, r)
	}
}

// repeat appends a record from behind the end again. It must not delete what will be appended in the place of the
// entries that are cut off.
func (c *cutter) repeat(r deletion.Record) {
	partitions := c.source.identity.Partitions
	r.Expiry.Through = min(r.Expiry.Through, c.last)
	r.Firsts = slices.DeleteFunc(r.Firsts, func(f deletion.First) bool { return event.IsOwn(f.Partition, partitions) })
	c.kept.Apply(&r)
	c.add(&r)
}

// take reads the next entry of the source.
func (c *cutter) take(at event.Place, f *segment.Frame, body *segment.Body) error {
	switch {
	case body == nil:
	case c.source.isOwn(body):
		time := c.source.timeOf(at, body)
		if record, isRecord := c.source.recordOf(body); isRecord {
			c.noteFinal(&record, at)
			if record.Kind.Erases() || record.Kind == deletion.Purge {
				c.lastFinal = f.Entry.Index
			}
			r := Reviewed{Record: record, Bucket: c.source.bucket, Time: time}
			if c.source.isPurged(&record, at) {
				r.Verdict = SparedPurged
			}
			c.isUpgraded = c.isUpgraded || record.Kind == deletion.Upgrade && segment.FormatOf(f.Entry) >= segment.Format8
			c.takeRecord(r)
		} else {
			c.isLate = c.isLate || time > c.time-groupsEarlier
		}
	case c.isOver || body.Tick > c.tick:
		c.isOver = true
	default:
		c.isLate = false
		c.next[body.Partition] = body.First + event.Sequence(body.Count)
		c.last = deletion.MarkOf(at)
		c.noteLast(at, body)
	}
	if c.source.isOfSplit(at) { // the progress that a split has written is not ahead of any event
		c.isLate = false
		c.cutsSplit = c.isOver
	}
	c.seenFormat = max(c.seenFormat, segment.FormatOf(f.Entry))
	if c.isLate || c.isOver {
		return nil
	}
	c.end, c.format = endAt(at, f), c.seenFormat
	for i := range c.pending {
		c.kept.Apply(&c.pending[i].Record)
	}
	c.pending, c.earlier = c.pending[:0], 0
	return nil
}

// takeRecord holds a record until it is known whether the log ends before it.
func (c *cutter) takeRecord(r Reviewed) {
	if c.isOver && !isOfClients(&r.Record, c.source.identity.Partitions) {
		return
	}
	isLate := r.Time > c.time && c.source != c.logOfEvent
	if !isLate && !c.isOver && c.earlier == len(c.pending) {
		c.earlier++
	}
	c.isLate = c.isLate || isLate
	c.pending = append(c.pending, r)
}

// noteLast notes the last event of a transaction that stays, unless one with a higher tick is known.
func (c *cutter) noteLast(at event.Place, body *segment.Body) {
	if body.Tick == 0 || c.report.Last != nil && c.report.Last.tick > body.Tick {
		return
	}
	var ev event.Event
	for range body.Count {
		body.Next(&ev)
	}
	c.report.Last = &LastEvent{
		ID: ev.ID, Stream: strings.Clone(ev.Stream), Version: ev.Version, Time: c.source.timeOf(at, body), tick: body.Tick,
	}
}
