package journal

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"sierradb/core/actor"
	"sierradb/sim/mutants"
	"sierradb/vfs"
)

const testSeed, testID = 7, 9

// rig is a journal over two segments that are reserved and synced, with its writer.
type rig struct {
	*testing.T
	disk   *vfs.Mem
	j      *Journal
	writer Writer
	env    actor.Env
	files  [2]vfs.File
	ends   [2]int64
}

var names = [2]string{"a.seg", "b.seg"}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(err error) { must(0, err) }

func newRig(t *testing.T) *rig {
	r := newRigBefore(t, nil)
	check(r.j.Begin())
	return r
}

// newRigBefore returns a rig whose journal has not begun. named is what comes of naming it.
func newRigBefore(t *testing.T, named error) *rig {
	r := &rig{T: t, disk: vfs.NewMem(vfs.MemOptions{}), env: actor.Env{Hooks: actor.NoHooks{}}}
	r.j = New(r.disk, testSeed, testID, SizeMin, actor.NoHooks{}, func() error { return named })
	r.writer.Journal = r.j
	for i, name := range names {
		r.files[i] = must(r.j.Open(name, vfs.Write|vfs.Create))
		check(r.files[i].Preallocate(64 << 10))
		if r.share(i) != 0 {
			t.Fatal("the journal stands in for the sync of a new length")
		}
		check(r.files[i].Sync())
		r.j.Ended(r.files[i:i+1], nil)
	}
	check(r.disk.SyncDir("."))
	return r
}

func (r *rig) write(i int, text string) {
	r.ends[i] += int64(must(r.files[i].WriteAt([]byte(text), r.ends[i])))
}

func (r *rig) share(i int) Ticket { return r.j.Share(actor.Barrier{Files: r.files[i : i+1]}) }

// step gives the writer an event, and returns what it wants.
func (r *rig) step(ev actor.Event) actor.Effects {
	r.env.Out = actor.Effects{}
	r.writer.Step(&r.env, &ev)
	r.writer.Flush(&r.env)
	return r.env.Out
}

// commit appends to a file, and makes that durable through the journal.
func (r *rig) commit(i int, text string) (after actor.Effects) {
	r.j.crowded = crowdedFor
	r.write(i, text)
	check(r.step(actor.Event{Kind: Await, Body: r.share(i)}).Barriers[0].Files[0].Sync())
	r.j.Ended(r.files[i:i+1], nil)
	return r.step(actor.Event{Kind: actor.BarrierDone})
}

func text(fs vfs.FS, i int) string {
	return string(bytes.TrimRight(must(vfs.ReadFile(fs, names[i], 1<<20)), "\x00"))
}

func (r *rig) afterPowerCut() *vfs.Mem {
	disk := r.disk.Clone()
	disk.PowerCut(nil, vfs.CutLosesAll)
	return disk
}

func TestShare_OnlyWhenBucketsMeet(t *testing.T) {
	r := newRig(t)
	r.write(0, "alone")
	r.write(1, "second")
	if first, second := r.share(0), r.share(1); first != 0 || second == 0 {
		t.Errorf("tickets %d and %d, want one for the barrier that meets another", first, second)
	}
	r.j.Ended(r.files[:], nil)
	var taken []bool
	for range crowdedFor {
		r.write(0, "more")
		taken = append(taken, r.share(0) > 0)
		r.j.Ended(r.files[:], nil)
	}
	if !taken[0] || taken[crowdedFor-1] {
		t.Errorf("of the barriers that follow alone, it takes %v: want the first, and not the last", taken)
	}
}

