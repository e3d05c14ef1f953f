package replica

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/route"
	"sierradb/node/internal/upkeep"
	"sierradb/vfs"
)

// bench drives one replica by hand: the test decides when a barrier completes.
type bench struct {
	t       *testing.T
	r       *Replica
	log     *fakeLog
	env     *actor.Env
	barrier []actor.Barrier
	answers []actor.Event
}

var asker = actor.ID{Role: actor.Session, N: 1}

func newBench(t *testing.T, queue int64) *bench {
	t.Helper()
	b := &bench{t: t, log: newFakeLog()}
	r, err := New(b.log, Options{Bucket: 0, Partitions: 4, QueueBytes: queue, Timeout: actor.Second, Closed: true})
	if err != nil {
		t.Fatal(err)
	}
	b.r = r
	b.env = &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}
	b.turn(actor.Event{Kind: actor.Start})
	b.syncAll()
	if !r.canAppend() {
		t.Fatal("a group of one does not lead after its first entry is synced")
	}
	return b
}

// turn is one batch of events.
func (b *bench) turn(events ...actor.Event) {
	for i := range events {
		b.r.Step(b.env, &events[i])
	}
	b.r.Flush(b.env)
	out := &b.env.Out
	b.barrier = append(b.barrier, out.Barriers...)
	for _, t := range out.Tells {
		b.answers = append(b.answers, t.Ev)
	}
	out.Reset()
}

// endOf returns the event for a barrier whose syncs have ended with err. Like a host, it first does the barrier's work.
func endOf(b actor.Barrier, err error) actor.Event {
	if err == nil && b.Work != nil {
		err = b.Work()
	}
	return actor.Event{Kind: actor.BarrierDone, Token: b.Token, Err: err}
}

// sync completes the oldest barrier, and gives the replica the turn in which it saves its commit index.
func (b *bench) sync(err error) {
	b.t.Helper()
	if len(b.barrier) == 0 {
		b.t.Fatal("no barrier is in flight")
	}
	if len(b.barrier) > 1 {
		b.t.Fatal("two barriers of one bucket are in flight")
	}
	barrier := b.barrier[0]
	b.barrier = nil
	b.turn(endOf(barrier, err))
	i := slices.IndexFunc(b.answers, func(ev actor.Event) bool { return ev.Kind == resume })
	if i >= 0 && b.r.disk.hasUnsavedCommit() && len(b.r.disk.applies) == 0 {
		b.answers = slices.Delete(b.answers, i, i+1)
		b.turn(actor.Event{Kind: resume})
	}
}

func (b *bench) syncAll() {
	for len(b.barrier) > 0 {
		b.sync(nil)
	}
}

func (b *bench) taken() []actor.Event {
	out := b.answers
	b.answers = nil
	return out
}

func appendTo(stream string, expected event.Expected, ids ...uuid.UUID) *event.Append {
	key := route.KeyOf("key")
	a := &event.Append{Transaction: event.Transaction{Key: key, Partition: 1}}
	if len(ids) == 0 {
		ids = []uuid.UUID{uuid.Nil}
	}
	for _, id := range ids {
		ev := event.NewEvent{
			ID: id, GivenID: id != uuid.Nil, Stream: stream, Name: "Happened", Expected: expected, Timestamp: 7,
			Payload: []byte("p"),
		}
		if id == uuid.Nil {
			counter++
			ev.ID = uuid.UUID{0xff, byte(counter >> 8), byte(counter)}
		}
		a.Transaction.Events = append(a.Transaction.Events, ev)
	}
	a.Transaction.ID = a.Transaction.Events[0].ID
	return a
}

var counter int

func appending(a *event.Append) actor.Event {
	return actor.Event{From: asker, Kind: event.AppendRequest, Body: a}
}

func TestAppend_AnsweredAfterBarrier(t *testing.T) {
	b := newBench(t, 1<<20)
	a := appendTo("s", event.Expected{Kind: event.Empty})
	b.turn(appending(a))
	if got := b.taken(); len(got) != 0 {
		t.Fatalf("answered before the barrier was done: %v", got)
	}
	if b.log.Applied() != 1 {
		t.Fatalf("applied is %d before the barrier, want 1 (the leader's first entry)", b.log.Applied())
	}
	b.sync(nil)
	if got := b.taken(); len(got) != 1 || a.Err != nil || a.Assigned[0].Version != 0 || a.First != 0 {
		t.Fatalf("after the barrier: %d answers, append %+v", len(got), a)
	}
}

