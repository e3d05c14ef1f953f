package world

import (
	"errors"
	"slices"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/internal/recovery/backup"
	"sierradb/sim/internal/model"
)

// undoneBucket is what an undo must make of the records of one bucket.
type undoneBucket struct {
	undone  []*model.Record
	kept    []deletion.Record
	wanted  []deletion.Record // the deletions that the undo is not meant to take back, whatever their streams
	rules   []event.Rule      // in force afterwards
	isMixed bool              // a trim has streams with and without the prefix
	isWider bool              // an expiry has a shorter prefix
}

// checkUndo undoes the deletions from a random one on.
func (c *revisionCheck) checkUndo() *model.Violation {
	u := c.drawUndo()
	if u == nil {
		return nil
	}
	var buckets []undoneBucket
	for _, b := range c.Model.Buckets {
		buckets = append(buckets, c.undoInModel(b, u))
	}
	p, v, err := c.newPlan("D11 undo", backup.PlanOptions{Undo: u})
	if v != nil || err != nil && isJustRefusal(err, buckets) {
		return v
	}
	var logs []*frameList
	if err == nil {
		logs, err = c.restoreLogs(p)
	}
	if err != nil {
		return model.Violated("D11 undo", "the undo %+v fails: %v", *u, err)
	}
	c.Checked("D11 undo")
	var lost, purged uint64
	for i, log := range logs {
		b, want := c.Model.Buckets[i], &buckets[i]
		if len(log.frames) < len(b.Entries) || want.isMixed {
			return model.Violated("D11 undo", "the undo %+v leaves %d of the %d entries of bucket %d; a trim is mixed: %v",
				*u, len(log.frames), len(b.Entries), i, want.isMixed)
		}
		if v := c.checkLeftDeleted(u, b, want, log); v != nil {
			return v
		}
		log.frames = log.frames[:len(b.Entries)]
		for _, r := range recordsOf(b) {
			isTombstone := log.frames[r.Index-1].events()[0].Fate != event.Kept
			if isTombstone != slices.Contains(want.undone, r) {
				return model.Violated("D11 undo", "after the undo %+v, the record %s of bucket %d is a tombstone: %v",
					*u, r, i, isTombstone)
			}
		}
		n, v := c.checkEvents("D11 undo", i, log.frames, want.kept)
		if v != nil {
			return v
		}
		lost += n
		purged += countPurged(b, log.frames, u.Prefix, want.wanted)
		if r := c.trimmedAgain(b, u.Prefix, want, log); r != nil {
			return model.Violated("D11 undo", "the undo %+v brings back %s, which one of %+v deletes again", *u, r, want.rules)
		}
	}
	if lost != p.Revised.Lost.Events {
		return model.Violated("D11 undo", "the undo %+v loses %d events, and reports %d", *u, lost, p.Revised.Lost.Events)
	}
	return c.checkPurgedReported(p, purged, purged)
}

// drawUndo chooses a time and a prefix by a record about the streams of clients. It returns nil if there is none.
func (c *revisionCheck) drawUndo() *backup.Undo {
	var choices []backup.Undo
	for _, b := range c.Model.Buckets {
		for _, r := range recordsOf(b) {
			d := deletion.Decode(&r.Event)
			if ids := c.streamsOf(&d); len(ids) > 0 {
				choices = append(choices, backup.Undo{Since: min(r.Commit, r.Stored), Prefix: ids[0]})
			}
		}
	}
	if len(choices) == 0 {
		return nil
	}
	u := Choose(c.rand, choices...)
	u.Prefix = u.Prefix[:Choose(c.rand, 0, 0, c.rand.Intn(len(u.Prefix)+1), len(u.Prefix))]
	u.Emptied = c.rand.Chance(1, 3)
	return &u
}

// streamsOf returns the ids or the prefix of the streams of clients that a trim, an expiry or a policy is about.
func (c *revisionCheck) streamsOf(d *deletion.Record) (ids []string) {
	for _, f := range d.Firsts {
		if int(f.Partition) < c.Model.PartitionCount {
			ids = append(ids, f.Stream.ID)
		}
	}
	switch {
	case d.Kind == deletion.Expire:
		return []string{d.Expiry.Prefix}
	case d.Kind.SetsRule():
		return []string{d.Rule.Prefix}
	}
	return ids
}

