package index

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// failingDisk lets one operation fail, or all from one on, and knows how many files are open.
type failingDisk struct {
	vfs.FS
	mem       *vfs.Mem
	failsIn   int // operations; 0: none fails
	staysDown bool
	err       error // nil: ErrIO
	failed    []vfs.Op
	open      map[*countedFile]bool
}

type countedFile struct {
	vfs.File
	disk *failingDisk
}

func (f *countedFile) Close() error {
	delete(f.disk.open, f)
	return f.File.Close()
}

func (d *failingDisk) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := d.FS.Open(name, flag)
	if err != nil {
		return nil, err
	}
	counted := &countedFile{f, d}
	d.open[counted] = true
	return counted, nil
}

func (d *failingDisk) Before(op vfs.Op) vfs.Verdict {
	if d.failsIn == 0 || op.Kind == vfs.OpPrefetch || op.Kind == vfs.OpEvict { // those are only advice
		return vfs.Verdict{}
	}
	if d.failsIn > 1 {
		d.failsIn--
		return vfs.Verdict{}
	}
	if !d.staysDown {
		d.failsIn = 0
	}
	d.failed = append(d.failed, op)
	return vfs.Verdict{Err: cmp.Or(d.err, vfs.ErrIO)}
}

func (*failingDisk) After(vfs.Op) {}

// afterPowerCut returns the options of an index on a copy of the disk that has lost all that was not synced.
func (d *failingDisk) afterPowerCut(o Options) Options {
	mem := d.mem.Clone()
	mem.CutKeeping(func(int) bool { return false })
	o.FS, o.Names, o.Cache = mem, nil, sorted.NewCache(16*sorted.BlockSize)
	return o
}

// faultEvents is how many events fill a table. A purge of two tables takes two passes.
const faultEvents = 9

// onFailingDisk returns an empty index of a format.
func onFailingDisk(t *testing.T, format int) (*aged, *failingDisk) {
	x := newAged(t, faultEvents, true)
	x.format = format
	d := &failingDisk{mem: x.o.FS.(*vfs.Mem), open: map[*countedFile]bool{}}
	d.FS = vfs.Inject(d.mem, d)
	x.must(d.SyncDir("."))
	x.o.FS, x.o.Names = d, new(Names)
	return x, d
}

// fill seals some tables. Only the first event has the tag "secret".
func (x *aged) fill(tables int) {
	for range tables * faultEvents {
		n, tag := len(x.events), "t1"
		if n == 0 {
			tag = "secret"
		}
		x.add(event.PartitionID(n%2), fmt.Sprintf("%c-%d", "ab"[n%2], n%4), string(rune('A'+n%3)), tag)
	}
}

// fillOld makes a single file of format 2 from some tables.
func (x *aged) fillOld(tables int) {
	x.fill(tables)
	x.catchUp()
	x.must(x.flatten(0, 2))
}

func (x *aged) eraseSecret() { x.delete(deletion.Record{Kind: deletion.Erase}) }

// attempt runs a job, and gives it back.
func (x *aged) attempt(j *Job) (stepErr, doneErr error) {
	for done := false; !done && stepErr == nil; {
		done, stepErr = j.Step(20)
	}
	return stepErr, x.Done(j)
}

// checkLookups finds each event by its id, its sequence, its version and the id of its stream. If mayFail is set, a
// lookup may return an error instead, but no other answer.
func (x *aged) checkLookups(mayFail bool) {
	x.t.Helper()
	for i, ev := range x.events {
		want := []Location{{Offset: placeOf(i + 1).Offset}}
		check := func(got []Location, err error) {
			x.t.Helper()
			if err == nil && !slices.Equal(got, want) || err != nil && !mayFail {
				x.t.Fatalf("event %d is at %v, %v; want %v", i, got, err, want)
			}
		}
		at, _, err := x.Find(ev.ID, ev.Partition, false)
		check([]Location{at}, err)
		sequence, version := uint64(ev.Sequence), uint64(ev.Version)
		check(x.Partition(nil, ev.Partition, sequence, sequence, 1, false))
		check(x.Stream(nil, ev.Partition, event.StreamKey{ID: ev.Stream}, version, version, 1, false))
		if _, ok, err := x.o.Names.Find(nil, ev.Stream); x.o.Names != nil && !ok && (err == nil || !mayFail) {
			x.t.Fatalf("the stream of event %d is not found by its id: %v", i, err)
		}
	}
}