func TestWanted_OnceBucketsMeet(t *testing.T) {
	for _, named := range []error{nil, vfs.ErrIO} {
		r := newRigBefore(t, named)
		r.write(0, "alone")
		r.share(0)
		if r.j.Wanted() {
			t.Error("one barrier wants a journal")
		}
		r.write(1, "second")
		if r.share(1) != 0 || slices.Contains(r.disk.Names(), Name) || !r.j.Wanted() || r.j.Wanted() {
			t.Errorf("want no ticket, no file and one wish; files %q", r.disk.Names())
		}
		err := r.j.Begin()
		r.write(1, "third")
		if ticket := r.share(1); !errors.Is(err, named) || (ticket > 0) != (named == nil) {
			t.Errorf("naming it gives %v: it begins with %v, and gives ticket %d", named, err, ticket)
		}
	}
}

func TestClose_NeedsNoFile(t *testing.T) {
	r := newRig(t)
	r.commit(0, "kept")
	check(r.disk.Remove(Name))
	if err := r.j.Close(); err != nil || text(r.afterPowerCut(), 0) != "kept" {
		t.Errorf("%v; the segment has %q", err, text(r.afterPowerCut(), 0))
	}
}

func TestWriter_OneSyncForAllThatWait(t *testing.T) {
	r := newRig(t)
	r.j.crowded = crowdedFor
	r.write(0, "first")
	first := r.step(actor.Event{Kind: Await, Token: 1, Body: r.share(0)})
	for i := range 2 {
		r.write(i, "later")
		if out := r.step(actor.Event{Kind: Await, Token: uint64(2 + i), Body: r.share(i)}); len(out.Barriers) > 0 {
			t.Fatal("a batch is written while the one before it is not synced")
		}
	}
	check(first.Barriers[0].Files[0].Sync())
	second := r.step(actor.Event{Kind: actor.BarrierDone})
	if len(second.Tells) != 2 || second.Tells[0].Ev.Token != 1 || second.Tells[1].To != WriterID {
		t.Fatalf("after the first sync: %+v, want an answer, and then a further turn", second)
	}
	r.write(0, "just in time")
	ticket := r.share(0)
	third := r.step(second.Tells[1].Ev)
	if len(second.Barriers) > 0 || len(third.Barriers) != 1 || r.writer.covered != ticket {
		t.Fatalf("the next batch covers ticket %d, want %d of the bucket that was answered", r.writer.covered, ticket)
	}
	failed := r.step(actor.Event{Kind: actor.BarrierDone, Err: vfs.ErrIO})
	if len(failed.Tells) != 2 || failed.Tells[0].Ev.Kind != Refused || failed.Tells[1].Ev.Kind != Refused {
		t.Errorf("after a failed sync: %+v, want both refused", failed)
	}
	r.write(0, "never")
	if r.share(0) != 0 {
		t.Error("a journal whose sync has failed takes a barrier")
	}
}

// fill commits to the first file until the writer asks for a drain.
func (r *rig) fill() {
	for out := (actor.Effects{}); !slices.ContainsFunc(out.Tells, func(t actor.Tell) bool { return t.To == DrainerID }); {
		out = r.commit(0, "some bytes of a frame")
	}
}

// drainStep gives the drainer a turn, and returns whether it wants another.
func (r *rig) drainStep() bool {
	var env actor.Env
	Drainer{r.j}.Step(&env, &actor.Event{Kind: full})
	return len(env.Out.Tells) > 0
}

// beginDrain returns a rig whose drainer has synced the first of two files, and whether it takes a barrier then.
func beginDrain(t *testing.T) (r *rig, takes bool) {
	r = newRig(t)
	r.commit(1, "kept, cut")
	r.fill()
	if !r.drainStep() {
		t.Fatal("two files are drained in one turn")
	}
	r.write(0, "late")
	return r, r.share(0) != 0
}

func TestDrain_FindsBug(t *testing.T) {
	mutants.Plant(t, "shared-while-drained")
	if _, takes := beginDrain(t); !takes {
		t.Error("nothing shows it")
	}
}

