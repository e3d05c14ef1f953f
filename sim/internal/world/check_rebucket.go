package world

import (
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/sim/internal/model"
)

// checkRebucket restores the sources to another number of buckets.
func (c *revisionCheck) checkRebucket() *model.Violation {
	buckets := c.rand.Range(1, c.Model.PartitionCount)
	if buckets == c.Knobs.Buckets {
		return nil
	}
	p, err := backup.NewPlan(c.sources, backup.PlanOptions{Buckets: buckets, Now: c.Time.LatestTime()})
	var logs []*frameList
	if err == nil {
		logs, err = c.restoreLogs(p)
	}
	if err != nil {
		return model.Violated("D6 buckets", "a restore to %d buckets fails: %v", buckets, err)
	}
	c.Checked("D6 buckets")
	next := make([]int, c.Model.PartitionCount) // the sequences
	for i, log := range logs {
		records := recordsIn(log)
		if got, want := rulesOf(records), c.commonRules(); !isSameSet(got, want) {
			return model.Violated("D6 buckets", "new bucket %d of %d has the policies %+v, expected %+v", i, buckets, got, want)
		}
		for _, f := range log.frames {
			for _, ev := range f.events() {
				if event.IsOwn(ev.Partition, c.Model.PartitionCount) {
					continue
				}
				r := c.Model.RecordOf(event.Ref{Partition: ev.Partition, Sequence: event.Sequence(next[ev.Partition])})
				next[ev.Partition]++
				if r == nil || !r.Is(&ev) || int(route.BucketOf(ev.Partition, buckets)) != i {
					return model.Violated("D6 buckets", "new bucket %d of %d has %s@%d in place of %v", i, buckets, ev.Stream,
						ev.Version, r)
				}
				if v := c.checkMoved(r, ev.Fate, &f, records); v != nil {
					return v
				}
			}
		}
	}
	for i, partition := range c.Model.Partitions {
		if next[i] != len(partition.Records) {
			return model.Violated("D6 buckets", "with %d buckets, partition %d has %d of its %d events", buckets, i, next[i],
				len(partition.Records))
		}
	}
	return nil
}

// checkMoved checks the fate and the tick of an event in a new log, which has some records.
func (c *revisionCheck) checkMoved(
	r *model.Record, fate event.Fate, f *placedEntry, records []deletion.Record,
) *model.Violation {
	want := event.Kept
	switch {
	case r.Trimmed.Happened():
		want = event.Trimmed
	case r.Erased.Happened():
		want = event.Erased
	}
	if isTrimmed := fateBy(records, r, f.at) == event.Trimmed; fate != want || isTrimmed != (want == event.Trimmed) {
		return model.Violated("D6 buckets", "%s has the fate %d in its new bucket, expected %d; a record trims it: %t", r,
			fate, want, isTrimmed)
	}
	erasures := slices.DeleteFunc(slices.Clone(records), func(d deletion.Record) bool { return !d.Kind.Erases() })
	if isErased := fateBy(erasures, r, f.at) != event.Kept; isErased != r.Erasure().Happened() {
		return model.Violated("D6 buckets", "a record of its new bucket erases %s: %t, expected %t", r, isErased, !isErased)
	}
	head, _ := segment.DecodeHead(f.entry.Index, f.entry.Data) // the walk has decoded it
	if r.Rank > 0 && head.Tick != r.Rank {
		return model.Violated("D6 buckets", "%s has the tick %d in its new bucket, expected %d", r, head.Tick, r.Rank)
	}
	return nil
}

// recordsIn returns the deletion records of a log.
func recordsIn(log *frameList) (records []deletion.Record) {
	for _, f := range log.frames {
		if events := f.events(); len(events) > 0 && deletion.IsRecord(&events[0]) {
			records = append(records, deletion.Decode(&events[0]))
		}
	}
	return records
}

// rulesOf returns the retention policies that some records set.
func rulesOf(records []deletion.Record) (rules []event.Rule) {
	for _, d := range records {
		if d.Kind.SetsRule() {
			rules = append(rules, d.Rule)
		}
	}
	return rules
}

// commonRules returns the retention policies that all buckets have.
func (c *revisionCheck) commonRules() []event.Rule {
	rules := c.Model.Buckets[0].RulesNow()
	for _, b := range c.Model.Buckets {
		own := b.RulesNow()
		rules = slices.DeleteFunc(rules, func(r event.Rule) bool { return !slices.Contains(own, r) })
	}
	return rules
}

// isSameSet says whether a has just the policies of b, which are all different.
func isSameSet(a, b []event.Rule) bool {
	return len(a) == len(b) && !slices.ContainsFunc(b, func(r event.Rule) bool { return !slices.Contains(a, r) })
}
