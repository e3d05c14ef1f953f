package tools

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/backup"
)

// What restore says about an undo, and about a restore to a moment.

// verdictNames are for JSON, and verdictTexts for people.
var (
	verdictNames = [...]string{
		backup.Undone: "undone", backup.SparedErasure: "erasure", backup.SparedEmptying: "emptied",
		backup.SparedLoosening: "loosened", backup.SparedPurged: "purged",
	}
	verdictTexts = [...]string{
		backup.Undone:          "undone",
		backup.SparedErasure:   "spared, since an erasure is never undone",
		backup.SparedEmptying:  "spared, since it has emptied a stream (see --undo-emptied)",
		backup.SparedLoosening: "spared, since it removes or loosens a retention policy",
		backup.SparedPurged:    "spared, since EDELETED ... BACKUP has made it final",
	}
)

// jsonRevised is a [backup.Revised] as JSON.
type jsonRevised struct {
	Records    []jsonReviewed  `json:"records"`
	Unrelated  int             `json:"records_of_other_streams,omitempty"`
	Revived    uint64          `json:"events_revived"`
	RevivedIn  []string        `json:"streams_with_revived_events,omitempty"`
	Undoable   uint64          `json:"trimmed_events_undoable,omitempty"`
	Final      uint64          `json:"trimmed_events_final,omitempty"`
	Left       uint64          `json:"events_left_to_policies,omitempty"`
	Lost       uint64          `json:"events_lost,omitempty"`
	LostIn     []string        `json:"streams_with_lost_events,omitempty"`
	Purged     uint64          `json:"events_purged,omitempty"`
	PurgedIn   []string        `json:"streams_with_purged_events,omitempty"`
	Groups     []string        `json:"groups_dropped,omitempty"`
	AllGroups  bool            `json:"all_groups_dropped,omitempty"`
	Appended   []string        `json:"streams_with_later_appends,omitempty"`
	SharedTags []jsonSharedTag `json:"shared_tags,omitempty"`
	Last       *uuid.UUID      `json:"last_event_id,omitempty"`
}

type jsonReviewed struct {
	Bucket  event.BucketID `json:"bucket_id"`
	Time    int64          `json:"commit_time,omitempty"`
	Verdict string         `json:"verdict"`
	Says    string         `json:"says"`
}

type jsonSharedTag struct {
	Partition event.PartitionID `json:"partition_id"`
	Name      string            `json:"event_name"`
	Tag       string            `json:"tag"`
}

func revisedAsJSON(r *backup.Revised) *jsonRevised {
	j := &jsonRevised{
		Records: []jsonReviewed{}, Unrelated: r.Unrelated, Revived: r.Revived, Lost: r.Lost.Events, LostIn: r.Lost.Streams,
		Groups: r.Lost.Groups, AllGroups: r.Lost.AllGroups, Appended: r.Appended,
		Purged: r.Lost.Purged, PurgedIn: r.Lost.PurgedStreams,
		RevivedIn: r.Streams, Undoable: r.Undoable, Final: r.Final, Left: r.LeftDeleted,
	}
	for _, record := range r.Records {
		one := jsonReviewed{Bucket: record.Bucket, Verdict: verdictNames[record.Verdict], Says: describeRecord(record.Record)}
		if record.Time != deletion.Unknown {
			one.Time = record.Time
		}
		j.Records = append(j.Records, one)
	}
	for _, shared := range r.SharedTags {
		j.SharedTags = append(j.SharedTags, jsonSharedTag(shared))
	}
	if r.Last != nil {
		j.Last = &r.Last.ID
	}
	return j
}

