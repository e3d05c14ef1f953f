package bucket_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/internal/base/reserve"
	"sierradb/internal/testkit/slowtest"
	"sierradb/sim/mutants"
	"sierradb/vfs"
)

// addSegments appends n events to a stream, of which each fills a segment.
func (f *deletingLog) addSegments(id string, n int) {
	txn := event.Transaction{Key: keyOf(id).Key, Partition: 1,
		Events: []event.NewEvent{{Stream: id, Name: "n", Payload: make([]byte, 3000)}}}
	for range n {
		f.commit(txn, segment.CommitTime{})
	}
}

// reopenWith opens the bucket again with other options, on a file system that has the files of f.fs.
func (f *deletingLog) reopenWith(fs vfs.FS, o bucket.Options) {
	must(f.t, f.Close())
	var err error
	f.Bucket, err = bucket.Open(fs, dir, o)
	must(f.t, err)
}

// tick asks what a replica asks in each tick, and expects no work.
func (f *deletingLog) tick() {
	f.t.Helper()
	c := f.Compactor()
	if c.Overdue(1000, week) || f.NeedsSeal(1000, week) || c.Next(1000, week) != nil || c.NextPacking() != nil {
		f.t.Fatal("there is work")
	}
	if _, why := f.Compacted(); !strings.HasPrefix(why, "segments to compact") || f.Bytes() == 0 || f.StoredBytes() == 0 {
		f.t.Fatalf("%d bytes, %d on the disk, left: %q", f.Bytes(), f.StoredBytes(), why)
	}
}

// segmentCalls counts the opens and reads of segments.
type segmentCalls struct {
	vfs.FS
	n int
}

type countedSegment struct {
	vfs.File
	calls *segmentCalls
}

func (c *segmentCalls) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := c.FS.Open(name, flag)
	if err != nil || !strings.HasSuffix(name, ".seg") {
		return f, err
	}
	c.n++
	return &countedSegment{f, c}, nil
}

func (f *countedSegment) ReadAt(p []byte, off int64) (int, error) {
	f.calls.n++
	return f.File.ReadAt(p, off)
}

// Each old segment has a debt that is not due. Appends and ticks must not even look at those segments.
func TestTally_WorkDoesNotGrowWithSegments(t *testing.T) {
	for _, segments := range []int{200, slowtest.Size(20_000, 1_000)} {
		f := newDeletingLog(t)
		f.addSegments("c", segments)
		f.record(trim("c", event.Version(segments)), deletion.Record{Kind: deletion.Applied})
		o, calls := options, &segmentCalls{FS: f.fs}
		o.PlainSegments, o.Reserve, o.TableEvents = 1, reserve.New(f.fs), 1<<17
		f.reopenWith(f.fs, o)
		must(t, f.Finish())
		must(t, f.fs.Remove(dir+"/"+bucket.InventoryName)) // so that the start opens all segments
		f.reopenWith(calls, o)
		if calls.n > 5*segments {
			t.Errorf("a start with %d segments opens and reads them %d times", segments, calls.n)
		}
		f.Compactor().AwaitArchive(1)
		f.packAll()
		f.wantCompacted(1000, 0)
		f.addSegments("d", 1)
		f.tick()

		show := f.HideSegments(segments - 40)
		calls.n = 0
		f.commit(event.Transaction{Key: keyOf("e").Key, Events: []event.NewEvent{{Stream: "e", Name: "n"}}},
			segment.CommitTime{})
		f.tick()
		if calls.n > 0 {
			t.Errorf("an append and a tick with %d segments open and read them %d times", segments, calls.n)
		}
		f.addSegments("d", 2)
		f.packAll()
		f.tick()
		show()
		if broken := f.Broken(); broken != "" {
			t.Error(broken)
		}
	}
}