// wantNoSecret checks that no file has the hash of that tag, and that none is unfinished.
func wantNoSecret(t *testing.T, o Options) {
	t.Helper()
	secret := TermHash(o.Salt, TagTerm, "secret")
	for _, name := range healthy(o.FS.List(o.Dir)) {
		_, err := ReadFile(o, name, func(r *Record) error {
			if r.Term == secret {
				return errors.New("it has the tag of a deleted event")
			}
			return nil
		})
		if err != nil {
			t.Fatalf("no debt is left, but %s: %v", name, err)
		}
	}
}

// Each kind of job meets a failure of each of its operations. The failure is reported, no lookup gets a wrong answer,
// a finished file is durable, and no file stays open. Once no debt is left, the terms of deleted events are gone.
func TestJobs_EachOperationFails(t *testing.T) {
	for name, prepare := range map[string]func(*aged){
		"flush":                    func(x *aged) { x.fill(1) },
		"stale flush":              func(x *aged) { x.fill(1); x.eraseSecret() },
		"merge":                    func(x *aged) { x.fill(2); x.finish(x.NextFlush()); x.finish(x.NextFlush()) },
		"purge":                    func(x *aged) { x.fill(2); x.catchUp(); x.eraseSecret() },
		"rebuild":                  func(x *aged) { x.fill(2); x.catchUp(); x.eraseSecret(); x.Distrust(x.files[0].name) },
		"upgrade":                  func(x *aged) { x.fillOld(2) },
		"stale file of format 2":   func(x *aged) { x.fillOld(2); x.eraseSecret() },
		"corrupt file of format 2": func(x *aged) { x.fillOld(2); x.eraseSecret(); x.Distrust(x.files[0].name) },
	} {
		t.Run(name, func(t *testing.T) {
			for n := 1; failJob(t, prepare, n, false) && failJob(t, prepare, n, true); n++ {
			}
		})
	}
}

// failJob lets the n-th operation of the next job fail. It returns false if the job has fewer.
func failJob(t *testing.T, prepare func(*aged), n int, staysDown bool) (hasFailed bool) {
	x, d := onFailingDisk(t, sorted.Format)
	defer func() {
		if t.Failed() {
			t.Logf("operation %d has failed: %v", n, d.failed)
		}
	}()
	prepare(x)
	j := x.anyJob()
	d.failsIn, d.staysDown = n, staysDown
	stepErr, doneErr := x.attempt(j)
	d.failsIn = 0
	hasFailed = len(d.failed) > 0
	wasRead := hasFailed && d.failed[0].Kind == vfs.OpRead // a read is tried again, or the file counts as corrupt
	if err := errors.Join(stepErr, doneErr); (err != nil) != hasFailed && !wasRead || j.Hopeless() || x.LacksSpace() {
		t.Fatalf("the job returns %v, and is hopeless: %t", err, j.Hopeless())
	}
	isTemp := func(name string) bool { return strings.HasSuffix(name, vfs.TempSuffix) }
	if names := healthy(d.List("b")); doneErr == nil && !staysDown && slices.ContainsFunc(names, isTemp) {
		t.Fatalf("the job has left %v", names)
	}
	if stepErr == nil {
		o := d.afterPowerCut(x.o)
		durable, flaws := Open(o, healthy(o.FS.List("b")), math.MaxUint64)
		if len(flaws) > 0 || durable.Written() != x.Written() {
			t.Fatalf("of %d entries, %d are durable: %v", x.Written(), durable.Written(), flaws)
		}
	}
	x.checkLookups(wasRead)
	if len(x.Jobs()) > 0 {
		t.Fatal("the job is still under way")
	}
	if !x.isDeleted(0) {
		x.eraseSecret()
	}
	for x.NeedsRebuild(isAlwaysDue, false) {
		x.finish(x.NextRebuild(isAlwaysDue, false, x.reread))
	}
	if x.Waiting() == 0 { // a later merge would write over what a failed one has left
		wantNoSecret(t, x.o)
	}
	x.catchUp()
	x.checkLookups(x.IsCorrupt())
	if debts := slices.Collect(x.Debts()); len(debts) > 0 {
		t.Fatalf("the debts %v are left", debts)
	}
	wantNoSecret(t, x.o)
	wantNoSecret(t, d.afterPowerCut(x.o))
	x.must(x.Close())
	if names := x.o.Names; len(d.open)+len(names.recent)+len(names.files) > 0 {
		t.Fatalf("%d files stay open; Names has %d ids and %d files", len(d.open), len(names.recent), len(names.files))
	}
	return hasFailed
}

