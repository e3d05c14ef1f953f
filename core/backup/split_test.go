package backup_test

import (
	"cmp"
	"slices"
	"testing"

	"sierradb/core/backup"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/progress"
	"sierradb/node/group"
)

// splittable returns a store of format 7. The progress of its group "old" was in a batch whose loss was accepted.
func splittable(t *testing.T) *history {
	h := newHistory(t, 1)
	h.record(0, deletion.Record{Kind: deletion.PurgeErased})
	h.append("a", 3)
	start := make([]event.Place, 1)
	catalog := group.EncodeCatalog([]*event.Group{
		{Name: "new", ID: 1, Created: 30, Start: start}, {Name: "old", ID: 2, Created: 10, Start: start},
	})
	must(t, h.AppendOwn(0, group.CatalogStream, catalog),
		h.AppendOwn(0, progress.Stream, (&progress.Batch{LostBefore: 20}).Encode()))
	return h
}

func TestSplit_LostProgressStaysLost(t *testing.T) {
	p, to := restore(t, backup.PlanOptions{Buckets: 2}, splittable(t).sources()...)
	if !slices.Equal(p.LostGroups, []string{"old"}) || p.LeftGroups {
		t.Errorf("lost are %q, and all: %t; %v", p.LostGroups, p.LeftGroups, p.WhyNoSplit())
	}
	for b, log := range entries(t, to) {
		var batch progress.Batch
		for _, e := range log[1:] {
			body, err := segment.DecodeBody(e.Index, e.Data)
			for ev := new(event.Event); err == nil && body.Next(ev) && ev.Stream == progress.Stream; {
				batch, err = progress.Decode(ev)
			}
			must(t, err)
		}
		if batch.LostBefore <= 10 || len(batch.Entries) != 1 || batch.Entries[0].Group != 1 {
			t.Errorf("bucket %d has the batch %+v", b, batch)
		}
	}
}

// A leader would take an old commit time at the end of an idle log for a jump of its clock.
func TestSplit_AllLogsEndAtTheLastCommitTime(t *testing.T) {
	h := splittable(t)
	h.pause()
	h.append("a", 1)
	_, to := restore(t, backup.PlanOptions{Buckets: 8}, h.sources()...)
	for b, log := range readLogs(t, to) {
		if want := readLogs(t, h.FS)[0].stored; log.stored != want {
			t.Errorf("bucket %d ends at %d, want %d", b, log.stored, want)
		}
	}
}

// Such events count as stored at the first commit time of their log, so an early one would let MAXAGE delete them.
func TestSplit_EventsWithoutACommitTimeDoNotAge(t *testing.T) {
	h := newHistory(t, 2)
	plain := h.append("a", 1).Bucket
	h.record(1-plain, deletion.Record{Kind: deletion.PurgeErased})
	_, to := restore(t, backup.PlanOptions{Buckets: 4, Now: h.Now()}, h.sources()...)
	var first int64
	for _, e := range entries(t, to)[plain][1:] {
		body, err := segment.DecodeBody(e.Index, e.Data)
		must(t, err)
		first = cmp.Or(first, body.Stored)
	}
	if first != h.Now() {
		t.Errorf("the first commit time is %d, want %d", first, h.Now())
	}
}
