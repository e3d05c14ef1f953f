package backup_test

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/base/progress"
	"sierradb/internal/base/split"
	"sierradb/internal/recovery/backup"
	"sierradb/vfs"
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

func TestSplit_WhyNot(t *testing.T) {
	h := newHistory(t, 2)
	h.append("a", 2)
	old := h.sources()
	setFormat(t, old[0].FS, segment.Format6)
	h.record(0, deletion.Record{Kind: deletion.PurgeErased})
	until := &backup.Until{Before: new(h.append("a", 1).ID)}
	lost := backUp(t, newCluster(t, []int{0}, []int{1}).Nodes[0])
	f := func(from []backup.Source, o backup.PlanOptions, want error) {
		t.Helper()
		if p, _ := restore(t, o, from...); !errors.Is(p.WhyNoSplit(), want) {
			t.Errorf("%+v: got %v, want %v", o, p.WhyNoSplit(), want)
		}
	}
	f(h.sources(), backup.PlanOptions{Buckets: 4}, nil)
	f(h.sources(), backup.PlanOptions{Buckets: 2}, backup.ErrNoMultiple)
	f(h.sources(), backup.PlanOptions{Buckets: 3}, backup.ErrNoMultiple)
	f(old, backup.PlanOptions{Buckets: 4}, nil)
	f(h.sources(), backup.PlanOptions{Buckets: 4, Until: until}, backup.ErrRevised)
	f(lost, backup.PlanOptions{Buckets: 4, AcceptLoss: true}, backup.ErrBucketLost)
}

// A split has written the trims anew at the ends of the logs, so nothing can go back before it.
func TestSplit_EndsUndoAndUntil(t *testing.T) {
	h := splittable(t)
	first := h.pause()
	h.append("a", 1)
	moment := h.pause()
	h.trim(1, "a")
	last := h.append("a", 1)
	h.trim(2, "a")
	end := h.Now()
	_, to := restore(t, backup.PlanOptions{Buckets: 2}, h.sources()...)
	for _, o := range []backup.PlanOptions{
		{Undo: &backup.Undo{Since: moment}}, {Undo: &backup.Undo{Since: end}},
		{Until: &backup.Until{Time: moment}}, {Until: &backup.Until{Time: first - 3_600_000}},
		{Until: &backup.Until{Before: &last.ID}}, {Until: &backup.Until{Time: end - 1}},
	} {
		if e := refusal[*backup.SplitError](t, o, []backup.Source{{FS: to}}); e.Time != end {
			t.Errorf("%v at %d, want %d", e, e.Time, end)
		}
	}
	refusal[*backup.TimeError](t, backup.PlanOptions{Undo: &backup.Undo{Since: h.pause()}}, []backup.Source{{FS: to}})
	p, same := restore(t, backup.PlanOptions{Until: &backup.Until{Time: end}}, backup.Source{FS: to})
	if p.Revised.Revived > 0 || !reflect.DeepEqual(entries(t, same), entries(t, to)) {
		t.Errorf("at the time of the split, the logs differ, or the report is %+v", p.Revised)
	}
}

// A group that has saved no progress, and whose start the log lacks, begins at the time of its creation. Any other
// group whose head or parked events are missing is lost, and a coordinator must not begin it anew.
func TestSplit_GroupsThatTheLogDoesNotFit(t *testing.T) {
	h := newHistory(t, 1)
	h.record(0, deletion.Record{Kind: deletion.PurgeErased})
	before := h.append("a", 2)
	created := h.pause()
	h.append("a", 1)
	nowhere := event.Place{Segment: 9, Offset: 999, CRC: 1}
	catalog := group.EncodeCatalog([]*event.Group{
		{Name: "by time", ID: 1, Created: created, Start: []event.Place{nowhere}},
		{Name: "without head", ID: 2, Start: make([]event.Place, 1)},
		{Name: "parked", ID: 3, Start: make([]event.Place, 1)},
	})
	saved := progress.Batch{Entries: []progress.Entry{
		{Group: 2, Progress: (&group.Progress{Head: nowhere}).Encode()},
		{Group: 3, Progress: (&group.Progress{Recorded: 1}).Encode()},
	}}
	must(t, h.AppendOwn(0, group.CatalogStream, catalog), h.AppendOwn(0, progress.Stream, saved.Encode()))
	p, to := restore(t, backup.PlanOptions{Buckets: 2}, h.sources()...)
	if !slices.Equal(p.LostGroups, []string{"parked", "without head"}) {
		t.Errorf("lost are %q", p.LostGroups)
	}
	log, _ := readPlaced(t, to, route.BucketOf(before.Partition, 2))
	i := slices.IndexFunc(log.own, func(ev placedEvent) bool { return ev.Stream == progress.Stream })
	batch, err := progress.Decode(&log.own[i].Event)
	must(t, err)
	share, err := group.DecodeProgress(batch.Entries[0].Progress)
	if err != nil || share.Head.Compare(log.clients[1].at) < 0 || share.Head.Compare(log.clients[2].at) >= 0 {
		t.Errorf("the group has %+v, and its first event is at %v; %v", share, log.clients[2].at, err)
	}
}

