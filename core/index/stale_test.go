package index

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

func isAlwaysDue(Debt) bool { return true }

// erase erases the event with an index, and returns the mark of the record.
func (x *aged) erase(i int) deletion.Mark {
	ev := &x.events[i]
	erased := deletion.Numbered{Partition: ev.Partition, Sequence: ev.Sequence}
	x.delete(deletion.Record{Kind: deletion.Erase, Event: erased})
	return deletion.MarkOf(x.learned)
}

// restart returns the index that a start would find after a power cut. If record is 0, the log lacks all deletions.
func (x *aged) restart(d *failingDisk, record deletion.Mark) *aged {
	started, o := *x, d.afterPowerCut(x.o)
	started.Index, _ = Open(o, healthy(o.FS.List("b")), math.MaxUint64)
	started.Verify(func(at event.Place) bool { return deletion.MarkOf(at) == record })
	if record != 0 {
		started.Owe(1, Debt{First: record}, record)
	}
	return &started
}

// The power fails after each step of the jobs that follow a deletion. The start owes the deletion while a file has
// terms of the event, and no longer. If the log lacks the deletion, as in a backup, searches still find the event.
func TestOpen_AfterEachStepOfADeletion(t *testing.T) {
	for _, format := range []int{2, sorted.Format} {
		for _, erased := range []int{2, 2*faultEvents - 1} {
			for jobs := range 4 {
				t.Run(fmt.Sprintf("format %d, event %d, after %d jobs", format, erased, jobs), func(t *testing.T) {
					x, d := onFailingDisk(t, format)
					x.fill(2)
					for range jobs {
						if j := x.nextJob(); j != nil { // files of format 2 are not merged
							x.finish(j)
						}
					}
					x.nextJob()
					x.erase(erased)
					x.cutAfterEachStep(d, erased)
				})
			}
		}
	}
}

// A merged file is only as clean as the stalest of its inputs, although another one knows the deletion.
func TestOpen_AfterAMergeOfAStaleAndAPurgedFile(t *testing.T) {
	x, d := onFailingDisk(t, sorted.Format)
	x.fill(2)
	x.finish(x.NextFlush())
	x.finish(x.NextFlush())
	x.eraseSecret()
	x.finish(x.start(x.newPurgeJob(1, true)))
	x.NextMerge()
	x.cutAfterEachStep(d, 0)
}

// cutAfterEachStep does the job that is under way and all that follow. The last deletion has erased an event.
func (x *aged) cutAfterEachStep(d *failingDisk, erased int) {
	record, ev := deletion.MarkOf(x.learned), &x.events[erased]
	isFound := func(x *aged) bool {
		named := &event.Filter{Names: []string{ev.Name}}
		found, _, err := x.Candidates(nil, ev.Partition, named, uint64(ev.Sequence), 1, new(1000))
		x.must(err)
		return slices.Contains(found, uint64(ev.Sequence))
	}
	for len(x.jobs) > 0 || x.anyJob() != nil {
		if j := x.jobs[0]; healthy(j.Step(30)) {
			x.must(x.Done(j))
		}
		if started := x.restart(d, record); isFound(started) && !started.NeedsRebuild(isAlwaysDue, false) {
			x.t.Fatal("a start does not owe the deletion")
		}
		if backup := x.restart(d, 0); backup.Written() > uint64(erased) && !isFound(backup) {
			x.t.Fatal("a search in a backup misses the event")
		}
	}
	x.Owe(1, Debt{First: record}, record)
	if x.NeedsRebuild(isAlwaysDue, false) || x.restart(d, record).NeedsRebuild(isAlwaysDue, false) {
		x.t.Fatal("the deletion is owed a second time")
	}
}

