package world

import (
	"errors"
	"math"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/internal/base/progress"
	"sierradb/internal/recovery/backup"
	"sierradb/sim/internal/model"
)

// checkUntil restores to the time of a random event, or to just before it.
func (c *revisionCheck) checkUntil() *model.Violation {
	var events []*model.Record
	for _, p := range c.Model.Partitions {
		events = append(events, p.Records...)
	}
	events = slices.DeleteFunc(events, func(r *model.Record) bool { return r.Rank == 0 || len(c.Model.ByID[r.ID]) > 1 })
	if len(events) == 0 {
		return nil
	}
	chosen := Choose(c.rand, events...)
	u := &backup.Until{Time: chosen.Stored, Points: c.points}
	if c.rand.Chance(1, 2) {
		u.Before = &chosen.ID
	} else if u.Time == 0 {
		u.Time = chosen.Rank / 1e6
	}
	mustKeep := c.lowerBound(u, chosen)
	p, v, err := c.newPlan("D13 moment", backup.PlanOptions{Until: u})
	var outside *backup.TimeError
	if v != nil || u.Before == nil && !mustKeep(chosen) && errors.As(err, &outside) {
		return v // wrong clocks may put the event's time outside the logs
	}
	var logs []*frameList
	if err == nil {
		logs, err = c.restoreLogs(p)
	}
	if err != nil {
		return model.Violated("D13 moment", "a restore to %s fails: %v", chosen, err)
	}
	c.Checked("D13 moment")
	var kept, firstCut []*model.Record
	var lost lostEvents
	for i, log := range logs {
		b := c.Model.Buckets[i]
		// The entries that a restore adds have a term that the source never had.
		end := len(log.frames)
		for end > 0 && (end > len(b.Entries) || log.frames[end-1].entry.Term != b.Entries[end-1].Term) {
			end--
		}
		if v := c.checkPrefix(i, end, log, u, &lost); v != nil {
			return v
		}
		for r := range b.Events {
			if r.Append != nil && r.Index > uint64(end) {
				if mustKeep(r) {
					return model.Violated("D13 moment", "a restore to the moment of %s lacks the earlier event %s", chosen, r)
				}
				firstCut = append(firstCut, r)
				break
			} else if r.Append != nil {
				kept = append(kept, r)
			}
		}
	}
	if reported := p.Revised.Lost.Events; lost.compacted != reported {
		return model.Violated("D13 moment", "a restore loses %d events, and reports %d", lost.compacted, reported)
	}
	if v := c.checkPurgedReported(p, lost.purgedMin, lost.purgedMax); v != nil {
		return v
	}
	if v := checkMoment(u, chosen, kept, firstCut); v != nil {
		return v
	}
	return c.checkGroupsRestored(logs)
}

// lostEvents counts what a restore to a moment does not bring back. The model can't always tell whether a purged record
// just behind the end of a log came before the moment, so it has bounds for the events that a purge keeps out.
type lostEvents struct{ compacted, purgedMin, purgedMax uint64 }

// lowerBound returns a function that says whether a restore to the moment of an event has to keep an event. For a time,
// that is each event whose commit time is neither later nor corrected, unless a wrong clock has given a later stored
// time to an event whose tick is not higher.
func (c *revisionCheck) lowerBound(u *backup.Until, chosen *model.Record) func(*model.Record) bool {
	if u.Before != nil {
		return func(r *model.Record) bool { return r.Rank < chosen.Rank }
	}
	firstLater := int64(math.MaxInt64)
	for _, p := range c.Model.Partitions {
		for _, r := range p.Records {
			if r.Rank > 0 && r.Stored > u.Time {
				firstLater = min(firstLater, r.Rank)
			}
		}
	}
	return func(r *model.Record) bool {
		return r.Rank > 0 && r.Rank < firstLater && r.Stored > 0 && r.Commit == r.Stored && r.Commit <= u.Time
	}
}

