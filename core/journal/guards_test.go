package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/testkit/vfstest"
	"sierradb/vfs"
)

// facts notes the types of what the journal reports. With isEarly, it has each barrier begin a drain.
type facts struct {
	actor.NoHooks
	isEarly bool
	seen    []string
}

func (f *facts) Observe(fact any)         { f.seen = append(f.seen, fmt.Sprintf("%T", fact)) }
func (f *facts) Buggify(site string) bool { return f.isEarly && site == "journal/early-drain" }

// A journal that can't begin leaves no file, and says so once.
func TestBegin_FailsAtEachOperation(t *testing.T) {
	for n, err := 1, vfs.ErrIO; err != nil; n++ {
		r, hooks := newRigBefore(t, nil), new(facts)
		r.j.FS, r.j.hooks = vfs.Inject(r.disk, vfs.On().Nth(n, vfs.Verdict{Err: vfs.ErrIO})), hooks
		err = r.j.Begin()
		r.j.crowded = crowdedFor
		want := []string{"*journal.Failed"}
		if err == nil {
			want = []string{"*journal.Begun"}
		}
		if !slices.Equal(hooks.seen, want) || slices.Contains(r.disk.Names(), Name) != (err == nil) ||
			err == nil && r.j.Wanted() {
			t.Errorf("operation %d fails: %v, with the facts %v and the files %v", n, err, hooks.seen, r.disk.Names())
		}
	}
}

func TestClose_ClosesTheFile(t *testing.T) {
	for _, begins := range []bool{false, true} {
		r := newRigBefore(t, nil)
		fs := &vfstest.Descriptors{FS: r.disk}
		r.j.FS = fs
		if begins {
			check(r.j.Begin())
			r.commit(0, "kept")
		}
		check(r.j.Close())
		if open, _, _ := fs.Count(); open != 0 {
			t.Errorf("%d files stay open", open)
		}
	}
}

// A write has one byte for the length of its file's name.
func TestOpen_RecordsOnlySegmentsThatAreWritten(t *testing.T) {
	r, dir := newRig(t), strings.Repeat("d", 200)
	check(r.disk.MkdirAll(dir))
	named := func(length int) string { return dir + "/" + strings.Repeat("f", length-len(dir)-5) + ".seg" }
	for name, want := range map[string]bool{"raft.state": false, named(math.MaxUint8): true, named(256): false} {
		_, isRecorded := must(r.j.Open(name, vfs.Write|vfs.Create)).(*segmentFile)
		_, isRecordedForReads := must(r.j.Open(name, vfs.Read)).(*segmentFile)
		if isRecorded != want || isRecordedForReads {
			t.Errorf("a name of %d bytes is recorded: %t, and for a reader: %t", len(name), isRecorded, isRecordedForReads)
		}
	}
	for _, kind := range []vfs.OpKind{vfs.OpOpen, vfs.OpSize} {
		fs := &vfstest.Descriptors{FS: vfs.Inject(r.disk, vfs.FailNth(kind, "", 1, vfs.ErrIO))}
		r.j.FS = fs
		_, err := r.j.Open(names[0], vfs.Write)
		if open, _, _ := fs.Count(); !errors.Is(err, vfs.ErrIO) || open != 0 {
			t.Errorf("%v fails: %v, and %d files stay open", kind, err, open)
		}
	}
}

// Only a file whose writes may exist nowhere but in the cache and in the journal keeps its pages, until a drain.
func TestEvict_KeepsOnlyWhatASyncHasDropped(t *testing.T) {
	r, count := newRig(t), new(vfs.Counter)
	for _, f := range r.files {
		segment := f.(*segmentFile)
		segment.File = must(vfs.Inject(r.disk, count).Open(segment.name, vfs.Write))
	}
	f := func(when string, want int) {
		t.Helper()
		*count = vfs.Counter{}
		check(errors.Join(r.files[0].Evict(), r.files[1].Evict()))
		vfs.Prefetch(r.files[0], 0, 1)
		if count.Kinds[vfs.OpEvict] != want || count.Kinds[vfs.OpPrefetch] != 1 {
			t.Errorf("%s: %v, want %d evictions and a prefetch", when, count, want)
		}
	}
	r.commit(0, "acknowledged")
	f("at first", 2)
	r.j.Ended(r.files[:1], vfs.ErrIO)
	f("after a failed sync", 1)
	check(r.j.drain(false))
	r.commit(0, "more")
	f("after a drain", 2)
}