// describeRevision returns the lines that say what was changed, and what the operator has to do about it.
func (c *restoreCall) describeRevision(r *backup.Revised) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	lines = describeRecords(r.Records)
	if r.Unrelated > 0 {
		add("spared, since the prefix does not match: %s", wording.Plural(r.Unrelated, "record"))
	}
	add("events that are back: %d", r.Revived-r.Lost.Events)
	if r.Lost.Events > 0 {
		add("events whose content is lost, and that read as %s: %d, in %s", event.ErasedName, r.Lost.Events,
			quotedList(r.Lost.Streams, "stream"))
	}
	if r.Lost.Purged > 0 {
		add("events that stay deleted, since EDELETED ... BACKUP has made that final: %d, in %s", r.Lost.Purged,
			quotedList(r.Lost.PurgedStreams, "stream"))
	}
	if r.LeftDeleted > 0 {
		add("events that stay deleted, since a retention policy would delete them again: %d, by %s", r.LeftDeleted,
			describeRules(r.LeftTo))
	}
	if r.Undoable > 0 && r.CutsFinal {
		add("trimmed events that a later undo can still bring back: %d, but only until the new server compacts them. "+
			"--undo-from refuses the old archive, since that has later erasures or purges", r.Undoable)
	} else if r.Undoable > 0 {
		add("trimmed events that a later undo can still bring back: %d; that undo may need the old archive as "+
			"--undo-from, so don't prune it before", r.Undoable)
	}
	if r.Final > 0 {
		add("trimmed events whose content the new database lacks, so that their trims are final there: %d", r.Final)
	}
	if r.Lost.AllGroups {
		add("all consumer groups are dropped, since their list is lost: create them again")
	} else if len(r.Lost.Groups) > 0 {
		add("consumer groups that are dropped, since their progress is lost: %s", quotedList(r.Lost.Groups, "group"))
	}
	if len(r.Streams) > 0 {
		add("streams that got events back, so erase their snapshots: %s", quotedList(r.Streams, "stream"))
	}
	if len(r.Streams) > namedMax {
		add("--json lists all of these streams; without that list, erase the snapshots of all streams with the prefix")
	}
	if len(r.Appended) > 0 {
		add("streams that took appends without these events, so check their later events: %s",
			quotedList(r.Appended, "stream"))
	}
	for _, shared := range r.SharedTags[:min(len(r.SharedTags), namedMax)] {
		add("an event that is back and a later one share the tag %q (name %q, partition %d)",
			shared.Tag, shared.Name, shared.Partition)
	}
	if more := len(r.SharedTags) - namedMax; more > 0 {
		add("not shown: %s (--json lists all)", wording.Plural(more, "other shared tag"))
	}
	switch last := r.Last; {
	case c.undo != nil:
	case last == nil:
		add("no event with a tick is kept")
	case last.Time == 0:
		add("the last event is %s, version %d of %q", last.ID, last.Version, last.Stream)
	default:
		add("the last event is %s, version %d of %q, of %s", last.ID, last.Version, last.Stream, commitTimeText(last.Time))
	}
	return lines
}

func describeRules(rules []event.Rule) string {
	var words []string
	for _, rule := range rules {
		words = append(words, rule.Words())
	}
	return strings.Join(words, ", ")
}

// describeMissed says which deletion an undo misses by a few seconds, and how to include it.
func describeMissed(r *backup.Reviewed) string {
	return fmt.Sprintf("this deletion came just before --undo-since, and is not undone: %s. If it is wrong, too, "+
		"restore with --undo-since %s", cmdline.Clip(describeRecord(r.Record)), timeText(r.Time))
}

// namedMax is how many records of each verdict, and how many streams, groups or tags of each list, a text names. A
// retention policy may have written millions of records.
const namedMax = 100

// describeRecords returns a line for each of the first records of each verdict, and counts the others.
func describeRecords(records []backup.Reviewed) (lines []string) {
	var counts [len(verdictTexts)]int
	for i := 0; i < len(records); i++ {
		r := &records[i]
		line := ""
		if counts[r.Verdict] < namedMax {
			line = describeReviewed(r)
		}
		// One EKEEP writes the same record to each bucket.
		others := 0
		for ; i+1 < len(records) && isSamePolicy(r, &records[i+1]); i++ {
			others++
		}
		counts[r.Verdict]++
		if line != "" && others > 0 {
			line += ", and the same in " + wording.Plural(others, "other bucket")
		}
		if line != "" {
			lines = append(lines, line)
		}
	}
	for verdict, count := range counts {
		if count > namedMax {
			lines = append(lines, fmt.Sprintf("not shown: %s, %s (sierradb dump prints all records of the source)",
				wording.Plural(count-namedMax, "later record"), verdictTexts[verdict]))
		}
	}
	return lines
}

