package bucket_test

import (
	"bytes"
	"errors"
	"path"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

func TestCompaction_WhenItIsDue(t *testing.T) {
	f := newDeletingLog(t)
	f.record(trim("a", 3))
	f.wantCompacted(week/2, 0)
	f.wantGone(3, false)
	f.reopen()
	f.wantGone(3, false)
	f.wantCompacted(week, 1)
	f.wantGone(3, true)
	f.reopen()
	f.wantGone(3, true)

	f.record(trim("a", eachStream), hurry)
	if _, err := f.work(1000); err != nil || !f.NeedsSeal(1000, week) || !f.inFiles("a", eachStream-1) {
		t.Fatalf("the last segment needs no seal: %v", err)
	}
	f.record(seal)
	f.wantCompacted(1000, 1)
	f.wantGone(eachStream, true)
}

// removalHooks sum up what compactions report.
type removalHooks struct {
	actor.NoHooks
	events uint64
}

func (h *removalHooks) Observe(observed any) {
	if c, ok := observed.(*fact.Compacted); ok {
		h.events += c.Events
	}
}

func TestCompaction_ReportsEachEventOnce(t *testing.T) {
	f, hooks := newDeletingLog(t), new(removalHooks)
	must(t, f.Close())
	o := options
	o.Hooks = hooks
	var err error
	f.Bucket, err = bucket.Open(f.fs, dir, o)
	must(t, err)
	for _, first := range []event.Version{3, 5} {
		f.record(trim("a", first))
		f.wantCompacted(week, 1)
		if hooks.events != uint64(first) {
			t.Errorf("%d events are reported, want %d", hooks.events, first)
		}
	}
}

func TestCompaction_ForSpace(t *testing.T) {
	f := newDeletingLog(t)
	f.record(trim("a", 14), trim("b", 3))
	f.wantCompacted(1000, 1) // more than half of the first segment is dead, less of the second

	f = newDeletingLog(t)
	through := deletion.MarkOf(f.PositionOf(f.LastIndex()).Place(0))
	f.record(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "a", Through: through}})
	f.wantCompacted(1000, int(through.Segment())-1)
	for stream, want := range map[string]event.Version{"a": eachStream, "b": 0} {
		if first, err := f.FirstVersion(1, keyOf(stream), eachStream); first != want || err != nil {
			t.Errorf("stream %s begins with %d, %v", stream, first, err)
		}
	}
	for _, want := range []event.Sequence{0, 5, 9} {
		if want > 0 {
			through = deletion.MarkOf(f.PositionOf(uint64(want)).Place(0))
			f.record(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Through: through}})
		}
		if first, err := f.FirstSequence(1, nil); first != want || err != nil {
			t.Errorf("the partition begins with %d, want %d", first, want)
		}
	}
}

// An expiry concerns every segment, but those without an event of its prefix stay as they are, also after a start.
func TestCompaction_KeepsSegmentsThatLoseNothing(t *testing.T) {
	f := newDeletingLog(t)
	before, err := f.fs.ReadFile(firstFile)
	must(t, err)
	before = bytes.Clone(before)
	through := deletion.MarkOf(f.End())
	f.record(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "c", Through: through}},
		deletion.Record{Kind: deletion.Seal})
	f.record(deletion.Record{Kind: deletion.Applied})
	for range 2 {
		_, err := f.work(1000 + week)
		after, _ := f.fs.ReadFile(firstFile)
		if compacted, why := f.Compacted(); err != nil || compacted < through || why != "" || !bytes.Equal(before, after) {
			t.Fatalf("%v; left: %q; the first segment is the same: %t", err, why, bytes.Equal(before, after))
		}
		f.reopen()
	}
	f.record(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "a", Through: through}})
	if _, err := f.work(1000 + week); err != nil || f.inFiles("a", 0) || !f.inFiles("b", 0) {
		t.Errorf("an expiry of events that are there: %v", err)
	}
}

// A record that has taken its searches still finds every segment.
func TestCompaction_ManyStreamsAtOnce(t *testing.T) {
	f := newDeletingLog(t)
	record := trim("a", eachStream)
	record.Firsts = slices.Concat(slices.Repeat(trim("a", eachStream/2).Firsts, 70), record.Firsts)
	f.record(record)
	if reads := f.AppliedReads(); reads < len(record.Firsts) {
		t.Errorf("a record with %d streams counts as %d reads", len(record.Firsts), reads)
	}
	f.record(hurry, seal)
	if reads := f.AppliedReads(); reads > 0 {
		t.Errorf("a seal counts as %d reads", reads)
	}
	if _, err := f.work(1000); err != nil || f.inFiles("a", eachStream*3/4) || f.inFiles("a", eachStream-1) {
		t.Errorf("content is left: %v", err)
	}
	f.wantGone(eachStream, true)
}

