package backup

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/segment"
)

// Undo chooses the trims, expiries and retention policies that a restore takes back. All events stay. Single records
// can't be chosen, because a later trim of a stream repeats the first version that an earlier one has given it.
type Undo struct {
	Since   int64  // the earliest commit time, in milliseconds since 1970
	Prefix  string // that all streams of a record must have
	Emptied bool   // trims that have emptied a stream are undone, too
}

// beginSlack is how long before the first transaction, in milliseconds, a time still counts as inside the log. That
// transaction has no commit time, so its time is known only roughly.
const beginSlack = 60_000

// missedMax is how long before the time of an undo, in milliseconds, a deletion may still be the one that the operator
// means. The line that a server logs for a deletion is a little later than its commit time.
const missedMax = 5000

// NothingToUndoError says that no record is undone.
type NothingToUndoError struct {
	Spared     []Reviewed
	Unrelated  int       // as in [Revised]
	JustBefore *Reviewed // as in [Revised]
}

func (e *NothingToUndoError) Error() string {
	return "no trim, expiry or retention policy with this prefix can be undone since that time"
}

// MixedError says that a record has deleted events both of streams with the prefix and of others.
type MixedError struct {
	Reviewed
	Prefix string // the longest one that would take in all streams of the record
}

func (e *MixedError) Error() string {
	return fmt.Sprintf("a record in bucket %d deletes from streams both with and without the prefix", e.Bucket)
}

// undoing is the state of an undo in one bucket.
type undoing struct {
	*revision
	*Undo
	report *Revised
	next   map[event.StreamKey]event.Version // of the streams that may be trimmed since the time
	before *deletion.State                   // at the time, with what is purged; nil until a later record is read
	wider  *Reviewed                         // the last expiry since the time whose prefix is shorter
	first  uint64                            // the entry of the first deletion that is undone
	// catalog is the last list of consumer groups, which only bucket 0 has. It is nil if that list is lost.
	catalog []byte
}

// planUndo decides which records become tombstones.
func (p *Plan) planUndo(logs []*revision, u *Undo) error {
	var all []*undoing
	begin, end := int64(math.MaxInt64), int64(0)
	for _, r := range logs {
		b := &undoing{revision: r, Undo: u, report: p.Revised, next: make(map[event.StreamKey]event.Version)}
		all = append(all, b)
		r.prefix = u.Prefix
		err := r.source.survey(func(at event.Place, body *segment.Body) {
			begin = min(begin, body.Latest(), cmp.Or(body.Tick/ticksPerMilli, begin))
			end = max(end, body.Stored, body.Tick/ticksPerMilli)
			b.noteTrimmed(at, body)
		})
		if err != nil {
			return err
		}
		r.end = *r.source.end
		if err := r.source.walkBodies(b.take); err != nil {
			return err
		}
	}
	switch split := splitError(logs); {
	case split.Time > 0 && u.Since <= split.Time:
		return split
	case end > 0 && u.Since < begin-beginSlack:
		return &TimeError{Limit: begin}
	case end > 0 && u.Since > end && len(p.Revised.Records) == 0 && p.Revised.JustBefore == nil:
		return &TimeError{Late: true, Limit: end}
	}
	var conflict *PolicyError
	for _, b := range all {
		found, err := b.checkResult(p.now)
		if err != nil {
			return err
		}
		conflict = cmp.Or(conflict, found)
	}
	if conflict != nil && p.Revised.Revived == 0 {
		return conflict
	}
	if !slices.ContainsFunc(p.Revised.Records, func(r Reviewed) bool { return r.Verdict == Undone }) {
		return &NothingToUndoError{
			Spared: p.Revised.Records, Unrelated: p.Revised.Unrelated, JustBefore: p.Revised.JustBefore,
		}
	}
	for _, r := range logs {
		p.Revised.dropIdleTrims(r.source.bucket, r.kept)
	}
	p.Revised.Streams = sortedSet(p.Revised.Streams)
	p.Revised.Appended = sortedSet(p.Revised.Appended)
	return p.reviseGroups(all[0])
}

// reviseGroups raises the revision of each consumer group whose streams get events back. A group takes a selected event
// that it has passed for acknowledged, but it may have passed these events while they were trimmed. After a new
// revision, it no longer claims to know what became of the events that it has passed.
func (p *Plan) reviseGroups(first *undoing) error {
	if first.catalog == nil || p.Identity.Format < segment.Format8 || p.Buckets != p.Identity.Buckets {
		return nil // the new store has no groups with a history
	}
	groups, err := group.DecodeCatalog(first.catalog)
	if err != nil {
		return err
	}
	isRevised := false
	for _, g := range groups {
		if slices.ContainsFunc(p.Revised.Streams, g.Filter.HasPrefixOf) {
			g.Revision++
			isRevised = true
		}
	}
	if isRevised {
		p.addOwn(first.revision, group.CatalogStream, "groups", group.EncodeCatalog(groups))
	}
	return nil
}

// noteTrimmed notes the streams of a trim that may be undone. Later records may still lower its commit time.
func (u *undoing) noteTrimmed(at event.Place, body *segment.Body) {
	if record, ok := u.source.recordOf(body); ok && u.source.timeOf(at, body) >= u.Since {
		for _, f := range record.Firsts {
			u.next[f.Stream] = 0
		}
	}
}