func TestDrain_BesideBatchesAndCuts(t *testing.T) {
	r, takes := beginDrain(t)
	if takes {
		t.Error("a journal that is being drained takes a barrier, which the end of the drain would void")
	}
	if _, _, err := r.j.writeBatch(); err != errBusy {
		t.Errorf("a batch beside a drain: %v, want it refused", err)
	}
	check(r.files[1].Truncate(4))
	check(r.files[1].Sync())
	check(r.files[1].Preallocate(64 << 10))
	if r.drainStep() || text(r.disk, 1) != "kept" || !must(Read(r.afterPowerCut(), testSeed, testID)).Empty() {
		t.Errorf("after a cut the drainer goes on, or the journal has something; the segment has %q", text(r.disk, 1))
	}
}

func TestWriter_HasAFullJournalDrained(t *testing.T) {
	r := newRig(t)
	r.fill()
	want := text(r.disk, 0)
	for r.drainStep() {
	}
	if disk := r.afterPowerCut(); text(disk, 0) != want || !must(Read(disk, testSeed, testID)).Empty() {
		t.Error("the segment lacks what the journal had, or that still has it")
	}
	r.commit(1, "goes on")
	if disk := r.afterPowerCut(); text(must(Read(disk, testSeed, testID)).Over(disk), 1) != "goes on" {
		t.Error("the next generation is lost")
	}
}

// TestRead_EachFlippedBit demands that corruption costs nothing unnoticed.
func TestRead_EachFlippedBit(t *testing.T) {
	r := newRig(t)
	r.commit(0, "one")
	r.commit(1, "two")
	last := r.j.at
	r.commit(0, "three")
	disk := r.afterPowerCut()
	for at := range r.j.at + 2*batchHead {
		if at%slotSize > slotUsed && at < start {
			continue
		}
		check(disk.FlipBit(Name, at, 1))
		c := must(Read(disk, testSeed, testID))
		fs := c.Over(disk)
		whole := text(fs, 0) == "onethree" && text(fs, 1) == "two"
		if at < last && !whole && c.Corruption == nil || at >= last && (c.Corruption != nil || !whole && !c.Torn) {
			t.Errorf("byte %d, with the last batch at %d: whole %t, torn %t, damage %v", at, last, whole, c.Torn, c.Corruption)
		}
		check(disk.FlipBit(Name, at, 1))
	}
	if must(Read(disk, testSeed+1, testID)).Corruption == nil || must(Read(disk, testSeed, testID+1)).Corruption == nil {
		t.Error("the journal of another store or life is taken for this one")
	}
	check(must(disk.Open(Name, vfs.Write)).Truncate(last))
	if must(Read(disk, testSeed, testID)).Corruption == nil {
		t.Error("a journal that is cut off is taken for one that a crash has torn")
	}
}

// A tool reads beside a server that replaces entries.
func TestOver_EndsWithTheGeneration(t *testing.T) {
	r := newRig(t)
	r.commit(0, "older")
	fs := must(Read(r.disk, testSeed, testID)).Over(r.disk)
	must(r.files[0].WriteAt([]byte("newer"), 0))
	if got := text(fs, 0); got != "newer" {
		t.Errorf("the tool reads %q", got)
	}
}

// keepsSecret says whether a journal has bytes of a file that was replaced in a later generation.
func keepsSecret(t *testing.T) bool {
	r := newRig(t)
	r.commit(1, "short")
	r.commit(0, "a secret")
	check(r.j.drain(false))
	check(vfs.WriteFile(r.j, names[0], []byte("swept")))
	return slices.ContainsFunc([]*vfs.Mem{r.disk, r.afterPowerCut()}, func(disk *vfs.Mem) bool {
		return bytes.Contains(must(disk.ReadFile(Name)), []byte("secret"))
	})
}

// A pool may have closed the new file, and find no descriptor to ask for its size.
func TestOpen_NewSegmentNeedsNoSize(t *testing.T) {
	r := newRig(t)
	r.j.FS = vfs.Inject(r.j.FS, vfs.FailNth(vfs.OpSize, "new.seg", 1, vfs.ErrOpenFiles))
	if _, err := r.j.Open("new.seg", vfs.Write|vfs.Create|vfs.Excl); err != nil {
		t.Errorf("the file is made, and in the way of the next try: %v", err)
	}
}