func TestAppend_BatchGathersWhileBarrierIsInFlight(t *testing.T) {
	b := newBench(t, 1<<20)
	b.turn(appending(appendTo("s", event.At(0))), appending(appendTo("s", event.Expected{})))
	b.turn(appending(appendTo("s", event.At(0))))
	b.turn(appending(appendTo("s", event.At(1))))
	if got := b.log.LastIndex(); got != 2 {
		t.Fatalf("%d entries are written while a barrier is in flight, want 2", got)
	}
	b.sync(nil)
	b.sync(nil)
	if got := b.log.LastIndex(); got != 4 || len(b.barrier) != 0 {
		t.Fatalf("the second batch has entries up to %d and %d barriers, want 4 and 0", got, len(b.barrier))
	}
}

func TestApply_GoesOnInTheNextTurn(t *testing.T) {
	b := newBench(t, 1<<20)
	b.r.o.Closed = false // the replica stays with Raft
	b.log.applyReads = turnApplyReads / 2
	var appends []actor.Event
	for range 5 {
		appends = append(appends, appending(appendTo("s", event.Expected{})))
	}
	b.turn(appends...)
	b.sync(nil)
	for _, want := range []uint64{3, 5, 6} {
		if ours, rafts := b.log.Applied(), b.r.raft.BasicStatus().Applied; ours != want || rafts != want {
			t.Fatalf("%d entries are applied, and Raft knows of %d; want %d", ours, rafts, want)
		}
		if b.r.resumePending != (want < 6) {
			t.Fatalf("with %d entries applied, a further turn is asked for: %t", want, b.r.resumePending)
		}
		b.turn(actor.Event{Kind: resume})
	}
}

func TestAppend_RefusalWaitsForWhatItRestsOn(t *testing.T) {
	b := newBench(t, 1<<20)
	first := appendTo("s", event.Expected{Kind: event.Empty})
	second := appendTo("s", event.Expected{Kind: event.Empty})
	b.turn(appending(first), appending(second))
	if got := b.taken(); len(got) != 0 {
		t.Fatalf("a refusal that rests on an uncommitted append was answered at once: %v", got)
	}
	b.sync(nil)
	if len(b.taken()) != 2 || first.Err != nil || !errors.Is(second.Err, event.ErrWrongVersion) {
		t.Fatalf("first %v, second %v; want success and a wrong version", first.Err, second.Err)
	}
	var wrong *event.VersionError
	errors.As(second.Err, &wrong)
	if wrong.Current() != "0" {
		t.Fatalf("the refusal says %q, want version 0", wrong.Current())
	}
	third := appendTo("s", event.At(5))
	b.turn(appending(third))
	if len(b.taken()) != 1 || !errors.Is(third.Err, event.ErrWrongVersion) {
		t.Fatalf("a refusal that rests on committed state got %v at once", third.Err)
	}
	fourth := appendTo("s", event.At(0))
	b.turn(appending(fourth))
	b.sync(nil)
	if fourth.Err != nil || fourth.Assigned[0].Version != 1 {
		t.Fatalf("after refusals the stream goes on with %+v", fourth)
	}
}

// TestAppend_RefusalInsideTransaction: a transaction of two events of one stream
// is refused at the second. It rests on the last append of its batch, not on
// the one in flight before it: told earlier, it would name a version that may
// never exist. (Found by simulation.)
func TestAppend_RefusalInsideTransaction(t *testing.T) {
	b := newBench(t, 1<<20)
	inFlight, inBatch := appendTo("s", event.Expected{}), appendTo("s", event.Expected{})
	refused := appendTo("s", event.Expected{}, uuid.UUID{1}, uuid.UUID{2})
	refused.Transaction.Events[1].Expected = event.At(0)
	b.turn(appending(inFlight))
	b.turn(appending(inBatch), appending(refused))
	b.sync(nil)
	if inFlight.Err != nil || refused.Err != nil {
		t.Fatalf("after the first sync: %v, and the refusal says %v; want it to wait", inFlight.Err, refused.Err)
	}
	b.sync(nil)
	if inBatch.Err != nil || !errors.Is(refused.Err, event.ErrWrongVersion) {
		t.Fatalf("after the second sync: %v, %v; want success and a wrong version", inBatch.Err, refused.Err)
	}
}