// checkRepeated checks the trims, expiries and retention policies that a restore appends to a log which has the model's
// entries up to end. They must be the next ones of the model, from before the moment and the next event. If that event
// is the one before which the restore ends, they must be all of these. Purged deletions may follow them.
// It returns the records that may be from before the moment.
func (c *revisionCheck) checkRepeated(
	bucket, end int, log *frameList, u *backup.Until, repeated []deletion.Record,
) (earlier []deletion.Record, _ *model.Violation) {
	isOwn := func(f deletion.First) bool { return event.IsOwn(f.Partition, c.Model.PartitionCount) }
	var last deletion.Mark // of the last transaction of a client
	var lacking *model.Record
	for i, e := range c.Model.Buckets[bucket].Entries {
		if len(e.Records) == 0 {
			continue
		}
		r := e.Records[0]
		if r.Append != nil && i < end {
			last = log.frames[i].at
		} else if r.Append != nil {
			isChosen := func(r *model.Record) bool { return u.Before != nil && r.ID == *u.Before }
			if lacking != nil && slices.ContainsFunc(e.Records, isChosen) {
				return nil, model.Violated("D13 moment", "a restore to just before %s undoes the earlier %s", r, lacking)
			}
			break
		}
		if i < end || !deletion.IsRecord(&r.Event) {
			continue
		}
		want := deletion.Decode(&r.Event)
		want.Firsts = slices.DeleteFunc(want.Firsts, isOwn)
		want.Expiry.Through = min(want.Expiry.Through, last)
		if len(want.Firsts) == 0 && want.Kind != deletion.Expire && !want.Kind.SetsRule() {
			continue
		}
		if len(repeated) == 0 || lacking != nil {
			lacking = r
			continue
		}
		got := repeated[0]
		isSame := got.Kind == want.Kind && slices.Equal(got.Firsts, want.Firsts) && got.Expiry == want.Expiry &&
			got.Rule == want.Rule
		if !isSame || u.Before == nil && r.Commit > u.Time {
			lacking = r
		} else {
			earlier, repeated = append(earlier, got), repeated[1:]
		}
	}
	purged := slices.Concat(purgedBehind(c.Model.Buckets[bucket], end), erasingTrimsBehind(c.Model.Buckets[bucket], end))
	for _, got := range repeated {
		if !isPartOfAny(got, purged) {
			return nil, model.Violated("D13 moment", "a restore to %d adds %+v to bucket %d, which is neither purged nor the "+
				"next record", u.Time, got, bucket)
		}
	}
	return earlier, nil
}

func isPartOfAny(part deletion.Record, records []deletion.Record) bool {
	return slices.ContainsFunc(records, func(d deletion.Record) bool { return deletesAllOf(d, part) })
}

// purgedBehind returns the trims and expiries behind the first entries of a log that a purge record covers.
func purgedBehind(b *model.BucketLog, end int) (purged []deletion.Record) {
	for _, r := range recordsOf(b) {
		if r.Index > uint64(end) && b.IsPurged(r) {
			purged = append(purged, deletion.Decode(&r.Event))
		}
	}
	return purged
}

// deletesAllOf says whether a trim or an expiry deletes all that another one does.
func deletesAllOf(whole, part deletion.Record) bool {
	goesFurther := func(f deletion.First) bool {
		return !slices.ContainsFunc(whole.Firsts, func(o deletion.First) bool {
			return o.Stream == f.Stream && o.Version >= f.Version
		})
	}
	return whole.Kind == part.Kind && !slices.ContainsFunc(part.Firsts, goesFurther) &&
		whole.Expiry.Prefix == part.Expiry.Prefix && whole.Expiry.Through >= part.Expiry.Through
}

// checkPrefix checks a restored log, which has the model's entries up to end. It adds to lost what that lacks.
func (c *revisionCheck) checkPrefix(
	bucket, end int, log *frameList, u *backup.Until, lost *lostEvents,
) *model.Violation {
	b := c.Model.Buckets[bucket]
	var records []deletion.Record
	var erasures []deletion.Numbered // that have to be appended again
	for _, r := range recordsOf(b) {
		d := deletion.Decode(&r.Event)
		if r.Index <= uint64(end) || d.Kind.Erases() || b.IsPurged(r) && c.empties(r) {
			records = append(records, d)
		}
		if r.Index > uint64(end) && d.Kind == deletion.Erase && c.Model.RecordOf(event.Ref(d.Event)).Index <= uint64(end) {
			erasures = append(erasures, d.Event)
		}
	}
	var added []deletion.Numbered
	var repeated []deletion.Record
	for _, f := range log.frames[end:] {
		ev := &f.events()[0]
		if d := deletion.Decode(ev); deletion.IsRecord(ev) && d.Kind == deletion.Erase {
			added = append(added, d.Event)
		} else if deletion.IsRecord(ev) {
			repeated = append(repeated, d)
		} else if ev.Stream != group.CatalogStream && ev.Stream != progress.Stream {
			return model.Violated("D13 moment", "a restore adds %s to bucket %d", ev.Name, bucket)
		}
	}
	if !slices.Equal(added, erasures) {
		return model.Violated("D13 moment", "a restore repeats the erasures %v, expected %v", added, erasures)
	}
	if v := checkPurgeKept(b, log.frames, end); v != nil {
		return v
	}
	repeated = slices.DeleteFunc(repeated, func(d deletion.Record) bool { return d.Kind == deletion.Purge })
	if v := c.checkErasingTrims(b, end, repeated); v != nil {
		return v
	}
	earlier, v := c.checkRepeated(bucket, end, log, u, repeated)
	if v != nil {
		return v
	}
	for i := end - 1; i >= 0 && b.Entries[i].Append == nil && u.Before == nil; i-- {
		if own := b.Entries[i].Records; len(own) > 0 && own[0].Commit > u.Time {
			return model.Violated("D13 moment", "a restore to %d ends with %s of %d", u.Time, own[0], own[0].Commit)
		}
	}
	frames, purged := log.frames[:end], purgedBehind(b, end)
	compacted, v := c.checkEvents("D13 moment", bucket, frames, slices.Concat(records, repeated, purged))
	if v != nil {
		return v
	}
	lost.compacted += compacted
	lost.purgedMin += countPurged(b, frames, "", slices.Concat(records, earlier))
	earlier = slices.DeleteFunc(earlier, func(d deletion.Record) bool { return isPartOfAny(d, purged) })
	lost.purgedMax += countPurged(b, frames, "", slices.Concat(records, earlier))
	return nil
}