// Behind its searches, a record gives a debt to all segments that a stream spans, and to no others.
func TestTrim_StreamsThatSpanManySegments(t *testing.T) {
	const gap = 5
	segments := slowtest.Size(20_000, 1_000)
	f := newDeletingLog(t)
	f.addSegments("searched", 65)
	f.addSegments("kept", gap)
	f.addSegments("long", 1)
	f.addSegments("kept", segments)
	f.addSegments("inner", 3)
	f.addSegments("long", 1)
	f.addSegments("kept", gap)
	f.addSegments("dense", 4)
	f.addSegments("kept", gap)
	f.record(deletion.Record{Kind: deletion.Trim, Firsts: slices.Concat(trim("searched", 65).Firsts,
		trim("dense", 4).Firsts, slices.Repeat(trim("long", 2).Firsts, 125), trim("inner", 3).Firsts)})
	f.wantCompacted(1000, 65+3+4) // all their events are dead
	if _, why := f.Compacted(); why != fmt.Sprint("segments to compact: ", 1+segments+1) {
		t.Errorf("with %d segments in the span, %q are left", segments, why)
	}
}

// Index files that are not merged yet make each search long.
func TestTrim_SearchesEndAfterManyReads(t *testing.T) {
	const segments = 60
	f := newDeletingLog(t)
	o := options
	o.TableEvents = 2
	f.reopenWith(f.fs, o)
	for range segments {
		f.addSegments("long", 1)
		for j := f.NextIndexJob(false); j != nil; j = f.NextIndexJob(false) {
			must(t, errors.Join(j.Run(job.Unpaced()), f.IndexJobDone(j)))
		}
	}
	f.record(trim("long", segments))
	if reads := f.AppliedReads(); reads < 1024 || reads > 1500 {
		t.Errorf("the trim has taken %d reads, want a little more than 1024", reads)
	}
	f.wantCompacted(1000, segments-1) // the last one is still being written
}

func TestCompaction_BeginsInTimeForTheBacklog(t *testing.T) {
	const day = week / 7
	f := newDeletingLog(t)
	o := options
	o.Backlog = new(deletion.Backlog)
	o.Backlog.SetRate(1000)
	o.Backlog.Add(2 * day) // other buckets need two days
	f.reopenWith(f.fs, o)
	f.record(trim("a", 3))
	f.wantCompacted(2*day, 0)
	if own := o.Backlog.Millis() - 2*day; own < 3000 || own > segment.SizeMin+200 {
		t.Errorf("a debt of one segment takes %d ms", own)
	}
	f.Compactor().AwaitArchive(1)
	f.wantCompacted(3*day, 0)
	f.Compactor().AwaitArchive(0)
	f.wantCompacted(3*day, 1)
	if o.Backlog.Millis() != 2*day {
		t.Errorf("%d ms are left, want %d", o.Backlog.Millis(), 2*day)
	}
}

// backlogWithIndex returns how many bytes a debt of one segment counts if an index file covers that segment.
func backlogWithIndex(t *testing.T) int64 {
	f := newDeletingLog(t)
	o := options
	o.TableEvents, o.Backlog = 1000, new(deletion.Backlog)
	o.Backlog.SetRate(1000)
	f.reopenWith(f.fs, o)
	must(t, f.Finish())
	f.record(trim("a", 3))
	f.wantCompacted(1000, 0)
	bytes := o.Backlog.Millis()
	f.reopen()
	if millis := o.Backlog.Millis(); millis != 0 {
		t.Errorf("a closed bucket takes %d ms", millis)
	}
	first, err := f.fs.ReadFile(firstFile)
	must(t, err)
	return bytes - int64(len(first))
}

func TestCompaction_BacklogHasTheIndex(t *testing.T) {
	if bytes := backlogWithIndex(t); bytes <= 0 {
		t.Errorf("beside its segment, an index file counts %d bytes", bytes)
	}
}

func TestCompaction_BacklogMutant(t *testing.T) {
	mutants.Plant(t, "backlog-without-index")
	if backlogWithIndex(t) > 0 {
		t.Error("it was not noticed")
	}
}

func TestScrub_CountsStoredBytes(t *testing.T) {
	f := newDeletingLog(t)
	f.addSegments("c", 20)
	f.reopenPacking(1)
	f.packAll()
	var sum int64
	next := f.Scrub(0)
	for j := next(); j != nil; j = next() {
		done, err := j.Step(1 << 20)
		if !done || err != nil {
			t.Fatalf("done: %t, %v", done, err)
		}
		sum += j.Counted()
	}
	if stored := f.StoredBytes(); sum > stored || sum < stored/2 || stored > f.Bytes()/2 {
		t.Errorf("the scrub counts %d bytes of %d, of which %d are stored", sum, f.Bytes(), stored)
	}
}