func isSamePolicy(a, b *backup.Reviewed) bool {
	return a.Kind.SetsRule() && a.Kind == b.Kind && a.Rule == b.Rule && a.Verdict == b.Verdict && a.Bucket != b.Bucket
}

func describeReviewed(r *backup.Reviewed) string {
	record := r.Record
	record.Firsts = record.Firsts[:min(len(record.Firsts), namedMax)]
	says := describeRecord(record)
	if r.Kind == deletion.TrimErase { // dump and JSON keep the name of the format, which programs may search for
		says = "trim and erase" + strings.TrimPrefix(says, string(r.Kind))
	}
	return fmt.Sprintf("%s bucket %d: %s: %s%s", commitTimeText(r.Time), r.Bucket, verdictTexts[r.Verdict],
		says, describeOthers(len(r.Firsts), "stream"))
}

// describeOthers counts what a text leaves out of a list.
func describeOthers(length int, noun string) string {
	if length <= namedMax {
		return ""
	}
	return " and " + wording.Plural(length-namedMax, "other "+noun)
}

func commitTimeText(millis int64) string {
	if millis == deletion.Unknown {
		return "an open commit time"
	}
	return timeText(millis)
}

func quotedList(names []string, noun string) string {
	quoted := make([]string, min(len(names), namedMax))
	for i := range quoted {
		quoted[i] = strconv.Quote(names[i])
	}
	return strings.Join(quoted, ", ") + describeOthers(len(names), noun)
}

// warnOfRevision warns of what may make the result differ from what the operator expects.
func (c *restoreCall) warnOfRevision(p *backup.Plan) {
	if c.undo != nil && p.Revised.JustBefore != nil {
		c.warnf("%s", describeMissed(p.Revised.JustBefore))
	}
	if p.Revised != nil && p.Revised.UndoesUpgrade {
		c.warnf("the new store has format %d, as at that moment, so that no MAXAGE deletes snapshots unasked: send "+
			"ECLUSTER UPGRADE again", p.Identity.Format)
	}
	if p.Revised != nil && p.Revised.TickIsTime && c.until.Before == nil {
		c.warnf("no event has a commit time, so ticks are taken for the time of day. If a node's clock was ever ahead, " +
			"the database ends too early: check its last event, or use --before")
	}
}

// lossesOfMoment names the backups that may end before the time of --until, while others go on.
func (c *restoreCall) lossesOfMoment(p *backup.Plan) (losses []string) {
	if c.until == nil || c.until.Before != nil {
		return nil
	}
	var names []string
	for b := range p.Choices {
		names = append(names, p.Choices[b].Name)
	}
	slices.Sort(names)
	names = slices.Compact(slices.DeleteFunc(names, func(name string) bool { return name == "" }))
	for _, name := range names {
		if began := datadir.BackupTime(name); len(names) > 1 && !began.IsZero() && began.UnixMilli() < c.until.Time {
			losses = append(losses, fmt.Sprintf("the backup in %s began at %s, so its buckets may lack the causes of later "+
				"events in other backups: choose an earlier time", name, timeText(began.UnixMilli())))
		}
	}
	return losses
}