func TestCompaction_FewEventsOfLongTransactions(t *testing.T) {
	f := newDeletingLog(t)
	long := event.Transaction{Key: keyOf("c").Key, Partition: 2,
		Events: slices.Repeat([]event.NewEvent{{Stream: "c", Name: "n"}}, 100)}
	for range 10 {
		f.commit(long, segment.CommitTime{})
	}
	f.record(deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{{Partition: 2, Stream: keyOf("c"),
		Version: 103}}})
	before, err := f.work(1000)
	must(t, err)
	f.record(deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{{Partition: 2, Stream: keyOf("c"),
		Version: 106}}})
	f.wantCompacted(1000, 0)
	if before != 1 {
		t.Errorf("%d segments were swept for one transaction", before)
	}
}

// A replica that has not compacted sends what a packed segment has lost.
func TestCompaction_AgainAfterRepairing(t *testing.T) {
	f := newDeletingLog(t)
	f.record(trim("a", 3), hurry)
	f.wantCompacted(1000, 1)
	must(t, f.fs.Corrupt(firstFile, 300, []byte("rotten")))
	for range len(f.log) {
		entry, err := f.FindRepairRange(&event.CorruptionError{File: firstFile})
		must(t, err)
		if entry == 0 {
			break
		}
		must(t, f.repair(f.log[entry-1:]))
	}
	f.wantGone(3, false)
	f.wantCompacted(1000, 1)
	f.wantGone(3, true)
}

// A disk may misread a block for a while. A whole packed segment must not give way to a corrupt plain one.
func TestCompaction_MisreadBlockIsNotKept(t *testing.T) {
	f := newDeletingLog(t)
	f.record(trim("a", 3), hurry)
	f.wantCompacted(1000, 1)
	whole, err := f.fs.ReadFile(firstFile)
	must(t, errors.Join(err, f.fs.Corrupt(firstFile, 300, []byte("rotten"))))
	entry, err := f.FindRepairRange(&event.CorruptionError{File: firstFile, Offset: f.PositionOf(5).Offset})
	must(t, err)
	if entry != 1 || !f.IsRepairRangePacked() {
		t.Fatalf("the wound is at entry %d; packed: %t", entry, f.IsRepairRangePacked())
	}
	must(t, f.fs.Corrupt(firstFile, 300, whole[300:306]))
	if now, err := f.fs.ReadFile(firstFile); err != nil || !bytes.Equal(now, whole) {
		t.Errorf("the segment was replaced before another node has sent anything: %v", err)
	}
	must(t, f.fs.Corrupt(firstFile, 300, []byte("rotten")))
	must(t, f.repair(f.log))
	if f.IsRepairRangePacked() {
		t.Error("a wound is left")
	}
	f.reopen()
	f.wantGone(3, false)
}

// A loss that was accepted must not keep the space of all other segments for ever.
func TestCompaction_AroundACorruptRange(t *testing.T) {
	f := newDeletingLog(t)
	f.record(trim("a", eachStream), hurry, seal)
	const lost = 2*eachStream - 4
	at := f.PositionOf(lost)
	must(t, f.fs.Corrupt(at.Segment.Name(), at.Offset+40, []byte("rotten")))
	f.reopen()
	f.wantCompacted(1000, 0)
	accepted := segment.EncodeAccepted(segment.Seed(salt, options.Bucket, 0), segment.Accepted{{First: lost, Last: lost}})
	must(t, vfs.WriteFile(f.fs, dir+"/"+bucket.AcceptedName, accepted))
	f.reopen()
	f.wantCompacted(1000, int(at.Segment.Number())-1)
	f.reopen()
	through, why := f.Compacted()
	if f.inFiles("a", 0) || !f.inFiles("b", 0) || through > 0 || !strings.Contains(why, at.Segment.Name()) ||
		f.Applied() != uint64(len(f.log)) {
		t.Errorf("swept through %x, %q; %d entries", through, why, f.Applied())
	}
}

// unreadable makes the reads of index files fail while it is true.
type unreadable bool

func (u *unreadable) Before(op vfs.Op) (v vfs.Verdict) {
	if bool(*u) && op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".idx") {
		v.Err = vfs.ErrIO
	}
	return v
}

func (*unreadable) After(vfs.Op) {}