func TestAppend_FailedSyncHalts(t *testing.T) {
	b := newBench(t, 1<<20)
	inFlight := appendTo("s", event.Expected{})
	b.turn(appending(inFlight))
	gathered := appendTo("s", event.Expected{})
	b.turn(appending(gathered))
	b.sync(fmt.Errorf("%w: %w", event.ErrReadOnly, vfs.ErrIO))
	later := appendTo("s", event.Expected{})
	b.turn(appending(later))
	if errors.Is(inFlight.Err, event.ErrReadOnly) {
		t.Fatalf("an unknown outcome is told as not done: %v", inFlight.Err)
	}
	if !errors.Is(inFlight.Err, event.ErrTimeout) || !errors.Is(gathered.Err, event.ErrTimeout) ||
		!errors.Is(later.Err, event.ErrReadOnly) {
		t.Fatalf("in flight %v, gathered %v, later %v; want unknown, unknown, read-only",
			inFlight.Err, gathered.Err, later.Err)
	}
	ask := &Lookup{Selection: event.Selection{Kind: event.LastSequence, Partition: 1}}
	b.taken()
	b.turn(actor.Event{From: asker, Kind: LookupRequest, Body: ask})
	if got := b.taken(); len(got) != 1 || ask.Err != nil || ask.Found {
		t.Fatalf("a halted group of one must serve reads up to its watermark: %+v", ask)
	}
	if len(b.barrier) != 0 {
		t.Fatal("a halted replica asks for another barrier")
	}
}

func TestAppend_Busy(t *testing.T) {
	b := newBench(t, 500)
	first, second, third := appendTo("s", event.Expected{}), appendTo("s", event.Expected{}),
		appendTo("s", event.Expected{})
	b.turn(appending(first), appending(second), appending(third))
	if !errors.Is(third.Err, event.ErrBusy) {
		t.Fatalf("the third append got %v, want busy", third.Err)
	}
	b.sync(nil)
	again := appendTo("s", event.Expected{})
	b.turn(appending(again))
	b.sync(nil)
	if first.Err != nil || second.Err != nil || again.Err != nil {
		t.Fatalf("after the queue drained: %v, %v, %v", first.Err, second.Err, again.Err)
	}
}

func TestAppend_DiskFull(t *testing.T) {
	b := newBench(t, 1<<20)
	b.log.reserveErr = vfs.ErrNoSpace
	refused := appendTo("s", event.Expected{})
	b.turn(appending(refused))
	if !errors.Is(refused.Err, event.ErrDiskFull) {
		t.Fatalf("without room: %v, want disk full", refused.Err)
	}
	b.log.reserveErr = nil
	if b.r.disk.shortage == nil {
		t.Fatal("the shortage is not noted")
	}
	for range electTicks {
		b.turn(actor.Event{Kind: actor.Tick})
	}
	if b.r.disk.shortage != nil {
		t.Errorf("after space came back, and no append: %v", b.r.disk.shortage)
	}
	a := appendTo("s", event.Expected{Kind: event.Empty})
	b.turn(appending(a))
	b.sync(nil)
	if a.Err != nil || a.First != 0 {
		t.Fatalf("after space came back: %+v", a)
	}
}

func TestAppend_WriteWaitsForSpace(t *testing.T) {
	b := newBench(t, 1<<20)
	b.log.appendErr = vfs.ErrNoSpace
	waits := appendTo("s", event.Expected{})
	b.turn(appending(waits))
	refused := appendTo("s", event.Expected{})
	b.turn(appending(refused))
	if waits.Err != nil || !errors.Is(refused.Err, event.ErrDiskFull) {
		t.Fatalf("proposed %v, later %v; want waiting and disk full", waits.Err, refused.Err)
	}
	b.env.Now += 2 * actor.Second
	b.turn(actor.Event{Kind: actor.Tick})
	if !errors.Is(waits.Err, event.ErrTimeout) {
		t.Fatalf("after the time limit: %v, want outcome unknown", waits.Err)
	}
	b.log.appendErr = nil
	b.turn(actor.Event{Kind: actor.Tick})
	b.sync(nil)
	if b.log.next[1] != 1 {
		t.Fatalf("%d events after space came back, want the proposed one", b.log.next[1])
	}
}