// revisionAdvice adds the details and the remedy to the refusal of an undo, or of a restore to a moment.
func (c *restoreCall) revisionAdvice(err error) error {
	var content *backup.ContentError
	var outside *backup.TimeError
	var mixed *backup.MixedError
	var policy *backup.PolicyError
	var nothing *backup.NothingToUndoError
	var split *backup.SplitError
	switch {
	case errors.As(err, &split):
		return fmt.Errorf("%w, whose logs end at %s: choose a later moment, or restore the archive or a backup from "+
			"before the split%s", err, timeText(split.Time), c.describeOtherArchives())
	case errors.As(err, &content) && !content.IsCompacted():
		return fmt.Errorf("%w: %s can't come back from any source. Go on without them with --accept-loss", err,
			describeEvents(content.Purged, content.PurgedStreams))
	case errors.As(err, &content) && len(c.archives) > 0:
		return fmt.Errorf("%w, because it was compacted: %s. The archive lacks it if it was compacted before it was "+
			"shipped, or purged after backup.undo_days. Name a backup from before the compaction with --undo-from, "+
			"or, if the store was restored since the deletion, its old archive; or go on without that content with "+
			"--accept-loss%s", err, describeLost(&content.Lost), describePurged(&content.Lost))
	case errors.As(err, &content):
		return fmt.Errorf("%w, because it was compacted: %s. Name a backup from before the compaction with --undo-from, "+
			"or the archive; or go on without that content with --accept-loss%s", err, describeLost(&content.Lost),
			describePurged(&content.Lost))
	case errors.As(err, &outside) && !outside.Late && c.until != nil:
		return fmt.Errorf("%w: the first event with a tick is of %s; check the date and the zone", err,
			timeText(outside.Limit))
	case errors.As(err, &outside) && !outside.Late:
		return fmt.Errorf("%w, which is of %s: check the date and the zone", err, timeText(outside.Limit))
	case errors.As(err, &outside) && c.until != nil:
		return fmt.Errorf("%w, which is of %s: check the date and the zone, name a newer backup, or restore all of it "+
			"without --until", err, timeText(outside.Limit))
	case errors.As(err, &outside):
		return fmt.Errorf("%w, which is of %s: check the date and the zone, and name the database itself or a backup "+
			"from after the deletion", err, timeText(outside.Limit))
	case errors.As(err, &mixed):
		return fmt.Errorf("%w (%s: %s), and can only be undone as a whole: use --undo-prefix %q, or a later time", err,
			commitTimeText(mixed.Time), cmdline.Clip(describeRecord(mixed.Record)), cmp.Or(mixed.Prefix, allStreams))
	case errors.As(err, &policy):
		return fmt.Errorf("%w: start a server on the source, remove the policy with 'EKEEP %s', and restore again; "+
			"or choose a time and a prefix that undo the policy, too", err, policy.Rule.Scope())
	case errors.As(err, &nothing):
		return fmt.Errorf("%w: %s", err, describeNothing(nothing))
	case errors.Is(err, backup.ErrNoTicks):
		return fmt.Errorf("%w: only a moment after the upgrade of its format can be restored; "+
			"use an older backup instead", err)
	case errors.Is(err, backup.ErrNoEvent):
		return fmt.Errorf("%w: check the id, and name the database itself or a backup from after the event", err)
	}
	return err
}

func describeLost(lost *backup.Lost) string {
	var parts []string
	if lost.Events > 0 {
		parts = append(parts, describeEvents(lost.Events, lost.Streams))
	}
	if lost.AllGroups {
		parts = append(parts, "the list of consumer groups")
	} else if len(lost.Groups) > 0 {
		parts = append(parts, "the progress of the consumer groups "+quotedList(lost.Groups, "group"))
	}
	return strings.Join(parts, "; ")
}

// describePurged says what else --accept-loss would give up.
func describePurged(lost *backup.Lost) string {
	if lost.Purged == 0 {
		return ""
	}
	return ". EDELETED ... BACKUP has also made the deletion of " + describeEvents(lost.Purged, lost.PurgedStreams) +
		" final, which only --accept-loss passes over"
}

func describeEvents(count uint64, streams []string) string {
	return wording.Plural(count, "event") + " of " + quotedList(streams, "stream")
}

func describeNothing(e *backup.NothingToUndoError) string {
	text := "check the time and the prefix"
	if e.Unrelated > 0 {
		text += fmt.Sprintf(" (other streams have %s)", wording.Plural(e.Unrelated, "record"))
	}
	if e.JustBefore != nil {
		text += "\n" + describeMissed(e.JustBefore)
	}
	return strings.Join(append([]string{text}, describeRecords(e.Spared)...), "\n")
}