// Barriers that have ended, or whose file is closed, must neither count as overlapping nor hide those that do.
func TestShare_CountsOpenBarriers(t *testing.T) {
	r := newRigBefore(t, nil)
	r.share(0)
	r.j.Ended(r.files[:], nil) // no barrier waits for the second file
	r.share(0)
	check(r.files[0].Close())
	r.share(1)
	alone := r.j.Wanted()
	r.share(0)
	if alone || !r.j.Wanted() {
		t.Errorf("a journal is wanted for one barrier: %t, or not for two", alone)
	}
}

// The barriers of one batch may fill the file to its last byte, and no further.
func TestShare_UntilTheFileIsFull(t *testing.T) {
	const size = 511 - batchHead - writeHead - len("a.seg")
	for extra, isTaken := range map[int]bool{0: true, align: false} {
		r := newRig(t)
		var ticket Ticket
		for _, size := range append(slices.Repeat([]int{size}, 15), size-batchHead+extra) {
			r.j.crowded = crowdedFor
			r.write(0, strings.Repeat("x", size))
			ticket = r.share(0)
		}
		if _, _, err := r.j.writeBatch(); (ticket > 0) != isTaken || len(must(r.disk.ReadFile(Name))) != SizeMin {
			t.Errorf("with %d bytes too many, the last ticket is %d: %v", extra, ticket, err)
		}
	}
}

func TestWriter_WritesEachWriteOnce(t *testing.T) {
	r := newRig(t)
	for _, text := range []string{"one", "two", "three"} {
		r.commit(0, text)
	}
	if c := must(Read(r.disk, testSeed, testID)); len(c.writes) != 3 {
		t.Errorf("the journal has %d writes", len(c.writes))
	}
}

// Something may happen between a ticket and its batch.
func TestWriter_AnswersWithoutABatch(t *testing.T) {
	for want, meanwhile := range map[actor.Kind]func(*Journal){
		actor.BarrierDone: func(j *Journal) { check(j.Drain()) },
		Refused:           func(j *Journal) { _ = j.fail(vfs.ErrIO) },
	} {
		r := newRig(t)
		r.j.crowded = crowdedFor
		r.write(0, "waiting")
		ticket := r.share(0)
		meanwhile(r.j)
		if out := r.step(actor.Event{Kind: Await, Body: ticket}); len(out.Barriers) > 0 || out.Tells[0].Ev.Kind != want {
			t.Errorf("got %+v, want the answer %d", out, want)
		}
	}
}

// A drain is asked for once, and the Drainer leaves a journal alone that is not full any more or has failed.
func TestDrainer_DrainsOnlyAFullJournal(t *testing.T) {
	r := newRig(t)
	r.env.Hooks = &facts{isEarly: true}
	r.j.crowded = crowdedFor
	r.write(0, "first")
	out := r.step(actor.Event{Kind: Await, Body: r.share(0)})
	if len(out.Tells) != 1 || out.Tells[0].To != DrainerID || r.j.pauseIfFull(true) {
		t.Errorf("the Writer tells %+v, or would ask again", out.Tells)
	}
	r.env.Hooks = actor.NoHooks{}
	r.step(actor.Event{Kind: actor.BarrierDone})
	check(r.j.Drain())
	r.commit(0, "second")
	wasBusy := r.drainStep()
	r.j.pauseIfFull(true)
	_ = r.j.fail(vfs.ErrIO)
	if wasBusy || r.drainStep() {
		t.Errorf("the Drainer drains a journal with room: %t, or else one that has failed", wasBusy)
	}
}

// The end of a drain voids all batches, so even a drain that a bucket has begun must pause the journal.
func TestDrain_OfABucketPausesTheJournal(t *testing.T) {
	r := newRig(t)
	r.commit(0, "acknowledged")
	must(r.j.drainStep(false))
	r.write(1, "late")
	if r.share(1) != 0 {
		t.Error("the journal takes a barrier")
	}
}