func TestRename_LeavesNoBytesInTheJournal(t *testing.T) {
	if keepsSecret(t) {
		t.Error("the journal has bytes of a file that was replaced")
	}
}

func TestRename_FindsBug(t *testing.T) {
	mutants.Plant(t, "void-is-not-wiped")
	if !keepsSecret(t) {
		t.Error("nothing shows it")
	}
}

// A sync that failed may have dropped pages which a later one then takes for written.
func TestDrain_WritesAgainWhatAFailedSyncDropped(t *testing.T) {
	r := newRig(t)
	r.commit(0, "acknowledged")
	if err := r.disk.BeginSync(r.files[:1], nil).Fail(true); !errors.Is(err, vfs.ErrIO) {
		t.Fatal(err)
	}
	check(r.j.Close())
	if got := text(r.afterPowerCut(), 0); got != "acknowledged" {
		t.Errorf("the segment has %q", got)
	}
}

// droppingFS fails the syncs of the files that it opens, and drops their unsynced pages.
type droppingFS struct{ *vfs.Mem }

type droppingFile struct {
	vfs.File
	disk *vfs.Mem
}

func (d droppingFS) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := d.Mem.Open(name, flag)
	return droppingFile{f, d.Mem}, err
}

func (f droppingFile) Sync() error { return f.disk.BeginSync([]vfs.File{f.File}, nil).Fail(true) }

func TestDrain_FailedSyncFailsTheBarrierBesideIt(t *testing.T) {
	r := newRig(t)
	r.commit(0, "acknowledged")
	r.write(0, "in flight")
	barrier := r.disk.BeginSync(r.files[:1], nil)
	r.j.FS = droppingFS{r.disk}
	if r.j.Drain() == nil {
		t.Fatal("the drain succeeds")
	}
	if _, err := r.j.Ended(r.files[:1], barrier.Complete()); !errors.Is(err, vfs.ErrIO) {
		t.Errorf("the barrier ends with %v, and the disk has %q", err, text(r.afterPowerCut(), 0))
	}
	r.j.FS = r.disk
	if err := errors.Join(r.files[0].Sync(), r.files[1].Sync()); err != nil {
		t.Errorf("the next sync, or that of another file: %v", err)
	}
}

// slowFS lets a test act after a failed sync, before that returns.
type slowFS struct {
	droppingFS
	meanwhile func()
}

type slowFile struct {
	vfs.File
	meanwhile func()
}

func (s slowFS) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := s.droppingFS.Open(name, flag)
	return slowFile{f, s.meanwhile}, err
}

func (f slowFile) Sync() error {
	defer f.meanwhile()
	return f.File.Sync()
}

func TestDrain_SyncBesideItWaitsForItsOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.commit(0, "acknowledged")
		r.write(0, "in flight")
		ended := make(chan error, 1)
		r.j.FS = slowFS{droppingFS{r.disk}, func() {
			go func() { ended <- r.files[0].Sync() }()
			synctest.Wait()
		}}
		if drained, err := r.j.Drain(), <-ended; drained == nil || !errors.Is(err, vfs.ErrIO) {
			t.Errorf("the drain ends with %v, and the sync with %v", drained, err)
		}
	})
}

// heldFS gives the files that it opens a held sync.
type heldFS struct {
	vfs.FS
	goOn chan struct{}
}

func (h heldFS) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := h.FS.Open(name, flag)
	return heldFile{f, h.goOn}, err
}