// checkPurgeKept checks that the purge records of a restored log cover the same of its first entries as in the model.
func checkPurgeKept(b *model.BucketLog, frames []placedEntry, end int) *model.Violation {
	var purged deletion.Mark
	for _, f := range frames {
		if events := f.events(); len(events) > 0 && deletion.IsRecord(&events[0]) {
			purged = max(purged, deletion.Decode(&events[0]).Archival.Purged)
		}
	}
	for i, e := range b.Entries[:end] {
		if isPurged := uint64(i) < b.Purged(); len(e.Records) > 0 && isPurged != (frames[i].at <= purged) {
			return model.Violated("D13 moment", "a restore changes whether a purge covers %s", e.Records[0])
		}
	}
	return nil
}

// checkMoment compares the events that are kept with the first one that each bucket has lost.
func checkMoment(u *backup.Until, chosen *model.Record, kept, firstCut []*model.Record) *model.Violation {
	for _, r := range kept {
		isLate := r.Rank > 0 && r.Commit == r.Stored && r.Commit > u.Time
		if u.Before != nil {
			isLate = r.Rank >= chosen.Rank
		}
		if isLate {
			return model.Violated("D13 moment", "a restore to the moment of %s has the later event %s", chosen, r)
		}
		for _, cut := range firstCut {
			if cut.Rank <= r.Rank || isEffectOf(r, cut) {
				return model.Violated("D13 moment", "a restore to the moment of %s has %s, and lacks the earlier event %s",
					chosen, r, cut)
			}
		}
	}
	return nil
}

// isEffectOf says whether contract D13 puts an event behind another one, whichever of its attempts has landed.
func isEffectOf(r, cause *model.Record) bool {
	ap := r.Append
	if r.Rank == 0 || len(ap.Attempts) == 0 || len(ap.Variants) > 0 || ap.Variant > 0 {
		return false
	}
	return !AnyRequest(ap.Attempts, func(sent *Request) bool { return sent.Call <= r.Step && !isCauseOf(cause, sent) })
}

// checkGroupsRestored checks that a coordinator can read the list of groups, and the progress of each.
func (c *revisionCheck) checkGroupsRestored(logs []*frameList) *model.Violation {
	var groups []*event.Group
	for i, log := range logs {
		last := make(map[string]event.Event)
		var batches []event.Event
		for _, f := range log.frames {
			for _, ev := range f.events() {
				if event.IsOwn(ev.Partition, c.Model.PartitionCount) {
					last[ev.Stream] = ev
				}
				if event.IsOwn(ev.Partition, c.Model.PartitionCount) && ev.Stream == progress.Stream {
					batches = append(batches, ev)
				}
			}
		}
		if catalog, exists := last[group.CatalogStream]; exists && i == 0 {
			var err error
			if groups, err = group.DecodeCatalog(catalog.Payload); err != nil {
				return model.Violated("D13 moment", "the list of groups is restored with the fate %d: %v", catalog.Fate, err)
			}
		}
		from, v := checkBatchesRestored(i, batches)
		if v != nil {
			return v
		}
		for _, g := range groups {
			version, isBatched := c.newestBatchOf(g, i, batches)
			if isBatched && version < from || !isBatched && last[group.ProgressStream(g)].Fate != event.Kept {
				return model.Violated("D13 moment", "group %s is restored without its progress in bucket %d", g.Name, i)
			}
		}
	}
	return nil
}

// checkBatchesRestored checks that a restored log has all batches that a leader reads, and returns the first of these.
func checkBatchesRestored(bucket int, batches []event.Event) (from uint64, _ *model.Violation) {
	for i, ev := range slices.Backward(batches) {
		batch, err := progress.Decode(&ev)
		if err != nil || ev.Fate != event.Kept || int(ev.Version) != i {
			return 0, model.Violated("D13 moment", "batch %d of bucket %d is restored as version %d with the fate %d: %v",
				i, bucket, ev.Version, ev.Fate, err)
		}
		if i == len(batches)-1 {
			from = batch.From
		}
		if uint64(i) == from {
			break
		}
	}
	return from, nil
}

// newestBatchOf returns the last of some restored batches that had a group when it was appended, if any had.
func (c *revisionCheck) newestBatchOf(g *event.Group, bucket int, batches []event.Event) (version uint64, ok bool) {
	for _, r := range c.Model.Buckets[bucket].Own {
		if r.Stream != progress.Stream || int(r.Version) >= len(batches) || batches[r.Version].ID != r.ID {
			continue
		}
		batch, _ := progress.Decode(&r.Event)
		if slices.ContainsFunc(batch.Entries, func(e progress.Entry) bool { return e.Group == g.ID }) {
			version, ok = uint64(r.Version), true
		}
	}
	return version, ok
}