// An index may be closed between any two steps of a job, or before its result is taken.
func TestClose_ClosesTheFilesOfJobs(t *testing.T) {
	for _, format := range []int{2, sorted.Format} {
		for steps, isIdle := 0, false; !isIdle; steps++ {
			x, d := onFailingDisk(t, sorted.Format)
			if format == sorted.Format {
				x.fill(2)
			} else {
				x.fillOld(2)
			}
			var j *Job
			for i, done := 0, true; i < steps && !isIdle; i++ {
				if done && j != nil {
					x.must(x.Done(j))
				}
				if done && len(x.files) == 1 && x.Waiting() == 0 && !x.isDeleted(0) {
					x.eraseSecret()
				}
				if done {
					j = x.anyJob()
				}
				isIdle = j == nil
				if !isIdle {
					done = healthy(j.Step(25))
				}
			}
			x.must(x.Close())
			x.must(x.Close()) // does nothing
			if len(d.open) > 0 {
				t.Fatalf("format %d: after %d steps, %d files stay open", format, steps, len(d.open))
			}
		}
	}
}

// Whichever operation of a start fails, the flaw is reported, and the files that are used give right answers.
func TestOpen_EachOperationFails(t *testing.T) {
	for _, format := range []int{2, sorted.Format} {
		x, d := onFailingDisk(t, format)
		x.fill(3)
		x.catchUp()
		all, names := x.events, healthy(d.List("b"))
		for n := 1; n == 1 || len(d.failed) > 0; n++ {
			x.must(x.Close())
			if len(d.open) > 0 {
				t.Fatalf("format %d: %d files stay open after %v", format, len(d.open), d.failed)
			}
			d.failsIn, d.staysDown, d.failed = n, true, nil
			var flaws []error
			x.Index, flaws = Open(x.o, names, math.MaxUint64)
			d.failsIn = 0
			if (len(flaws) > 0) != (len(d.failed) > 0) || len(flaws) == 0 && x.Written() != uint64(len(all)) {
				t.Fatalf("format %d: after %v, %d entries are there, with %v", format, d.failed, x.Written(), flaws)
			}
			x.events = all[:x.Written()]
			if !x.IsCorrupt() {
				x.checkLookups(false)
			}
		}
	}
}

// A deletion waits for a table only while some of it may be on the disk.
func TestDebts_OfATable(t *testing.T) {
	for _, staysDown := range []bool{false, true} {
		x, d := onFailingDisk(t, sorted.Format)
		x.fill(1)
		j := x.NextFlush()
		healthy(j.Step(1))
		x.eraseSecret()
		debts := slices.Collect(x.Debts())
		d.failsIn, d.staysDown = 1, staysDown
		err, _ := x.attempt(j)
		if left := slices.Collect(x.Debts()); err == nil || len(debts) != 1 || slices.Equal(left, debts) != staysDown {
			t.Errorf("of the debts %v, %v are left after %v", debts, left, d.failed)
		}
	}
}

// keepsUnfinished is a disk that can't remove unfinished files.
type keepsUnfinished struct{ vfs.FS }

func (fs keepsUnfinished) Remove(name string) error {
	if strings.HasSuffix(name, vfs.TempSuffix) {
		return vfs.ErrIO
	}
	return fs.FS.Remove(name)
}

func TestDebts_StayWithAnUnfinishedFile(t *testing.T) {
	x, d := onFailingDisk(t, sorted.Format)
	x.o.FS, x.o.MayKeep = keepsUnfinished{d}, func() bool { return false }
	x.fill(1)
	j := x.NextFlush()
	x.eraseSecret()
	if err, _ := x.attempt(j); err == nil || len(slices.Collect(x.Debts())) == 0 {
		t.Errorf("after %v, no debt is left for %v", err, d.mem.Names())
	}
}

func TestJobs_LeaveRoomForTheLog(t *testing.T) {
	x, d := onFailingDisk(t, sorted.Format)
	mayKeep := false
	x.o.MayKeep = func() bool { return mayKeep }
	x.fill(2)
	err, doneErr := x.attempt(x.NextFlush())
	x.must(doneErr)
	if !errors.Is(err, vfs.ErrNoSpace) || len(d.mem.Names()) > 0 {
		t.Fatalf("a flush into the reserve returns %v, and leaves %v", err, d.mem.Names())
	}
	mayKeep = true
	x.finish(x.NextFlush())
	x.finish(x.NextFlush())

	var size uint64
	for _, f := range x.files {
		size += uint64(f.records.RecordBytes() + f.terms.RecordBytes())
	}
	for _, free := range []uint64{2*size - 1, 2 * size} {
		j := x.NextMerge()
		j.o.FS = reportsFree{d, free}
		if err, _ := x.attempt(j); errors.Is(err, vfs.ErrNoSpace) != (free < 2*size) {
			t.Fatalf("a merge of %d bytes with %d free ones returns %v", size, free, err)
		}
	}

	// A deletion needs neither the room of a merge nor leave to keep its file.
	x.o.FS, mayKeep = reportsFree{d, 0}, false
	x.eraseSecret()
	x.catchUp()
	wantNoSecret(t, x.o)
	x.Distrust(x.files[0].name)
	before, _ := x.Corrupt()
	x.finish(x.Remake(x.reread(before)))
	if len(x.files) != 2 || x.IsCorrupt() {
		t.Errorf("a rebuild without room for a merge leaves %d files", len(x.files))
	}
	x.checkLookups(false)
}