// TestAppend_RetryWhileDiskFull: a retry of what waits for space, or is stored, is
// not told that it was not done: its original may land yet, or has.
func TestAppend_RetryWhileDiskFull(t *testing.T) {
	b := newBench(t, 1<<20)
	stored, waits := uuid.New(), uuid.New()
	b.turn(appending(appendTo("s", event.Expected{}, stored)))
	b.syncAll()
	b.log.appendErr = vfs.ErrNoSpace
	b.turn(appending(appendTo("s", event.Expected{}, waits)))
	again, retry := appendTo("s", event.Expected{}, stored), appendTo("s", event.Expected{}, waits)
	b.turn(appending(again), appending(retry))
	if again.Err != nil || again.First != 0 || retry.Err != nil {
		t.Fatalf("stored: %v at %d, waiting: %v; want the first result and no answer yet", again.Err, again.First, retry.Err)
	}
	b.log.appendErr = nil
	b.turn(actor.Event{Kind: actor.Tick})
	b.syncAll()
	if retry.Err != nil || retry.First != 1 || b.log.next[1] != 2 {
		t.Fatalf("the retry: %v at %d of %d events, want 1 of 2", retry.Err, retry.First, b.log.next[1])
	}
}

// TestAppend_BrokenReserve: when the disk fails before a batch is proposed,
// nothing of it was done, and all of it is told so.
func TestAppend_BrokenReserve(t *testing.T) {
	b := newBench(t, 1<<20)
	b.log.reserved, b.log.reserveErr = 1, vfs.ErrIO
	entries := len(b.log.entries)
	first, second := appendTo("s", event.Expected{}), appendTo("s", event.Expected{})
	b.turn(appending(first), appending(second))
	if !errors.Is(first.Err, event.ErrReadOnly) || !errors.Is(second.Err, event.ErrReadOnly) {
		t.Fatalf("accepted before the disk failed: %v, at it: %v; want read-only for both", first.Err, second.Err)
	}
	if len(b.log.entries) != entries {
		t.Fatal("an append that was refused is in the log")
	}
}

// TestRead_AtStart: all that recovery found is committed in a group of one, and it is
// readable before the first entry of the new term is stored.
func TestRead_AtStart(t *testing.T) {
	b := newBench(t, 1<<20)
	b.turn(appending(appendTo("a", event.Expected{})))
	b.syncAll()
	b.log.restart()
	r, err := New(b.log, Options{Partitions: 4, QueueBytes: 1 << 20, Timeout: actor.Second})
	if err != nil {
		t.Fatal(err)
	}
	again := &bench{t: t, log: b.log, r: r, env: &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}}
	l := &Lookup{Selection: event.Selection{Kind: event.LastSequence, Partition: 1}}
	again.turn(actor.Event{Kind: actor.Start}, actor.Event{From: asker, Kind: LookupRequest, Body: l})
	if got := again.taken(); len(got) != 1 || l.Err != nil || !l.Found || len(again.barrier) != 1 {
		t.Fatalf("%d answers, found %v, %v, with %d barriers in flight", len(got), l.Found, l.Err, len(again.barrier))
	}
}

// TestAppend_SequencesSurviveTimeout: an append times out while its sync hangs,
// the next one finds no space, the third must not get the first one's sequence.
func TestAppend_SequencesSurviveTimeout(t *testing.T) {
	b := newBench(t, 1<<20)
	first, second, third := appendTo("a", event.Expected{}), appendTo("b", event.Expected{}),
		appendTo("c", event.Expected{})
	b.turn(appending(first))
	b.env.Now += 2 * actor.Second
	b.turn(actor.Event{Kind: actor.Tick})
	b.log.reserveErr = vfs.ErrNoSpace
	b.turn(appending(second))
	b.log.reserveErr = nil
	b.turn(appending(third))
	b.syncAll()
	if !errors.Is(first.Err, event.ErrTimeout) || !errors.Is(second.Err, event.ErrDiskFull) ||
		third.Err != nil || third.First != 1 {
		t.Fatalf("first %v, second %v, third %v at %d; want unknown, disk full, and sequence 1",
			first.Err, second.Err, third.Err, third.First)
	}
}

// TestAppend_TimedOutStillCounts: what timed out is held by Raft and the disk
// until it is committed, so it goes on counting in the queue.
func TestAppend_TimedOutStillCounts(t *testing.T) {
	b := newBench(t, 500)
	b.turn(appending(appendTo("a", event.Expected{})), appending(appendTo("a", event.Expected{})))
	b.env.Now += 2 * actor.Second
	b.turn(actor.Event{Kind: actor.Tick})
	late := appendTo("a", event.Expected{})
	b.turn(appending(late))
	if !errors.Is(late.Err, event.ErrBusy) {
		t.Fatalf("with a queue full of appends that timed out: %v, want busy", late.Err)
	}
	b.syncAll()
	again := appendTo("a", event.Expected{})
	b.turn(appending(again))
	b.syncAll()
	if again.Err != nil || again.First != 2 {
		t.Fatalf("after the sync: %v at %d", again.Err, again.First)
	}
}