// The bucket's sync would drop what the drain has written, and alone get the error, so it must wait for the drain.
func TestDrain_HoldsUpASyncThatWouldFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.commit(0, "acknowledged")
		segment := r.files[0].(*segmentFile)
		segment.File = droppingFile{segment.File, r.disk}
		held := heldFS{r.disk, make(chan struct{})}
		r.j.FS = held
		synced, drained := make(chan error, 1), make(chan error, 1)
		go func() { drained <- r.j.Drain() }()
		synctest.Wait()
		go func() { synced <- segment.Sync() }()
		synctest.Wait()
		close(held.goOn)
		if drained, _ := <-drained, <-synced; drained != nil {
			t.Errorf("the drain ends with %v", drained)
		}
		if got := text(r.afterPowerCut(), 0); got != "acknowledged" {
			t.Errorf("after the drain the segment has %q", got)
		}
	})
}

// heldFile is a file whose sync waits until a test lets it go on.
type heldFile struct {
	vfs.File
	goOn chan struct{}
}

func (f heldFile) Sync() error {
	<-f.goOn
	return f.File.Sync()
}

// The bucket's sync drops the unsynced pages of its file and alone gets the error, so the drain must write after it.
func TestDrain_WaitsForASyncInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.commit(0, "acknowledged")
		segment := r.files[0].(*segmentFile)
		held := heldFile{droppingFile{segment.File, r.disk}, make(chan struct{})}
		segment.File = held
		synced, drained := make(chan error, 1), make(chan error, 1)
		go func() { synced <- segment.Sync() }()
		synctest.Wait()
		go func() { drained <- r.j.Drain() }()
		synctest.Wait()
		if len(drained) > 0 {
			t.Error("the drain ends while the bucket's sync is in flight")
		}
		close(held.goOn)
		if drained, err := <-drained, <-synced; drained != nil || !errors.Is(err, vfs.ErrIO) {
			t.Errorf("the drain ends with %v, and the sync with %v", drained, err)
		}
		if got := text(r.afterPowerCut(), 0); got != "acknowledged" {
			t.Errorf("after the drain the segment has %q", got)
		}
	})
}

// readsAfterFailedSync returns what a segment has after its own sync has failed, and dropped a write that the journal
// had made durable: when the bucket has evicted it, and when the kernel has, after a later sync has succeeded.
func readsAfterFailedSync(t *testing.T) [2]string {
	r := newRig(t)
	r.commit(0, "acknowledged")
	r.j.Ended(r.files[:1], r.disk.BeginSync(r.files[:1], nil).Fail(true))
	check(r.files[0].Evict())
	first := text(r.disk, 0)
	if redo, _ := r.j.Ended(r.files[1:], r.files[1].Sync()); redo {
		Drainer{r.j}.Step(&actor.Env{Hooks: actor.NoHooks{}}, &actor.Event{Kind: Redo})
	}
	check(must(r.disk.Open(names[0], vfs.Read)).Evict())
	return [2]string{first, text(r.disk, 0)}
}

func TestEnded_FailedSyncLeavesWritesReadable(t *testing.T) {
	if got := readsAfterFailedSync(t); got != [2]string{"acknowledged", "acknowledged"} {
		t.Errorf("the segment has %q", got)
	}
}

func TestEnded_FindsBug(t *testing.T) {
	mutants.Plant(t, "dropped-pages-unnoticed")
	if readsAfterFailedSync(t) != [2]string{} {
		t.Error("nothing shows it")
	}
}

func TestKeep_AllocatesOnceForABusyJournal(t *testing.T) {
	const size = 1 << 20
	j := New(nil, testSeed, testID, size, actor.NoHooks{}, nil)
	var want []byte
	for i := range size / 512 {
		writes := bytes.Repeat([]byte{byte(i)}, 512)
		j.keep(writes)
		want = append(want, writes...)
		isSmall := cap(j.writes) <= 2*shareMax
		if !isSmall && (len(want) <= shareMax || cap(j.writes) != size) {
			t.Fatalf("%d bytes of writes take %d bytes of memory", len(want), cap(j.writes))
		}
	}
	if !bytes.Equal(j.writes, want) {
		t.Error("the journal has other writes than it was given")
	}
}