// take reads the next entry of the source.
func (u *undoing) take(at event.Place, f *segment.Frame, body *segment.Body) error {
	if body == nil {
		return nil
	}
	record, isRecord := u.source.recordOf(body)
	if !isRecord {
		u.source.countVersions(body, u.next)
		return nil
	}
	u.noteFinal(&record, at)
	r := Reviewed{Record: record, Bucket: u.source.bucket, Time: u.source.timeOf(at, body)}
	if u.source.isOfSplit(at) || !isOfClients(&record, u.source.identity.Partitions) {
		u.spare(&record)
		return nil
	}
	if r.Time < u.Since {
		u.noteMissed(r)
		u.spare(&record)
		return nil
	}
	if u.source.isPurged(&record, at) {
		u.sparePurged(r)
		return nil
	}
	if u.before == nil {
		u.before = u.kept.Snapshot()
	}
	hasPrefix, err := u.hasPrefix(&r)
	if err != nil {
		return err
	}
	if !hasPrefix {
		u.report.Unrelated++
		u.kept.Apply(&record)
		return nil
	}
	r.Verdict = u.verdictOn(&record)
	u.report.Records = append(u.report.Records, r)
	if r.Verdict != Undone {
		u.spare(&record)
		return nil
	}
	u.undone[f.Entry.Index] = true
	if u.first == 0 && !record.Kind.SetsRule() {
		u.first = f.Entry.Index
	}
	return nil
}

// noteMissed notes a record from before the time, if it is the earliest one that the operator may have meant.
func (u *undoing) noteMissed(r Reviewed) {
	deletes := func(f deletion.First) bool {
		return strings.HasPrefix(f.Stream.ID, u.Prefix) && f.Version > u.kept.First(f.Partition, f.Stream)
	}
	isMeant := r.Kind == deletion.Trim && slices.ContainsFunc(r.Firsts, deletes) ||
		r.Rule.Limits() && strings.HasPrefix(r.Rule.Prefix, u.Prefix)
	earliest := u.report.JustBefore
	if isMeant && r.Time >= u.Since-missedMax && (earliest == nil || r.Time < earliest.Time) {
		u.report.JustBefore = &r
	}
}

// spare keeps a record that the undo is not meant to take back.
func (u *undoing) spare(record *deletion.Record) {
	u.kept.Apply(record)
	if u.asked != nil {
		u.asked.Apply(record)
	}
}

// sparePurged keeps a record that a purge covers. It stays as a whole, so it may have streams without the prefix, too.
func (u *undoing) sparePurged(r Reviewed) {
	if u.verdictOn(&r.Record) != Undone {
		u.spare(&r.Record)
	} else {
		if u.asked == nil {
			u.asked = u.kept.Snapshot()
		}
		u.kept.Apply(&r.Record)
	}
	u.before = nil // what it deletes must not count against a later expiry
	hasPrefix := func(f deletion.First) bool { return strings.HasPrefix(f.Stream.ID, u.Prefix) }
	overlaps := strings.HasPrefix(r.Expiry.Prefix, u.Prefix) || strings.HasPrefix(u.Prefix, r.Expiry.Prefix)
	if slices.ContainsFunc(r.Firsts, hasPrefix) || r.Kind == deletion.Expire && overlaps {
		r.Verdict = SparedPurged
		u.report.Records = append(u.report.Records, r)
	} else {
		u.report.Unrelated++
	}
}

// hasPrefix says whether all streams of a record have the prefix. The erasure of one event does not name its stream,
// and always counts, so that it is listed.
func (u *undoing) hasPrefix(r *Reviewed) (bool, error) {
	if r.OfSnapshots && strings.HasPrefix(r.Expiry.Prefix, u.Prefix) { // they come back with their events
		return true, nil
	}
	switch r.Kind {
	case deletion.Trim, deletion.TrimErase:
		with, common := 0, u.Prefix
		for _, f := range r.Firsts {
			if strings.HasPrefix(f.Stream.ID, u.Prefix) {
				with++
			}
			for !strings.HasPrefix(f.Stream.ID, common) {
				common = common[:len(common)-1]
			}
		}
		if with > 0 && with < len(r.Firsts) {
			return false, &MixedError{Reviewed: *r, Prefix: common}
		}
		return with > 0, nil
	case deletion.Expire:
		isWider := r.Expiry.Prefix != u.Prefix && strings.HasPrefix(u.Prefix, r.Expiry.Prefix)
		if isWider && (u.wider == nil || r.Expiry.Through > u.wider.Expiry.Through) {
			u.wider = r // only the events can tell whether it has deleted any with the prefix
		}
		return strings.HasPrefix(r.Expiry.Prefix, u.Prefix), nil
	case deletion.Keep, deletion.KeepStream:
		return strings.HasPrefix(r.Rule.Prefix, u.Prefix), nil
	}
	return true, nil
}

// verdictOn decides about a record since the time whose streams have the prefix.
func (u *undoing) verdictOn(record *deletion.Record) Verdict {
	isLoosened := func(old event.Rule) bool { return loosens(record.Rule, old) }
	switch {
	case record.Kind.Erases():
		return SparedErasure
	case !u.Emptied && !record.OfSnapshots && emptiesStream(record, u.next):
		return SparedEmptying
	case record.Kind.SetsRule() && slices.ContainsFunc(u.kept.Rules(), isLoosened):
		return SparedLoosening
	}
	return Undone
}

// loosens says whether a retention policy replaces an old one, and keeps events which the old one would delete.
func loosens(rule, old event.Rule) bool {
	byAge := old.MaxAge > 0 && (rule.MaxAge == 0 || rule.MaxAge > old.MaxAge)
	byLength := old.MaxLength > 0 && (rule.MaxLength == 0 || rule.MaxLength > old.MaxLength)
	return rule.CompareScope(old) == 0 && (byAge || byLength)
}