type reportsFree struct {
	vfs.FS
	free uint64
}

func (fs reportsFree) Free(string) (uint64, error) { return fs.free, nil }

// The reason why a rebuild fails decides whether it is tried again, and what readers are told.
func TestRemake_Fails(t *testing.T) {
	for _, cause := range []error{event.ErrCorrupt, vfs.ErrNoSpace, vfs.ErrIO, nil} {
		x, _ := onFailingDisk(t, sorted.Format)
		x.fill(2)
		x.catchUp()
		f := x.files[0]
		flaw := func() error { return f.records.Corruption("a test says so") }
		if x.IsCorrupt() || !errors.Is(flaw(), sorted.ErrRebuildable) || !x.IsCorrupt() {
			t.Fatal("the corruption is not noted")
		}
		before, _ := x.Corrupt()
		read := x.reread(before)
		j := x.Remake(func(made *Index) (Checkpoint, error) {
			at, err := read(made)
			if at.Entry == f.Entry {
				at.CRC++ // without another cause, the log is that of another history
				return at, cause
			}
			return at, err
		})
		if _, again := x.Corrupt(); again || !x.Remakes() || j.Flaw() == nil || j.HasCorruptInput() {
			t.Fatalf("the job does not count as the rebuild of %v", j.Flaw())
		}
		err, doneErr := x.attempt(j)
		x.must(doneErr)
		isHopeless, lacksSpace := cause == event.ErrCorrupt, cause == vfs.ErrNoSpace
		if err == nil || j.Hopeless() != isHopeless || errors.Is(flaw(), sorted.ErrRebuildable) == isHopeless ||
			x.LacksSpace() != lacksSpace || x.NeedsRebuild(nil, true) != lacksSpace || x.Remakes() {
			t.Errorf("after %v, the job is hopeless: %t, and lacks space: %t", err, j.Hopeless(), x.LacksSpace())
		}
		if unused := x.Unused(healthy(x.o.FS.List("b"))); len(unused) > 0 {
			t.Errorf("%v has left %v", err, unused)
		}
		x.BlockRebuilds()
		if errors.Is(flaw(), sorted.ErrRebuildable) {
			t.Error("readers are told to wait for a rebuild that is blocked")
		}
		before, _ = x.Corrupt()
		x.finish(x.Remake(x.reread(before)))
		x.checkLookups(false)
	}
}

func TestMerge_NamesItsCorruptInput(t *testing.T) {
	x, _ := onFailingDisk(t, sorted.Format)
	x.fill(2)
	x.finish(x.NextFlush())
	x.finish(x.NextFlush())
	j := x.NextMerge()
	if j.HasCorruptInput() || x.Remakes() {
		t.Fatalf("an intact file has the flaw %v, and is made anew: %t", j.Flaw(), x.Remakes())
	}
	flaw := x.files[1].terms.Corruption("a test says so")
	if _, found := x.Corrupt(); found || !j.HasCorruptInput() || !errors.Is(flaw, j.Flaw()) {
		t.Fatalf("the flaw is %v, and its rebuild begins beside the merge: %t", j.Flaw(), found)
	}
	x.must(x.Done(j))
	if before, found := x.Corrupt(); !found || before.Entry != faultEvents || x.NextMerge() != nil {
		t.Errorf("a rebuild begins behind entry %d: %t", before.Entry, found)
	}
}

// A file of format 2 whose filter or first keys are corrupt still says what it covers, so a start need not read that.
func TestOpen_OldFileWithCorruptSection(t *testing.T) {
	for back := int64(3); back <= 5; back++ {
		x, d := onFailingDisk(t, sorted.Format)
		x.o.Names = nil // such a file can't list its streams
		x.fillOld(1)
		f := x.files[0]
		x.must(errors.Join(x.Close(), d.mem.FlipBit(f.name, f.size()-back*sorted.BlockSize, 1)))
		var flaws []error
		x.Index, flaws = Open(x.o, healthy(d.List("b")), math.MaxUint64)
		if len(flaws) != 1 || x.Written() != faultEvents || !x.IsCorrupt() {
			t.Errorf("block %d from the end: %d entries are there, with %v", back, x.Written(), flaws)
		}
		x.checkLookups(true)
		x.finish(x.beginRemake(0))
		x.checkLookups(false)
	}
}