// A split keeps the policies that all old logs have. A repair still knows the new store as one that has had an undo.
func TestSplit_KeepsPoliciesAndRevision(t *testing.T) {
	h := newHistory(t, 2)
	h.record(0, deletion.Record{Kind: deletion.PurgeErased})
	rule, half := event.Rule{Prefix: "x", MaxLength: 5}, event.Rule{Prefix: "y", MaxLength: 1}
	h.keep(rule)
	h.record(1, *deletion.RuleRecord(half))
	h.append("a", 2)
	undo := &backup.Undo{Since: h.pause()}
	h.trim(1, "a")
	_, undone := restore(t, backup.PlanOptions{Undo: undo}, h.sources()...)
	p, to := restore(t, backup.PlanOptions{Buckets: 4}, backup.Source{FS: undone})
	for b, log := range readLogs(t, to) {
		if !slices.Equal(log.Rules(), []event.Rule{rule}) || !slices.Equal(p.LeftRules, []string{half.Scope()}) {
			t.Errorf("bucket %d has the policies %v, and %q are left out", b, log.Rules(), p.LeftRules)
		}
	}
	if id := identityOf(t, to); p.WhyNoSplit() != nil || !id.SameRevision(p.Identity) ||
		!split.SameStore(id.Cluster, p.Identity.Cluster) {
		t.Errorf("the identity %+v has become %+v; %v", p.Identity, id, p.WhyNoSplit())
	}
}

// Each bucket takes room in the catalog. If that fits no segment any more, or is lost, all groups are left out.
func TestSplit_Catalog(t *testing.T) {
	h := newHistory(t, 1)
	h.record(0, deletion.Record{Kind: deletion.PurgeErased})
	var groups []*event.Group
	for n := range 100 {
		groups = append(groups, &event.Group{Name: fmt.Sprint(100 + n), ID: uint32(n + 1), Start: make([]event.Place, 1)})
	}
	must(t, h.AppendOwn(0, group.CatalogStream, group.EncodeCatalog(groups)))
	f := func(buckets int, wantCatalogs, wantBatches int) {
		t.Helper()
		p, to := restore(t, backup.PlanOptions{Buckets: buckets}, h.sources()...)
		counts := make(map[string]int)
		for b := range event.BucketID(buckets) {
			log, _ := readPlaced(t, to, b)
			for _, ev := range log.own {
				counts[ev.Stream]++
			}
		}
		if p.LeftGroups != (wantCatalogs == 0) || counts[group.CatalogStream] != wantCatalogs ||
			counts[progress.Stream] != wantBatches {
			t.Errorf("%d buckets have %v, and the groups are left out: %t", buckets, counts, p.LeftGroups)
		}
	}
	f(2, 1, 2)
	f(8, 0, 0)
	h.record(0, deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{{
		Partition: 8, Stream: event.StreamKey{Key: route.HomeOf(group.CatalogStream), ID: group.CatalogStream}, Version: 1,
	}}})
	h.compact()
	f(2, 0, 0)
}

// An archive downloads ahead of one reader, so more would download pieces again.
func TestSplit_WorksInParallel(t *testing.T) {
	h := splittable(t)
	for i, from := range slices.Concat(h.sources(), h.archived()) {
		var limits []int
		restore(t, backup.PlanOptions{Buckets: 2, RunJobs: func(_, limit int, job func(int) error) error {
			limits = append(limits, limit)
			return job(0)
		}}, from)
		if isArchive := i == 1; (limits[0] == 1) != isArchive || limits[1] < 2 {
			t.Errorf("%s has %d readers and %d writers", from.Name, limits[0], limits[1])
		}
	}
}

func TestSplit_VerifiesWhatItHasPutAside(t *testing.T) {
	h, disk := newHistory(t, 1), newDisk()
	h.record(0, deletion.Record{Kind: deletion.PurgeErased})
	p, err := backup.NewPlan(h.sources(), backup.PlanOptions{Buckets: 2})
	must(t, err)
	_, _, err = p.Restore(vfs.Inject(disk, beforeChanges(func(op vfs.Op) {
		if op.Kind == vfs.OpSync && op.Name == core.BucketDir(0)+vfs.TempSuffix {
			must(t, disk.FlipBit(op.Name, 1, 1))
		}
	})), actor.NewRand(1), nil)
	if !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("the error is %v", err)
	}
}