// Terms files with one name and one edition are equal, whichever pass of whichever purge has written them.
func TestEditions_OfPurges(t *testing.T) {
	contents := map[uint32][]byte{}
	for _, hasRoom := range []bool{false, true} {
		x, d := onFailingDisk(t, sorted.Format)
		x.fill(4)
		x.catchUp()
		through := deletion.MarkOf(placeOf(len(x.events)))
		x.delete(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "b-", Through: through}})
		name := termsName(fileName(1, 4*faultEvents))
		j := x.NextRebuild(isAlwaysDue, hasRoom, nil)
		for done := false; !done; {
			done = healthy(j.Step(math.MaxInt))
			edition, content := healthy(Edition(x.o, name)), healthy(d.mem.ReadFile("b/"+name))
			if other, ok := contents[edition]; ok && !bytes.Equal(content, other) {
				t.Fatalf("two files have the edition %d", edition)
			}
			contents[edition] = content
		}
		hasGone := false
		healthy(ReadFile(x.o, name, func(r *Record) error {
			hasGone = hasGone || r.GoneFrom.ID != ""
			return nil
		}))
		if hasGone != hasRoom {
			t.Errorf("the disk has room: %t; the file notes streams without events: %t", hasRoom, hasGone)
		}
	}
}

// One file is purged at a time, and one whose purge fails does not hold up the others.
func TestNextRebuild_FilesTakeTurns(t *testing.T) {
	x := inThreeFiles(t)
	x.eraseSecret()
	tried := map[string]bool{}
	for range x.files {
		j := x.NextRebuild(isAlwaysDue, false, nil)
		if x.NextRebuild(isAlwaysDue, false, nil) != nil || x.Remakes() {
			t.Fatal("a second job is under way")
		}
		tried[j.name] = true
		x.must(x.Done(j))
	}
	if len(tried) != len(x.files) {
		t.Errorf("only %v are tried", tried)
	}
	for range x.Debts() {
		break // and is not called again
	}
}

// The directory may be long, so a purge lists it only if a job may have left something there.
func TestPurge_ListsTheDirectoryOnlyAfterAFailure(t *testing.T) {
	for failure, cause := range map[string]func(x *aged){
		"":      func(x *aged) { x.finish(x.beginRemake(0)) },
		"a job": func(x *aged) { x.must(x.Done(x.start(x.newPurgeJob(0, true)))) },
		"a removal": func(x *aged) {
			x.must(vfs.WriteFile(x.o.FS, "b/"+fileName(1, 1)+vfs.TempSuffix, nil))
			fs := x.o.FS
			x.o.FS = keepsUnfinished{fs}
			_, _ = x.attempt(x.beginRemake(0))
			x.o.FS = fs
		},
	} {
		x := newAged(t, faultEvents, true)
		d := x.watch()
		x.fill(2)
		x.catchUp()
		cause(x)
		x.eraseSecret()
		d.ops = nil
		x.catchUp()
		if lists := d.take(vfs.OpList); (lists > 0) != (failure != "") {
			t.Errorf("after a failure of %q, the directory is listed %d times", failure, lists)
		}
	}
}

func TestNeedTerms_OnlyOfTheFilesThatWereSearched(t *testing.T) {
	x := inThreeFiles(t)
	x.files[1].doubted = true
	if begin := x.files[0].next[0]; x.NeedTerms(0, 0, begin) || !x.NeedTerms(0, 0, begin+1) {
		t.Error("a search does not wait from exactly the first event of the doubted file on")
	}
}

// The pace of purges and rebuilds rests on the estimate of their work, and on steps that do as much as they are told.
func TestStaleBytes_IsAboutTheWork(t *testing.T) {
	const events, records = 1024, 128
	for _, format := range []int{2, sorted.Format} {
		for _, streams := range []int{1, events} {
			x := newAged(t, events/2, false)
			x.format = format
			x.shape.window = events/4 + 1
			for i := range events {
				x.add(0, fmt.Sprint("s", i%streams), fmt.Sprint("N", i%500))
			}
			x.catchUp()
			x.eraseSecret()
			estimate, work := x.StaleBytes(placeOf(events).Offset), int64(0)
			for j := x.anyJob(); j != nil; j = x.anyJob() {
				for done := false; !done; work += records * RecordBytes {
					done = healthy(j.Step(records))
				}
				x.must(x.Done(j))
			}
			if 4*estimate < 3*work || 4*estimate > 5*work || x.StaleBytes(1<<30) != 0 {
				t.Errorf("format %d, %d streams: work of %d bytes is estimated as %d", format, streams, work, estimate)
			}
		}
	}
}