// TestStart_DiskFull: the leader's first entry finds no space. Appends are refused, reads
// are served, and when there is space again all goes on.
func TestStart_DiskFull(t *testing.T) {
	log := newFakeLog()
	log.appendErr = vfs.ErrNoSpace
	r, err := New(log, Options{Partitions: 4, QueueBytes: 1 << 20, Timeout: actor.Second})
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{t: t, log: log, r: r, env: &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}}
	b.turn(actor.Event{Kind: actor.Start})
	l, a := &Lookup{Selection: event.Selection{Kind: event.LastSequence}}, appendTo("a", event.Expected{})
	b.turn(actor.Event{From: asker, Kind: LookupRequest, Body: l}, appending(a))
	if got := b.taken(); len(got) != 2 || l.Err != nil || !errors.Is(a.Err, event.ErrDiskFull) {
		t.Fatalf("%d answers, append %v, read %v; want a refusal for a full disk and an answer", len(got), a.Err, l.Err)
	}
	log.appendErr = nil
	b.turn(actor.Event{Kind: actor.Tick})
	b.syncAll()
	if !r.canAppend() {
		t.Fatal("the replica takes no appends after space came back")
	}
}

// TestRead_HaltedAtStart: no commit index names the last entries of a log, and the first
// sync fails. They may have been acknowledged, so reads must show them all the same.
// (An answer without them was found by simulation.)
func TestRead_HaltedAtStart(t *testing.T) {
	b := newBench(t, 1<<20)
	b.turn(appending(appendTo("s", event.Expected{})))
	b.sync(nil)
	b.log.restart()
	r, err := New(b.log, Options{Partitions: 4, QueueBytes: 1 << 20, Timeout: actor.Second})
	if err != nil {
		t.Fatal(err)
	}
	again := &bench{t: t, log: b.log, r: r, env: b.env}
	again.turn(actor.Event{Kind: actor.Start})
	again.sync(vfs.ErrIO)
	l := &Lookup{Selection: event.Selection{Kind: event.LastSequence, Partition: 1}}
	again.turn(actor.Event{From: asker, Kind: LookupRequest, Body: l})
	if got := again.taken(); len(got) != 1 || l.Err != nil || !l.Found || l.Last != 0 {
		t.Fatalf("got %d answers, %+v; want the event", len(got), l)
	}
}

func BenchmarkAppend(b *testing.B) {
	log := newFakeLog()
	r, err := New(log, Options{Partitions: 4, QueueBytes: 1 << 30, Timeout: actor.Second})
	if err != nil {
		b.Fatal(err)
	}
	env := &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}
	turn := func(events ...actor.Event) {
		for i := range events {
			r.Step(env, &events[i])
		}
		r.Flush(env)
		for len(env.Out.Barriers) > 0 {
			done := endOf(env.Out.Barriers[0], nil)
			env.Out.Reset()
			r.Step(env, &done)
			r.Flush(env)
		}
		env.Out.Reset()
	}
	turn(actor.Event{Kind: actor.Start})
	const group = 64
	batch := make([]actor.Event, group)
	for i := range batch {
		batch[i] = appending(appendTo("s", event.Expected{}))
	}
	b.ReportAllocs()
	for b.Loop() {
		for i := range batch {
			a := batch[i].Body.(*event.Append)
			counter++
			a.Transaction.Events[0].ID = uuid.UUID{
				1, byte(counter >> 24), byte(counter >> 16), byte(counter >> 8), byte(counter),
			}
		}
		turn(batch...)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/group, "ns/append")
}

// TestIndexed_Commit: when an index file is written, raft.state gets a commit index. Raft may know of a higher one by
// then, whose entry waits to replace an older one on the disk: a start would take that for committed.
func TestIndexed_Commit(t *testing.T) {
	b := newBench(t, 1<<20)
	b.turn(appending(appendTo("s", event.Expected{})))
	d := &b.r.disk
	d.commit, d.synced = b.log.LastIndex(), b.log.LastIndex()
	b.log.indexJob = new(index.Job)
	b.r.upkeep.TickIndex(b.env)
	request := b.env.Out.Tells[len(b.env.Out.Tells)-1].Ev
	b.r.Step(b.env, &actor.Event{Kind: upkeep.JobReply, Body: request.Body})
	if applied := b.log.Applied(); applied >= b.log.LastIndex() || b.log.state.Commit != applied {
		t.Errorf("of %d entries %d are applied, and raft.state says that %d are committed",
			b.log.LastIndex(), applied, b.log.state.Commit)
	}
}