// A read of the index that fails must not make expired versions look kept.
func TestFirstVersion_FailedRead(t *testing.T) {
	f, failing := newDeletingLog(t), unreadable(false)
	through := deletion.MarkOf(f.PositionOf(19).Place(0))
	f.record(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Through: through}})
	o := options
	o.TableEvents = 8
	for range 2 { // the first start writes the index files, and the second has read none of their blocks
		must(t, errors.Join(f.Finish(), f.Close()))
		var err error
		f.Bucket, err = bucket.Open(vfs.Inject(f.fs, &failing), dir, o)
		must(t, err)
	}
	failing = true
	if first, err := f.FirstVersion(1, keyOf("a"), eachStream); !errors.Is(err, sorted.ErrRebuildable) {
		t.Errorf("the stream begins at %d, %v", first, err)
	}
	if first, err := f.FirstSequence(1, nil); !errors.Is(err, sorted.ErrRebuildable) {
		t.Errorf("the partition begins at %d, %v", first, err)
	}
	failing = false
	if first, err := f.FirstVersion(1, keyOf("a"), eachStream); first != 10 || err != nil {
		t.Errorf("afterwards it begins at %d, %v", first, err)
	}
}

// Corruption of an expired event must not bring back the versions between it and the first one that is kept.
func TestFirstVersion_BehindACorruptRange(t *testing.T) {
	const kept = 30
	for lost := range uint64(kept - 1) {
		f := newDeletingLog(t)
		through := deletion.MarkOf(f.PositionOf(2*kept - 1).Place(0))
		f.record(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "a", Through: through}})
		at := f.PositionOf(2*lost + 1)
		must(t, f.fs.Corrupt(at.Segment.Name(), at.Offset+40, []byte("rotten")))
		f.reopen()
		if first, err := f.FirstVersion(1, keyOf("a"), eachStream); first != kept || err != nil {
			t.Errorf("version %d is lost: the stream begins at %d, expected %d: %v", lost, first, kept, err)
		}
	}
}

// garbler spoils what is written to the copy of a segment.
type garbler struct{ vfs.FS }

type garbled struct{ vfs.File }

func (g garbler) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := g.FS.Open(name, flag)
	if err == nil && strings.Contains(name, ".swept") {
		f = garbled{f}
	}
	return f, err
}

func (g garbled) WriteAt(p []byte, off int64) (int, error) {
	p = bytes.Clone(p)
	if len(p) > 300 {
		p[300]++
	}
	return g.File.WriteAt(p, off)
}

func TestCompaction_KeepsTheOriginalOfABadCopy(t *testing.T) {
	f := newDeletingLog(t)
	f.record(trim("a", 3), hurry)
	must(t, f.Close())
	f.Bucket = open(t, garbler{f.fs})
	n, err := f.work(1000)
	if _, why := f.Compacted(); n > 0 || err == nil || errors.Is(err, event.ErrCorrupt) ||
		!strings.Contains(why, "failed") {
		t.Fatalf("%d segments were swept, %q: %v", n, why, err)
	}
	f.wantGone(3, false)
}

func TestCompaction_NamesWhatRepairsHaveKept(t *testing.T) {
	f := newDeletingLog(t)
	kept := bucket.ReplacedDir + "/1/" + firstFile
	must(t, errors.Join(f.fs.MkdirAll(bucket.ReplacedDir+"/1/"+dir), vfs.WriteFile(f.fs, kept, nil)))
	f.record(trim("a", 3), hurry)
	f.wantCompacted(1000, 1)
	if through, why := f.Compacted(); through != 0 || !strings.Contains(why, kept) {
		t.Errorf("swept through %x, %q", through, why)
	}
	must(t, f.fs.Remove(kept))
	f.wantCompacted(1000, 0)
	f.wantGone(3, true)
}

// A misfiled segment may have the events of any bucket, so it counts in one that has no deletions, too.
func TestCompaction_NamesMisfiledWithoutDeletions(t *testing.T) {
	other, _ := separateWrites(t, []int{0}, nil)
	data, err := other.ReadFile(seg1)
	must(t, err)
	fs, o := vfs.NewMem(vfs.MemOptions{}), ofThree()
	o.Bucket, o.Existing = o.Bucket+1, false
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	must(t, errors.Join(b.SaveState(segment.State{Term: 2}.WithLoss(), true), vfs.WriteFile(fs, seg1, data)))
	for start := range 2 { // the first one sets it aside
		must(t, b.Close())
		b, err = bucket.Open(fs, dir, o)
		must(t, err)
		if _, why := b.Compacted(); !strings.Contains(why, seg1+".misfiled") {
			t.Errorf("start %d: what is left is %q", start, why)
		}
	}
	must(t, fs.Remove(seg1+".misfiled"))
	search := b.Compactor().Next(0, 0)
	_, err = search.Step(0)
	if _, why := b.Compacted(); why == "" {
		t.Error("the removal counts before the bucket has heard that it is durable")
	}
	_, err = b.Compactor().End(search, err)
	if _, why := b.Compacted(); why != "" || err != nil {
		t.Errorf("the file is removed, and what is left is %q", why)
	}
}