// A table is purged in one pass and its file in several, whichever terms come before and behind the deleted events.
func TestPurge_WithAnyOrderOfTerms(t *testing.T) {
	for _, format := range []int{2, sorted.Format} {
		for salt := range uint64(8) {
			x, _ := onFailingDisk(t, format)
			x.o.TableEvents, x.o.Salt, x.o.Names = 4*faultEvents, salt, nil
			x.Index = New(x.o)
			x.fill(4)
			x.erase(0)
			x.erase(2 * int(x.shape.window)) // the first event of the second window
			x.erase(len(x.events) - 1)
			x.finish(x.NextFlush())
			x.checkSettled()
			x.erase(1)
			x.catchUp()
			first := deletion.First{Stream: event.StreamKey{ID: "a-2"}, Version: 3}
			x.delete(deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{first}})
			x.catchUp()
			x.checkSettled()
		}
	}
}

// A purge that can't read what is deleted must not count as done.
func TestPurge_UnreadableDeletions(t *testing.T) {
	firsts := []deletion.First{{Stream: event.StreamKey{ID: "a-0"}, Version: 1}}
	for _, record := range []deletion.Record{{Kind: deletion.Erase}, {Kind: deletion.Trim, Firsts: firsts}} {
		for n := 1; ; n++ {
			x, _ := onFailingDisk(t, sorted.Format)
			x.fill(1)
			x.catchUp()
			x.delete(record)
			_, d := onFailingDisk(t, sorted.Format)
			set := deletion.NewSet(x.state.Snapshot())
			set.Seal()
			m := set.NewMerge(deletion.MergeOptions{FS: d, Dir: "b", Number: 1, Last: x.learned})
			for !healthy(m.Step(1 << 20)) {
			}
			set.Use(m)
			x.o.Deletions = set.Snapshot
			d.failsIn, d.staysDown = n, true
			if err, _ := x.attempt(x.anyJob()); err == nil {
				wantNoSecret(t, x.o)
				break
			}
			if !x.NeedsRebuild(isAlwaysDue, false) {
				t.Fatalf("after %v, no debt is left", d.failed)
			}
		}
	}
}

// A purge takes a pass for each window of its file, and no more memory than it says.
func TestPurge_InWindows(t *testing.T) {
	const window, events = 128, 3*128 + 1
	x := newAged(t, events, false)
	x.shape.window = window
	for i := range 2 * events {
		x.add(event.PartitionID(i%2), fmt.Sprint("a-", i%10), string(rune('A'+i%3)), "t1")
	}
	x.catchUp()
	for i := range x.events {
		if i%7 < 4 {
			x.erase(i)
		}
	}
	for range x.files {
		idle := x.Bytes()
		j, passes := x.anyJob(), map[uint64]bool{}
		for !healthy(j.Step(1)) {
			passes[j.purge.from] = true
			if held, counted := 8*int64(cap(j.purge.deleted)), x.Bytes()-idle; held > counted || counted != window/8 {
				t.Fatalf("the bitmap takes %d bytes, and counts as %d", held, counted)
			}
		}
		x.must(x.Done(j))
		if len(passes) != 4 {
			t.Errorf("%d events take the passes %v", events, passes)
		}
	}
	x.checkSettled()
}

// Lists leave out the bucket's own streams, so those don't end a row of streams without events.
func TestPurge_PassesOverOwnStreams(t *testing.T) {
	x := newSegmented(t, sorted.Format, 6)
	x.catchUp()
	at := locationOf(6).mark()
	x.state.Apply(&deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "s", Through: at}})
	x.finish(x.start(x.newPurgeJob(0, true)))
	var rows []string
	healthy(ReadFile(x.o, termsName(fileName(1, 6)), func(r *Record) error {
		if r.GoneFrom.ID != "" {
			rows = append(rows, r.GoneFrom.ID, r.Stream.ID)
		}
		return nil
	}))
	if !slices.Equal(rows, []string{"s01", "s06"}) {
		t.Errorf("the rows are %v", rows)
	}
}