// undoInModel decides about the records of a bucket, as the manual describes it.
func (c *revisionCheck) undoInModel(b *model.BucketLog, u *backup.Undo) (result undoneBucket) {
	hasPrefix := func(id string) bool { return strings.HasPrefix(id, u.Prefix) }
	for _, r := range recordsOf(b) {
		d := deletion.Decode(&r.Event)
		sparesEmptying := !u.Emptied && !d.OfSnapshots && c.empties(r)
		if r.Commit < u.Since || d.Kind.Erases() || sparesEmptying {
			result.wanted = append(result.wanted, d)
		}
		if b.IsPurged(r) || d.Kind.Erases() {
			result.kept = append(result.kept, d)
			continue
		}
		ids := c.streamsOf(&d)
		if d.OfSnapshots && hasPrefix(d.Expiry.Prefix) {
			ids = []string{d.Expiry.Prefix}
		}
		isChosen := r.Commit >= u.Since && slices.ContainsFunc(ids, hasPrefix)
		result.isMixed = result.isMixed || isChosen && len(slices.DeleteFunc(ids, hasPrefix)) > 0
		result.isWider = result.isWider ||
			r.Commit >= u.Since && !isChosen && d.Kind == deletion.Expire && strings.HasPrefix(u.Prefix, d.Expiry.Prefix)
		replaces := func(old event.Rule) bool { return d.Kind.SetsRule() && model.SameScope(old, d.Rule) }
		loosens := slices.ContainsFunc(result.rules, func(old event.Rule) bool {
			// An absent limit is 0, which becomes the highest number here.
			return replaces(old) && (uint64(d.Rule.MaxAge-1) > uint64(old.MaxAge-1) || d.Rule.MaxLength-1 > old.MaxLength-1)
		})
		if isChosen && !loosens && !sparesEmptying {
			result.undone = append(result.undone, r)
			continue
		}
		result.kept = append(result.kept, d)
		result.rules = slices.DeleteFunc(result.rules, replaces)
		if d.Rule.Limits() {
			result.rules = append(result.rules, d.Rule)
		}
	}
	return result
}

// isJustRefusal says whether the records give a reason for the error of an undo.
func isJustRefusal(err error, buckets []undoneBucket) bool {
	var mixed *backup.MixedError
	var policy *backup.PolicyError
	var nothing *backup.NothingToUndoError
	switch {
	case errors.As(err, &mixed):
		return buckets[mixed.Bucket].isMixed || buckets[mixed.Bucket].isWider
	case errors.As(err, &policy):
		return slices.ContainsFunc(buckets, func(b undoneBucket) bool { return slices.Contains(b.rules, policy.Rule) })
	}
	undoesAny := slices.ContainsFunc(buckets, func(b undoneBucket) bool { return len(b.undone) > 0 })
	return errors.As(err, &nothing) && !undoesAny
}

// checkLeftDeleted checks the records that an undo appends to a log, and adds them to want. Only an undo of all streams
// has any. They delete only events that were trimmed, and that a retention policy which stays would delete.
func (c *revisionCheck) checkLeftDeleted(
	u *backup.Undo, b *model.BucketLog, want *undoneBucket, log *frameList,
) *model.Violation {
	var added []deletion.Record
	for _, f := range log.frames[len(b.Entries):] {
		if f.events()[0].Stream == group.CatalogStream { // with new revisions of the groups that get events back
			continue
		}
		d := deletion.Decode(&f.events()[0])
		if u.Prefix != "" || d.Kind != deletion.Trim && d.Kind != deletion.Expire {
			return model.Violated("D11 undo", "the undo %+v appends %+v", *u, d)
		}
		added = append(added, d)
	}
	for r := range b.Events {
		at := log.frames[r.Index-1].at
		if r.Append == nil || fateBy(added, r, at) == event.Kept || fateBy(want.kept, r, at) == event.Trimmed {
			continue
		}
		c.Counters.Add("events that an undo left to a retention policy", 1)
		isTooOld := func(rule event.Rule) bool {
			return model.LimitsStream(rule, r.Stream) && rule.MaxAge > 0 && c.Time.LatestTime()-r.Commit > rule.MaxAge
		}
		if !r.Trimmed.Happened() || !c.isTooLong(want.rules, r) && !slices.ContainsFunc(want.rules, isTooOld) {
			return model.Violated("D11 undo", "the undo %+v deletes %s, although the policies are %+v", *u, r, want.rules)
		}
	}
	want.kept = append(want.kept, added...)
	want.wanted = append(want.wanted, added...)
	return nil
}

// isTooLong says whether an event is beyond the length of one of some retention policies.
func (c *revisionCheck) isTooLong(rules []event.Rule, r *model.Record) bool {
	later := uint64(len(c.Model.StreamLogOf(r.Key, r.Stream).Records)) - 1 - uint64(r.Version)
	return slices.ContainsFunc(rules, func(rule event.Rule) bool {
		return model.LimitsStream(rule, r.Stream) && rule.MaxLength > 0 && later >= rule.MaxLength
	})
}

// trimmedAgain returns a revived event of the streams with a prefix that is beyond the length of a retention policy
// which stays, or nil.
func (c *revisionCheck) trimmedAgain(
	b *model.BucketLog, prefix string, want *undoneBucket, log *frameList,
) *model.Record {
	for r := range b.Events {
		if r.Append == nil || !r.Trimmed.Happened() || fateBy(want.kept, r, log.frames[r.Index-1].at) == event.Trimmed {
			continue
		}
		if strings.HasPrefix(r.Stream, prefix) && c.isTooLong(want.rules, r) {
			return r
		}
	}
	return nil
}