func TestLeftovers_StayRemovedAfterPowerCut(t *testing.T) {
	const top = bucket.ReplacedDir
	for _, kept := range []string{top + "/1/" + firstFile, firstFile + ".misfiled"} {
		for last := kept; last != "." && last != dir; last = path.Dir(last) { // rm -r last
			fs := vfs.NewMem(vfs.MemOptions{})
			must(t, errors.Join(fs.MkdirAll(dir), fs.MkdirAll(path.Dir(kept)), vfs.WriteFile(fs, kept, nil)))
			for name := kept; name != "."; name = path.Dir(name) {
				must(t, fs.SyncDir(path.Dir(name)))
			}
			for name := kept; name != path.Dir(last); name = path.Dir(name) {
				must(t, fs.Remove(name))
			}
			if why := bucket.Leftovers(unsyncable{fs}, dir); !strings.Contains(why, "can't be synced") {
				t.Errorf("without %s, and without a sync: %q", last, why)
			}
			if why := bucket.Leftovers(fs, dir); why != "" {
				t.Errorf("without %s: %q", last, why)
			}
			fs.PowerCut(actor.NewRand(0), vfs.CutLosesAll)
			if slices.Contains(fs.Names(), kept) {
				t.Errorf("%s was removed, and a power cut brings %s back", last, kept)
			}
		}
	}
}

// unsyncable can't sync directories.
type unsyncable struct{ vfs.FS }

func (unsyncable) SyncDir(string) error { return vfs.ErrIO }

// The file spares a start the records, and it counts only with the log and the segments that it was made for.
func TestDeletions_File(t *testing.T) {
	const name = dir + "/" + bucket.DeletionsName
	f := newDeletingLog(t)
	plain, err := f.fs.ReadFile(firstFile)
	must(t, err)
	f.record(trim("a", 3), hurry)
	f.wantCompacted(1000, 1)
	many := trim("a", 3)
	many.Firsts = slices.Repeat(many.Firsts, 150)
	f.record(slices.Repeat([]deletion.Record{many}, 30)...)
	f.wantCompacted(1000, 0)
	saved, err := f.fs.ReadFile(name)
	must(t, err)
	f.reopen()
	f.wantGone(3, true)

	must(t, vfs.WriteFile(f.fs, firstFile, plain))
	f.reopen()
	f.wantGone(3, false)
	must(t, f.fs.Corrupt(name, int64(len(saved)-8), []byte{0x7f}))
	f.reopen()
	f.wantGone(3, false)

	other := newDeletingLog(t)
	other.record(trim("a", 1), hurry)
	many.Firsts = slices.Repeat(trim("a", 1).Firsts, 150)
	other.record(slices.Repeat([]deletion.Record{many}, 30)...)
	must(t, vfs.WriteFile(other.fs, name, saved))
	other.reopen()
	other.wantGone(1, false)
}

// With the segments behind it lost and given up, a packed one is the end of the log.
func TestCompaction_LogGoesOnInAPackedSegment(t *testing.T) {
	f := newDeletingLog(t)
	f.record(trim("a", 3), hurry)
	f.wantCompacted(1000, 1)
	must(t, f.Close())
	names, err := f.fs.List(dir)
	must(t, err)
	for _, name := range names[1:] {
		must(t, f.fs.Remove(dir+"/"+name))
	}
	must(t, vfs.WriteFile(f.fs, dir+"/raft.state", stateOfNewLog(t)))
	f.Bucket = open(t, f.fs)
	last := f.LastIndex()
	must(t, f.Append([]segment.Entry{{Kind: segment.Empty, Term: 1, Index: last + 1}}))
	f.reopen()
	if f.LastIndex() != last+1 || f.inFiles("a", 0) {
		t.Errorf("the log ends at %d, want %d", f.LastIndex(), last+1)
	}
}

// stateOfNewLog returns a raft.state of term 1 that knows of no commit.
func stateOfNewLog(t *testing.T) []byte {
	fs := vfs.NewMem(vfs.MemOptions{})
	b := open(t, fs)
	must(t, errors.Join(b.SaveState(segment.State{Term: 1}, true), b.Close()))
	data, err := fs.ReadFile(dir + "/raft.state")
	must(t, err)
	return data
}