// Replacing bytes only voids the batches. A later wipe must reach them, and need not go further than any batch has.
func TestDrain_WipesEarlierGenerations(t *testing.T) {
	r := newRig(t)
	r.fill()
	must(r.files[0].WriteAt([]byte("replaced"), 0))
	isWiped := func() bool { return len(bytes.Trim(must(r.disk.Durable(Name))[start+batchHead:], "\x00")) == 0 }
	isWipedEarly := isWiped()
	check(r.j.Drain())
	if isWipedEarly || !isWiped() {
		t.Errorf("the journal is wiped before the drain: %t, and after it: %t", isWipedEarly, isWiped())
	}
	check(r.files[0].Sync())
	r.j.Ended(r.files[:1], nil)
	r.commit(1, "short")
	log := r.watch(Name)
	check(r.j.Drain())
	if len(log.writes) != 2 {
		t.Errorf("one short batch is wiped with the writes %v", log.writes)
	}
}

// A file with writes of two handles is redone unless both have synced, and no sync proves that.
func TestDrain_WritesOfTwoHandles(t *testing.T) {
	for _, hasTwo := range []bool{false, true} {
		isRedone, _ := drainAfter(t, func(r *rig) {
			first := r.files[0]
			if hasTwo {
				r.files[0] = must(r.j.Open(names[0], vfs.Write))
				r.syncOwn(false)
			}
			r.commit(0, ", and more")
			r.files[0] = first
			r.syncOwn(false)
		})
		if isRedone != hasTwo {
			t.Errorf("two handles have written: %t, and the file is redone: %t", hasTwo, isRedone)
		}
	}
}

func TestDecodeWrites_EndsAtEachByte(t *testing.T) {
	whole := appendWrite(nil, write{"a.seg", 7, []byte("some data")})
	for n := range len(whole) + 1 {
		if got := decodeWrites(whole[:n:n]); len(got) != n/len(whole) {
			t.Errorf("%d of %d bytes have the writes %v", n, len(whole), got)
		}
	}
	if got := decodeWrites(appendWrite(nil, write{"a.seg", -1, nil})); got != nil {
		t.Errorf("a negative offset gives %v", got)
	}
}

// A server may begin a generation between two readings, and a bad read may show an earlier one.
func TestContent_LaterGenerationIsBetter(t *testing.T) {
	ascending := []*Content{
		{generation: 1, writes: make([]write, 2)}, {generation: 2}, {generation: 2, writes: make([]write, 1)},
	}
	for i, a := range ascending {
		for j, b := range ascending {
			if a.isBetterThan(b) != (i >= j) {
				t.Errorf("reading %d replaces reading %d: %t", i, j, a.isBetterThan(b))
			}
		}
	}
}

// A tool is told of each failure. Only the early end of the journal's file is corruption.
func TestOver_ReportsEachFailure(t *testing.T) {
	r := newRig(t)
	r.commit(0, "one")
	read := func(fs vfs.FS, off int64) error {
		c, err := Read(fs, testSeed, testID)
		if err != nil {
			return err
		}
		f, err := c.Over(fs).Open(names[0], vfs.Read)
		if err != nil {
			return err
		}
		_, err = f.ReadAt(make([]byte, 2), off)
		return err
	}
	all := vfs.On(vfs.OpOpen, vfs.OpSize, vfs.OpEvict, vfs.OpRead)
	for n := 1; ; n++ {
		var count vfs.Counter
		err := read(vfs.Inject(r.disk, vfs.All(&count, all.Nth(n, vfs.Verdict{Err: vfs.ErrIO, Short: 2}))), 0)
		if hasStruck := count.Ops-count.Kinds[vfs.OpClose] >= n; errors.Is(err, vfs.ErrIO) != hasStruck {
			t.Errorf("operation %d fails: %v", n, err)
		} else if !hasStruck {
			break
		}
	}
	if err := read(vfs.Inject(r.disk, vfs.FailNth(vfs.OpOpen, Name, 2, vfs.ErrIO)), int64(len("one"))); err != nil {
		t.Errorf("a read behind the journal's writes asks the journal: %v", err)
	}
	cut := vfs.Inject(r.disk, vfs.On(vfs.OpRead).From(1, vfs.Verdict{Err: io.EOF, Short: start}))
	if c, err := Read(cut, testSeed, testID); err != nil || c.Corruption == nil {
		t.Errorf("a journal that is cut while it is read gives %+v, %v", c, err)
	}
}
